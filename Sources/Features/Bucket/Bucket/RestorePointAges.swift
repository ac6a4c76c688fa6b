import ClusterProtocol
import CommitLog
import Raft

/// How long this server has known each restore point, by its monotonic clock. A point's own time is not enough: a slow clock
/// may have set it, or the cluster time may have jumped ahead since.
struct RestorePointAges {
  /// The last point that this server has known for `keep`, or knew at its start.
  private(set) var lastOld: ObjectName?
  /// The last entry of the newest point.
  private(set) var index: UInt64
  private var young: [(name: ObjectName?, since: Instant)] = []

  init(atStart state: BucketState) {
    (lastOld, index) = (ObjectName(state.restorePoint), state.restoreIndex)
  }

  mutating func note(_ state: BucketState, at now: Instant) {
    index = state.restoreIndex
    young.append((ObjectName(state.restorePoint), now))
  }

  mutating func advance(to now: Instant, keep: UInt64) {
    while let first = young.first, now.since(first.since) >= keep {
      lastOld = young.removeFirst().name
    }
  }
}
