package import ClusterProtocol
import CommitLog
import Maintenance
import ReplicaAccess
package import ReplicaRunner
package import LogAPI
import Replication
import LogState
import NIOCore
import Raft
import Serving
import Synchronization

/// A real Raft group with one voter, which needs no socket. A test can make it behave like another server of a cluster.
package final class LocalGroup: ReplicaAccess {
  package struct Role: Sendable {
    package var isMember = true
    package var reachesLeader = true
    /// If set, this server is a follower, and this answers the calls that it forwards.
    package var leader: (@Sendable (ForwardedCall) async -> Result<[UInt8], ErrorReport>?)?
  }

  package let runner: ReplicaRunner
  private let current = Mutex(Role())

  init(_ runner: ReplicaRunner) { self.runner = runner }

  package var role: Role {
    get { current.withLock { $0 } }
    set { current.withLock { $0 = newValue } }
  }

  var isMember: Bool { role.isMember }
  var isLeader: Bool { role.leader == nil }
  var longestElection: Duration { .seconds(60) }

  func linearizableEnd(then done: @escaping @Sendable (UInt64?) -> Void) {
    role.reachesLeader ? runner.linearizableEnd(then: done) : done(nil)
  }

  func request(_ command: Command, by rights: CallRights?) async -> CommandOutcome {
    isLeader ? await runner.request(command, by: rights) : .refused(.raft(.notLeader(nil)))
  }

  func submit(
    _ command: Command, by rights: CallRights?,
    then done: @escaping @Sendable (CommandOutcome) -> Void
  ) -> @Sendable () -> Void {
    let task = Task { done(await request(command, by: rights)) }
    return { task.cancel() }
  }

  func runOnLeader(_ call: ForwardedCall) async -> Result<[UInt8], ErrorReport>? {
    await role.leader?(call)
  }

  // MARK: As the runner

  var identity: LogIdentity { runner.identity }
  var status: RaftStatus { runner.status }
  var changeRefusal: LogFailure { runner.changeRefusal }
  var tracer: Tracer? { runner.tracer }
  var logs: CommittedLogs { runner.logs }
  var logsVersion: Int { runner.logsVersion }
  var expiryVersion: Int { runner.expiryVersion }
  var histories: Histories { runner.histories }
  var committedStart: UInt64 { runner.committedStart }
  var committedEnd: UInt64 { runner.committedEnd }
  var answeredAhead: UInt64 { runner.answeredAhead }
  var fitness: Fitness { runner.fitness.without(.notMember).with(.notMember, if: !isMember) }
  var hasAnsweredForOtherLogs: Bool { runner.hasAnsweredForOtherLogs }
  var lacksAcknowledged: Bool { runner.lacksAcknowledged }
  var log: CommitLog { runner.log }
  var available: Range<UInt64> { runner.available }
  var defaultBytes: UInt64 { runner.defaultBytes }

  func followers() async -> [(status: FollowerStatus, silence: UInt64)] { [] }
  func members(_ status: RaftStatus?) -> [GroupMember] { runner.members(status) }
  func log(id: UInt64) -> NamedLog? { runner.log(id: id) }
  func cursors() async -> [CursorState] { await runner.cursors() }
  func readState<Value: Sendable>(_ read: @escaping @Sendable (ReplicatedState) -> Value) async
    -> Value?
  {
    await runner.readState(read)
  }
  func available(_ named: NamedLog) -> Range<UInt64> { runner.available(named) }
  func noteDamage(_ error: CommitLogError) { runner.noteDamage(error) }
  func applyLogStart() async -> CommitLogError? { await runner.applyLogStart() }
  func append(_ batch: AppendBatch) { runner.append(batch) }
  func failure(of outcome: CommandOutcome) -> LogFailure? { runner.failure(of: outcome) }

  func wait(within limit: TimeAmount?, until isReached: @escaping @Sendable (RaftStatus) -> Bool)
    async
  { await runner.wait(within: limit, until: isReached) }

  func cursor(named name: String, of log: UInt64) async -> CursorState? {
    await runner.cursor(named: name, of: log)
  }

  func cursors(_ prefix: String, after: String, of log: UInt64, limit: Int) async -> [CursorState] {
    await runner.cursors(prefix, after: after, of: log, limit: limit)
  }

  func cursors(of logs: [UInt64], limit: Int) async -> [[CursorState]] {
    await runner.cursors(of: logs, limit: limit)
  }

  func retention(_ settings: LogSettings) -> (limits: Retention, waitsForCursors: Bool) {
    runner.retention(settings)
  }

  var noticeWaiver: NoticeWaiver { runner.noticeWaiver }
  var keyIndexBudget: KeyIndexBudget { runner.keyIndexBudget }

  func previewStart(of id: UInt64, after change: LogSettings, reach: Reach) throws(CommitLogError)
    -> UInt64
  {
    try runner.previewStart(of: id, after: change, reach: reach)
  }

  func backupStream(salvages: Bool) throws(CommitLogError) -> BackupStream {
    try runner.backupStream(salvages: salvages)
  }

  func truncate(before offset: UInt64, by rights: CallRights?) async -> CommandOutcome {
    await runner.truncate(before: offset, by: rights)
  }
}
