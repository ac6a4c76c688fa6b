// swift-format-ignore-file

import GRPCWire

/// The methods of the package log.v1. Each has one row here, from which all ports take its rights and its limits, and
/// `MethodDispatcher` where it runs and whether it is audited.
package enum LogMethod: Int, CaseIterable, Sendable {
  case produce, produceStream, produceAll, consume, consumeStream, getLatest, getServers, initProducer
  case createLog, updateLog, closeLog, deleteLog, truncateLog, describeLog, listLogs, findOffset, erase, listErasures
  case commitCursor, deleteCursor, getCursor, listCursors, awaitCursor
  case getStatus, watchServers, addServer, promoteServer, removeServer, transferLeadership, finishUpgrade, checksum, backup
  case verifyBucket, takeOverBucket, saveBucket, discardRestorePoint
  case listTransactions, abortTransaction, whoAmI, checkAccess
  case createUser, rotatePassword, deleteUser, changeRules, listUsers, listRules
  case joinGroup, heartbeatGroup, readGroup, readRedriven, commitGroup, leaveGroup
  case createGroup, updateGroup, resetGroup, skipGroupRecord, redriveGroup, deleteGroup, describeGroup, listGroups, awaitGroup
  case createQueue, updateQueue, describeQueue, listQueues, workQueue
  case getJob, listJobs, listJobErrors, cancelJob, redriveJobs, changeJobs
  case setSchedule, deleteSchedule, runSchedule, listSchedules

  static let rows: [Row] = allCases.map { $0.makeRow() }

  private func makeRow() -> Row {
    switch self {
    case .produce: Row("Log/Produce", ProduceRequest.self, ProduceResponse.self, ["produce"], .several, .writes, .append, maxBytes: nil)
    case .produceStream: Row("Log/ProduceStream", ProduceRequest.self, ProduceResponse.self, ["produce"], .several, .writes, [.anyServer, .noBarrier], shape: .bidirectional, maxBytes: nil)
    case .produceAll: Row("Log/ProduceAll", ProduceAllRequest.self, ProduceAllResponse.self, ["produce"], .several, .writes, .append, maxBytes: nil)
    case .consume: Row("Log/Consume", ConsumeRequest.self, ConsumeResponse.self, ["consume"], .several, .reads)
    // The limit fits the longest names of all partitions of a topic.
    case .consumeStream: Row("Log/ConsumeStream", ConsumeRequest.self, ConsumeResponse.self, ["consume"], .several, .reads, shape: .serverStreaming, maxBytes: 288 << 10)
    case .getLatest: Row("Log/GetLatest", GetLatestRequest.self, GetLatestResponse.self, ["consume"], .log, .reads)
    case .getServers: Row("Log/GetServers", GetServersRequest.self, GetServersResponse.self, [], .cluster, .reads, .aboutServers)
    case .initProducer: Row("Producers/InitProducer", InitProducerRequest.self, InitProducerResponse.self, ["produce"], .several, .writes, [.anyServer, .noBarrier])

    case .createLog: Row("Logs/CreateLog", CreateLogRequest.self, LogInfo.self, ["create"], .log, .administers, .anyServer)
    case .updateLog: Row("Logs/UpdateLog", UpdateLogRequest.self, LogInfo.self, ["configure"], .log, .administers, .anyServer)
    case .closeLog: Row("Logs/CloseLog", CloseLogRequest.self, LogInfo.self, ["configure"], .log, .administers, .anyServer)
    case .deleteLog: Row("Logs/DeleteLog", DeleteLogRequest.self, DeleteLogResponse.self, ["delete"], .log, .administers, .anyServer)
    case .truncateLog: Row("Logs/TruncateLog", TruncateLogRequest.self, LogInfo.self, ["truncate"], .log, .administers, .anyServer)
    case .describeLog: Row("Logs/DescribeLog", DescribeLogRequest.self, LogInfo.self, ["describe"], .log, .reads)
    case .listLogs: Row("Logs/ListLogs", ListLogsRequest.self, ListLogsResponse.self, ["describe"], .several, .reads)
    case .findOffset: Row("Logs/FindOffset", FindOffsetRequest.self, FindOffsetResponse.self, ["consume"], .log, .reads)
    case .erase: Row("Logs/Erase", EraseRequest.self, EraseResponse.self, ["truncate"], .logOrPrefix, .administers, [.anyServer, .lengthy], maxBytes: 1 << 20)
    case .listErasures: Row("Logs/ListErasures", ListErasuresRequest.self, ListErasuresResponse.self, ["truncate", "cluster.read"], .several, .asksLeader, .anyServer)

    case .commitCursor: Row("Cursors/CommitCursor", CommitCursorRequest.self, CursorInfo.self, ["cursor"], .log, .administers, .anyServer)
    case .deleteCursor: Row("Cursors/DeleteCursor", DeleteCursorRequest.self, DeleteCursorResponse.self, ["cursor"], .log, .administers, .anyServer)
    case .getCursor: Row("Cursors/GetCursor", GetCursorRequest.self, CursorInfo.self, ["cursor", "describe"], .log, .reads)
    case .listCursors: Row("Cursors/ListCursors", ListCursorsRequest.self, ListCursorsResponse.self, ["cursor", "describe"], .logOrPrefix, .reads)
    case .awaitCursor: Row("Cursors/AwaitCursor", AwaitCursorRequest.self, AwaitResponse.self, ["cursor", "describe"], .log, .reads, .lengthy)

    case .getStatus: Row("Cluster/GetStatus", GetStatusRequest.self, StatusResponse.self, ["cluster.read"], .cluster, .reads, .aboutServers)
    case .watchServers: Row("Cluster/WatchServers", WatchServersRequest.self, GetServersResponse.self, [], .cluster, .reads, .noBarrier, shape: .serverStreaming)
    case .addServer: Row("Cluster/AddServer", AddServerRequest.self, GetServersResponse.self, ["cluster.admin"], .partOfCluster, .administers, .anyServer)
    case .promoteServer: Row("Cluster/PromoteServer", PromoteServerRequest.self, GetServersResponse.self, ["cluster.admin"], .partOfCluster, .administers, .anyServer)
    case .removeServer: Row("Cluster/RemoveServer", RemoveServerRequest.self, GetServersResponse.self, ["cluster.admin"], .partOfCluster, .administers, .anyServer)
    case .transferLeadership: Row("Cluster/TransferLeadership", TransferLeadershipRequest.self, GetServersResponse.self, ["cluster.admin"], .partOfCluster, .administers, [.anyServer, .noBarrier])
    case .finishUpgrade: Row("Cluster/FinishUpgrade", FinishUpgradeRequest.self, StatusResponse.self, ["cluster.admin"], .cluster, .administers, .anyServer)
    case .checksum: Row("Cluster/Checksum", ChecksumRequest.self, ChecksumResponse.self, ["consume"], .log, .reads, .lengthy)
    case .backup: Row("Cluster/Backup", BackupRequest.self, BackupChunk.self, ["backup"], .cluster, .reads, shape: .serverStreaming)
    case .verifyBucket: Row("Cluster/VerifyBucket", VerifyBucketRequest.self, VerifyBucketResponse.self, ["cluster.admin"], .cluster, .writes, [.anyServer, .lengthy])
    case .takeOverBucket: Row("Cluster/TakeOverBucket", TakeOverBucketRequest.self, StatusResponse.self, ["cluster.admin"], .cluster, .administers, [.anyServer, .lengthy])
    case .saveBucket: Row("Cluster/SaveBucket", SaveBucketRequest.self, StatusResponse.self, ["cluster.admin"], .cluster, .administers, [.anyServer, .lengthy])
    case .discardRestorePoint: Row("Cluster/DiscardRestorePoint", DiscardRestorePointRequest.self, StatusResponse.self, ["cluster.admin"], .partOfCluster, .administers, [.anyServer, .lengthy])

    case .listTransactions: Row("Transactions/ListTransactions", ListTransactionsRequest.self, ListTransactionsResponse.self, ["transaction"], .several, .reads)
    case .abortTransaction: Row("Transactions/AbortTransaction", AbortTransactionRequest.self, AbortTransactionResponse.self, ["transaction"], .transaction, .administers)

    case .whoAmI: Row("Access/WhoAmI", WhoAmIRequest.self, WhoAmIResponse.self, [], .cluster, .reads, .aboutServers)
    // A question about another subject needs "cluster.read", which the handler checks.
    case .checkAccess: Row("Access/CheckAccess", CheckAccessRequest.self, CheckAccessResponse.self, [], .cluster, .reads, .aboutServers)

    case .createUser: Row("Users/CreateUser", CreateUserRequest.self, ChangeAccessResponse.self, ["access"], .cluster, .changesAccess, maxBytes: 512 << 10)
    case .rotatePassword: Row("Users/RotatePassword", RotatePasswordRequest.self, ChangeAccessResponse.self, ["access"], .cluster, .changesAccess, maxBytes: 512 << 10)
    case .deleteUser: Row("Users/DeleteUser", DeleteUserRequest.self, ChangeAccessResponse.self, ["access"], .cluster, .changesAccess, maxBytes: 512 << 10)
    case .changeRules: Row("Users/ChangeRules", ChangeRulesRequest.self, ChangeAccessResponse.self, ["access"], .cluster, .changesAccess, maxBytes: 512 << 10)
    case .listUsers: Row("Users/ListUsers", ListUsersRequest.self, ListUsersResponse.self, ["cluster.read", "access"], .cluster, .reads, maxBytes: 512 << 10)
    case .listRules: Row("Users/ListRules", ListRulesRequest.self, ListRulesResponse.self, ["cluster.read", "access"], .cluster, .reads, maxBytes: 512 << 10)

    case .joinGroup: Row("Groups/JoinGroup", JoinGroupRequest.self, GroupAssignment.self, ["group"], .group, .writes)
    case .heartbeatGroup: Row("Groups/HeartbeatGroup", HeartbeatGroupRequest.self, GroupAssignment.self, ["group"], .group, .asksLeader, [.noBarrier, .untraced])
    case .readGroup: Row("Groups/ReadGroup", ReadGroupRequest.self, ReadGroupResponse.self, ["group"], .group, .reads)
    case .readRedriven: Row("Groups/ReadRedriven", ReadGroupRequest.self, ReadGroupResponse.self, ["group"], .group, .reads)
    case .commitGroup: Row("Groups/CommitGroup", CommitGroupRequest.self, GroupAssignment.self, ["group"], .group, .writes, maxBytes: nil)
    case .leaveGroup: Row("Groups/LeaveGroup", LeaveGroupRequest.self, LeaveGroupResponse.self, ["group"], .group, .writes)
    case .createGroup: Row("Groups/CreateGroup", CreateGroupRequest.self, GroupInfo.self, ["group"], .group, .administers)
    case .updateGroup: Row("Groups/UpdateGroup", UpdateGroupRequest.self, GroupInfo.self, ["group"], .group, .administers)
    case .resetGroup: Row("Groups/ResetGroup", ResetGroupRequest.self, GroupInfo.self, ["group"], .group, .administers)
    case .skipGroupRecord: Row("Groups/SkipGroupRecord", SkipGroupRecordRequest.self, GroupInfo.self, ["group"], .group, .administers)
    case .redriveGroup: Row("Groups/RedriveGroup", RedriveGroupRequest.self, RedriveGroupResponse.self, ["group"], .group, .administers)
    case .deleteGroup: Row("Groups/DeleteGroup", DeleteGroupRequest.self, DeleteGroupResponse.self, ["group"], .anyGroup, .administers)
    case .describeGroup: Row("Groups/DescribeGroup", DescribeGroupRequest.self, GroupInfo.self, ["group"], .anyGroup, .reads)
    case .listGroups: Row("Groups/ListGroups", ListGroupsRequest.self, ListGroupsResponse.self, ["group"], .several, .reads)
    case .awaitGroup: Row("Groups/AwaitGroup", AwaitGroupRequest.self, AwaitResponse.self, ["group"], .anyGroup, .reads, .lengthy)

    case .createQueue: Row("Queues/CreateQueue", CreateQueueRequest.self, QueueInfo.self, ["create"], .queue, .administers)
    case .updateQueue: Row("Queues/UpdateQueue", UpdateQueueRequest.self, QueueInfo.self, ["configure"], .queue, .administers)
    case .describeQueue: Row("Queues/DescribeQueue", DescribeQueueRequest.self, QueueInfo.self, ["describe"], .queue, .asksLeader)
    case .listQueues: Row("Queues/ListQueues", ListQueuesRequest.self, ListQueuesResponse.self, ["describe"], .several, .asksLeader)
    case .workQueue: Row("Queues/WorkQueue", WorkQueueRequest.self, WorkQueueResponse.self, ["work"], .queue, .writes, [.noBarrier, .lengthy], maxBytes: nil)
    case .getJob: Row("Queues/GetJob", JobRequest.self, JobInfo.self, ["consume", "work"], .queue, .asksLeader)
    case .listJobs: Row("Queues/ListJobs", ListJobsRequest.self, ListJobsResponse.self, ["consume", "work"], .queue, .asksLeader)
    case .listJobErrors: Row("Queues/ListJobErrors", ListJobErrorsRequest.self, ListJobErrorsResponse.self, ["consume", "work"], .queue, .asksLeader)
    case .cancelJob: Row("Queues/CancelJob", JobRequest.self, JobInfo.self, ["truncate"], .queue, .administers)
    // These limits fit the longest ids of 10,000 jobs.
    case .redriveJobs: Row("Queues/RedriveJobs", RedriveJobsRequest.self, RedriveJobsResponse.self, ["work", "truncate"], .queue, .administers, maxBytes: 3 << 20)
    case .changeJobs: Row("Queues/ChangeJobs", ChangeJobsRequest.self, ChangeJobsResponse.self, ["work", "truncate"], .queue, .administers, maxBytes: 3 << 20)
    case .setSchedule: Row("Queues/SetSchedule", SetScheduleRequest.self, ScheduleInfo.self, ["configure"], .queue, .administers)
    case .deleteSchedule: Row("Queues/DeleteSchedule", ScheduleRequest.self, ScheduleInfo.self, ["configure"], .queue, .administers)
    case .runSchedule: Row("Queues/RunSchedule", ScheduleRequest.self, ScheduleInfo.self, ["produce"], .queue, .administers)
    case .listSchedules: Row("Queues/ListSchedules", ListSchedulesRequest.self, ListSchedulesResponse.self, ["describe"], .queue, .asksLeader)
    }
  }
}
