import ClusterProtocol
import Foundation
import GRPCWire
import LogAPI
import Protobuf
import Raft

/// Every message type that has a codec.
let codecMessages: [any ProtobufMessage.Type] = [
  Record.self, Header.self, ProduceRequest.self, ProduceResponse.self, Failure.self,
  ConsumeRequest.self, ConsumeResponse.self, GetServersRequest.self, GetServersResponse.self,
  WatchServersRequest.self, Server.self, DescribeLogRequest.self, UpdateLogRequest.self,
  TruncateLogRequest.self, EraseRequest.self, EraseResponse.self, ErasedLog.self, ErasureInfo.self,
  ErasureHolder.self, ListErasuresRequest.self, ListErasuresResponse.self, ListLogsRequest.self,
  ListLogsResponse.self,
  LogInfo.self, LogConfig.self, FindOffsetRequest.self, FindOffsetResponse.self, BackupRequest.self,
  BackupChunk.self, GetLatestRequest.self, GetLatestResponse.self, Guard.self,
  TransactionInfo.self, ListTransactionsRequest.self, ListTransactionsResponse.self,
  AbortTransactionRequest.self, AbortTransactionResponse.self,
  BucketInfo.self, BucketServer.self, VerifyBucketRequest.self, VerifyBucketResponse.self,
  DamagedObject.self, TakeOverBucketRequest.self, KeptRestorePoint.self, SaveBucketRequest.self,
  DiscardRestorePointRequest.self,
  HealthCheckRequest.self, HealthCheckResponse.self,
  StatusDetails.self, AnyMessage.self, DurationMessage.self, ErrorInfo.self, RetryInfo.self,
  BadRequest.self, BadRequest.FieldViolation.self, LocalizedMessage.self,
  GetStatusRequest.self, StatusResponse.self, Alarm.self,
  PeerProgress.self, ReplicaStatus.self, AddServerRequest.self, PromoteServerRequest.self,
  RemoveServerRequest.self, TransferLeadershipRequest.self, ChecksumRequest.self,
  FinishUpgradeRequest.self, LevelEntry.self, ChecksumResponse.self, Checkpoint.self,
  HistoryState.self, ProducerState.self, CursorState.self, CursorsEntry.self, CursorInfo.self,
  CommitCursorRequest.self,
  GetCursorRequest.self, ListCursorsRequest.self, ListCursorsResponse.self,
  DeleteCursorRequest.self, DeleteCursorResponse.self, AwaitCursorRequest.self,
  AwaitGroupRequest.self, AwaitResponse.self,
  GroupConfig.self, GroupStart.self, JoinGroupRequest.self, GroupAssignment.self, GroupSlot.self,
  HeartbeatGroupRequest.self, ReadGroupRequest.self, ReadGroupResponse.self, GroupRecords.self,
  GroupLoss.self, CommitGroupRequest.self, GroupProgress.self, LeaveGroupRequest.self,
  LeaveGroupResponse.self, CreateGroupRequest.self, DescribeGroupRequest.self,
  ListGroupsRequest.self, ListGroupsResponse.self, ResetGroupRequest.self,
  SkipGroupRecordRequest.self, DeleteGroupRequest.self, DeleteGroupResponse.self, GroupInfo.self,
  UpdateGroupRequest.self, RedriveGroupRequest.self, RedriveGroupResponse.self,
  GroupMemberInfo.self, GroupSlotInfo.self, KafkaGroupInfo.self, KafkaPartitionInfo.self,
  ResetPreview.self, RedrivePreview.self,
  LogStart.self, LogSettings.self, AppendedRequest.self,
  ReportRequest.self, ServerReport.self, ServerAlarm.self, FetchRequest.self, FetchResponse.self,
  StateRequest.self, StateChunk.self, ForwardedAppends.self, ForwardedAppend.self,
  ForwardedOutcomes.self, ForwardedOutcome.self, ForwardedFailure.self, ForwardedCall.self,
  ForwardedResponse.self, JoinRequest.self, JoinResponse.self, Verdict.self, GuardOrigin.self,
  Erasures.self, ErasureState.self, SweepState.self, ErasureChange.self,
  MissedChange.self, LetterRoute.self,
  InitProducerRequest.self,
  InitProducerResponse.self, WhoAmIRequest.self, WhoAmIResponse.self, CheckAccessRequest.self,
  CheckAccessResponse.self, PeerMessage.self, DeliverResponse.self,
  Member.self, MembersEntry.self, RetentionDefaults.self, ProducerEntry.self,
  Introduction.self, InitialCluster.self,
  ProduceAllRequest.self, ProduceAllResponse.self, CreateLogRequest.self, CloseLogRequest.self,
  DeleteLogRequest.self, DeleteLogResponse.self,
  LogChanges.self, LogChange.self, NamedLogStart.self, NamedLogState.self,
  CompactionState.self, TombstoneMark.self, RetentionGraces.self, RetentionGrace.self,
  Deletions.self, DeletedLog.self, ProducerBatches.self,
  TransactionChange.self, OpenRecordsState.self, BucketState.self,
  GroupChange.self, GroupOrigin.self, GroupSettings.self, GroupMemberState.self,
  KafkaGroupChange.self, KafkaMemberState.self, KafkaMemberProtocol.self, KafkaSubscription.self,
  KafkaConsumerState.self, KafkaMatches.self,
  GroupSlotState.self, SuspectRecord.self, LetterChange.self,
  StreamWrite.self, StreamProducer.self, StreamState.self,
  AccessRule.self, CreateUserRequest.self, RotatePasswordRequest.self, DeleteUserRequest.self,
  ChangeRulesRequest.self, ChangeAccessResponse.self, ListUsersRequest.self, ListUsersResponse.self,
  UserInfo.self, ListRulesRequest.self, ListRulesResponse.self,
  AccessChanges.self, AccessChange.self, StoredRule.self, PasswordVerifier.self,
  QueueConfig.self, QueueInfo.self, CreateQueueRequest.self, UpdateQueueRequest.self,
  DescribeQueueRequest.self, ListQueuesRequest.self, ListQueuesResponse.self, WorkQueueRequest.self,
  JobResult.self, JobOutput.self, WorkQueueResponse.self, Job.self, JobRequest.self, JobInfo.self,
  ListJobsRequest.self, ListJobsResponse.self, RedriveJobsRequest.self, RedriveJobsResponse.self,
  ChangeJobsRequest.self, ChangeJobsResponse.self, ListJobErrorsRequest.self,
  ListJobErrorsResponse.self, JobErrorCount.self,
  QueueSettings.self, QueueChange.self, QueueWorker.self, JobNote.self,
  Schedule.self, ScheduleInfo.self, SetScheduleRequest.self, ScheduleRequest.self,
  ListSchedulesRequest.self, ListSchedulesResponse.self, QueueSchedule.self,
  ScheduleDefinition.self,
  Kinds.self,
]

/// The types in `codecMessages` by their full names.
let codecMessagesByName = Dictionary(
  uniqueKeysWithValues: codecMessages.map { ($0.descriptorName, $0) })

/// The root of the package.
let packageFolder = URL(filePath: #filePath)
  .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
  .deletingLastPathComponent().deletingLastPathComponent()

let descriptorFiles = ["log.v1.golden.desc", "kinds.desc"].map {
  packageFolder.appending(path: "Tests/Unit/Core/CodecTests/Golden/\($0)")
}

/// SplitMix64: the same numbers for the same seed, on every machine.
struct SeededGenerator: RandomNumberGenerator {
  private var state: UInt64

  init(seed: UInt64) { state = seed }

  mutating func next() -> UInt64 {
    state &+= 0x9E37_79B9_7F4A_7C15
    var mixed = state
    mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
    mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
    return mixed ^ (mixed >> 31)
  }

  mutating func chance(_ percent: Int) -> Bool { Int.random(in: 0..<100, using: &self) < percent }

  mutating func bytes(_ count: Int) -> [UInt8] {
    [UInt8](unsafeUninitializedCapacity: count) { bytes, end in
      while end < count {
        bytes[end] = UInt8(truncatingIfNeeded: next())
        end += 1
      }
    }
  }
}
