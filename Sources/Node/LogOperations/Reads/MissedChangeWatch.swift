import ClusterProtocol
import CommitLog
import LogState
import ReplicaAccess

/// Notices that an erasure removes a change which a running read of a compacted log has yet to reach: see `MissedChange`.
struct MissedChangeWatch {
  /// The last entry whose removals were looked at.
  private var index: UInt64
  /// The entry as of which the read began with the log's first record; 0 if the reader may have read earlier ones before.
  private var freshAsOf: UInt64 = 0
  /// The size of the log's deletion vector at the last look. Most reads need no other comparison.
  private var removedCount: UInt64?

  init(asOf index: UInt64) { self.index = index }

  mutating func beginsAtStart() { freshAsOf = index }

  /// The end of a change that was removed since the last call, and that lies ahead of the offset `next`.
  mutating func missedEnd(in log: LogHandle, from next: UInt64, _ runner: any ReplicaAccess)
    -> UInt64?
  {
    guard case let count = log.removed.count, exchange(&removedCount, with: count) != count else {
      return nil
    }
    let state: CommittedLogs = runner.logs
    let last: UInt64 = exchange(&index, with: state.index)
    return state.deletions.missed.first {
      $0.log == log.id && $0.index > last && $0.since > freshAsOf && (1..<$0.end).contains(next)
    }?.end
  }
}
