import ClusterProtocol
import CommitLog
import LogState
import Maintenance
import Raft

/// Notices on the leader when entries get log times that may be too early (rule 44).
///
/// Retention must not go by such a time. What a server can tell by itself, from its monotonic clock and the times of its files, is
/// safe. But after a restart, and on a server that has caught up, it makes entries look much younger than they are. So the leader
/// stores when log times were last in doubt, in `ReplicatedState.doubtedUntil`, and retention trusts them from then on.
///
/// They are in doubt while the voters' clocks disagree about the time, or a single server ignores a jump of its clock. A leader
/// says so before it appends its first record.
/// They turn out to have been wrong when the time jumps ahead. With right clocks, neither happens, and nothing is appended.
struct StampWatch {
  /// Whether the leader has yet to look in this term.
  private(set) var isDue: Bool
  /// The lowest difference between the time and the monotonic clock since the last doubt.
  private var distance: Int128?

  init(isElected: Bool = false) { isDue = isElected }

  /// The value that `doubtedUntil` has to have.
  /// - Parameter time: nil if it is unknown.
  mutating func doubt(after stored: UInt64, time: UInt64?, uncertainty: UInt64, at now: Instant)
    -> UInt64
  {
    isDue = false
    guard let time, uncertainty <= TrustedStamps.tolerance else { return .max }
    let new: Int128 = Int128(time) - Int128(now.nanoseconds)
    let hasJumped: Bool = new - (distance ?? new) > Int128(TrustedStamps.tolerance)
    distance = hasJumped ? new : min(new, distance ?? new)
    // A stored time that lies ahead comes from a fast clock, or stands for a doubt that has now ended.
    let isAhead: Bool = stored > time && stored - time > TrustedStamps.tolerance
    return hasJumped || isAhead || stored == 0 ? time : stored
  }
}

extension Replica {
  /// Call after an election, and before each retention run.
  @inline(never)
  func watchStamps() {
    guard core.role == .leader else { return stampWatch = StampWatch() }
    guard (try? requireWritable()) != nil else { return }
    var entry: LogChanges = LogChanges()
    entry.doubtedUntil = doubt(by: &stampWatch, at: now)
    if entry.doubtedUntil != latest.doubtedUntil { propose(.logs, entry) }
  }

  /// As in `ReplicatedState`, but with a doubt that is not committed yet.
  func doubtedUntil(at now: Instant) -> UInt64 {
    var watch: StampWatch = stampWatch
    return applied.doubtedUntil == 0 ? 0 : max(applied.doubtedUntil, doubt(by: &watch, at: now))
  }

  private func doubt(by watch: inout StampWatch, at now: Instant) -> UInt64 {
    watch.doubt(
      after: latest.doubtedUntil, time: time(at: now), uncertainty: clock.uncertaintyOfStamps,
      at: now)
  }
}
