import Raft

/// The time by which a leader judges how long producers are idle (rule 51).
///
/// The cluster time may lag behind a slow clock, and then jump ahead: producers that wrote in between would look idle. So nobody
/// is idle until one leader has seen the time run without a jump for a whole window, by its monotonic clock.
struct IdleClock {
  private var term: UInt64 = 0
  private var since: Instant = .zero
  /// The lowest value of cluster time minus monotonic time since then.
  private var distance: Int64 = 0

  /// Takes the cluster time with which batches are stamped, or 0 if it is unknown. Returns 0 while nobody may count as idle.
  mutating func time(_ clock: UInt64, term: UInt64, window: UInt64, at now: Instant) -> UInt64 {
    let found = Int64(clamping: clock) - Int64(clamping: now.nanoseconds)
    distance = min(distance, found)
    let jump = UInt64(truncatingIfNeeded: found &- distance)
    guard term == self.term, jump <= window / 15 else {
      (self.term, since, distance) = (term, now, found)
      return 0
    }
    return now.since(since) < window ? 0 : clock - min(clock, jump)
  }
}
