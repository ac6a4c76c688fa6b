import Jobs
import Raft

/// One timer that looks after all queues, so that each can sleep until its own next deadline.
///
/// A queue computes that deadline from the job clock, and from the leases of its workers. It is wrong if the clock jumps, and
/// too early if workers cannot reach this server for a while. The watch notices both, at each write and once a second.
struct QueueWatch {
  /// In nanoseconds. A timer that is late by as much shows that this server has stood still.
  static let interval: UInt64 = 1_000_000_000

  /// When the coordinator must write, even if no queue is due.
  private(set) var due: Instant = .never
  /// The clock after its last jump.
  private var origin: (clock: JobClock, at: Instant)?

  /// - Parameter isNeeded: whether any queue has workers or the ids of finished jobs.
  mutating func schedule(isNeeded: Bool, at now: Instant) {
    if due <= now || due == .never { due = isNeeded ? now + Self.interval : .never }
  }

  /// Whether a bound of the clock has jumped since this was last true. Small steps add up.
  mutating func noticesJump(of clock: JobClock, at now: Instant) -> Bool {
    let (earlier, then): (JobClock, Instant) = origin ?? (clock, now)
    func hasJumped(_ bound: (JobClock) -> UInt64) -> Bool {
      let (new, expected): (UInt64, UInt64) = (bound(clock), bound(earlier) + now.since(then))
      // An unknown bound stands still.
      return new != bound(earlier) && max(new, expected) - min(new, expected) > Self.interval
    }
    let isJump: Bool = hasJumped(\.earliest) || hasJumped(\.latest)
    if isJump || origin == nil { origin = (clock, now) }
    return isJump
  }
}
