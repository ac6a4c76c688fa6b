package import ClusterProtocol
package import CommitLog
package import LogAPI
package import Maintenance
package import Replication
package import LogState
package import NIOCore
package import Raft
package import Serving

/// What operations on logs need of this server's Raft group. Any thread may use it. `ReplicaRunner` documents each member.
package protocol ReplicaAccess: AnyObject, Sendable {
  // MARK: This server and the cluster

  var identity: LogIdentity { get }
  var status: RaftStatus { get }
  var isMember: Bool { get }
  var fitness: Fitness { get }
  var isLeader: Bool { get }
  var changeRefusal: LogFailure { get }
  var longestElection: Duration { get }
  var tracer: Tracer? { get }
  func members(_ status: RaftStatus?) -> [GroupMember]
  func followers() async -> [(status: FollowerStatus, silence: UInt64)]
  func wait(within limit: TimeAmount?, until isReached: @escaping @Sendable (RaftStatus) -> Bool)
    async

  // MARK: Committed state

  var logs: CommittedLogs { get }
  var logsVersion: Int { get }
  var expiryVersion: Int { get }
  var histories: Histories { get }
  var committedStart: UInt64 { get }
  var committedEnd: UInt64 { get }
  var lacksAcknowledged: Bool { get }
  var answeredAhead: UInt64 { get }
  var hasAnsweredForOtherLogs: Bool { get }
  var noticeWaiver: NoticeWaiver { get }
  func log(id: UInt64) -> NamedLog?
  func linearizableEnd(then done: @escaping @Sendable (UInt64?) -> Void)
  func cursor(named name: String, of log: UInt64) async -> CursorState?
  func cursors(_ prefix: String, after: String, of log: UInt64, limit: Int) async -> [CursorState]
  func cursors(of logs: [UInt64], limit: Int) async -> [[CursorState]]
  func cursors() async -> [CursorState]
  func readState<Value: Sendable>(_ read: @escaping @Sendable (ReplicatedState) -> Value) async
    -> Value?

  // MARK: Storage

  var log: CommitLog { get }
  var available: Range<UInt64> { get }
  var defaultBytes: UInt64 { get }
  var keyIndexBudget: KeyIndexBudget { get }
  func available(_ named: NamedLog) -> Range<UInt64>
  func retention(_ settings: LogSettings) -> (limits: Retention, waitsForCursors: Bool)
  func previewStart(of id: UInt64, after change: LogSettings, reach: Reach) throws(CommitLogError)
    -> UInt64
  func backupStream(salvages: Bool) throws(CommitLogError) -> BackupStream
  func noteDamage(_ error: CommitLogError)
  func applyLogStart() async -> CommitLogError?

  // MARK: Changes

  func append(_ batch: AppendBatch)
  func request(_ command: Command, by rights: CallRights?) async -> CommandOutcome
  func submit(
    _ command: Command, by rights: CallRights?,
    then done: @escaping @Sendable (CommandOutcome) -> Void
  ) -> @Sendable () -> Void
  func truncate(before offset: UInt64, by rights: CallRights?) async -> CommandOutcome
  func failure(of outcome: CommandOutcome) -> LogFailure?
  /// Has the leader run a call. Returns nil if nothing was changed, and the caller should try again.
  func runOnLeader(_ call: ForwardedCall) async -> Result<[UInt8], ErrorReport>?
}

extension ReplicaAccess {
  package func linearizableEnd() async -> UInt64? {
    await withCheckedContinuation { caller in linearizableEnd { caller.resume(returning: $0) } }
  }
}
