import CommitLog
import Replication
import LogState
import Synchronization

/// What this server has acknowledged as the leader, but not applied (rule 58). One thread publishes, any thread reads.
struct AnsweredProgress: ~Copyable, Sendable {
  private let awaited: Atomic<UInt64> = .init(0)
  private let stuck: Atomic<Bool> = .init(false)
  private let otherLogs: Atomic<Bool> = .init(false)

  /// The entry for which later requests wait; 0 if there is none, or if it `isStuck`.
  var index: UInt64 { awaited.load(ordering: .acquiring) }
  /// Whether waiting is in vain: the disk hangs, is full or has failed, or the server stops.
  var isStuck: Bool { stuck.load(ordering: .acquiring) }
  /// Whether a name may mean another log in the applied state than in an answer.
  var hasOtherLogs: Bool { otherLogs.load(ordering: .acquiring) }

  /// Call before an answer, and after the applied state was published.
  func publish(_ replica: Replica<some Disk>, isStopping: Bool) {
    guard replica.hasUnwrittenAnswers || index != 0 || isStuck else { return }
    let next: UInt64 = isStopping ? 0 : replica.answeredAhead ?? 0
    let (applied, latest): (LogTable, LogTable) = (
      replica.states.applied.logs, replica.states.latest.logs
    )
    otherLogs.store(
      replica.hasUnwrittenAnswers
        && (applied.nextID, applied.count) != (latest.nextID, latest.count),
      ordering: .releasing)
    stuck.store(replica.hasUnwrittenAnswers && next == 0, ordering: .releasing)
    awaited.store(next, ordering: .releasing)
  }
}
