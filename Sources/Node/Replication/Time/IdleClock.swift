import LogState
import Raft

/// The time by which a leader stamps Kafka's producers and groups, and judges how long they are idle (rules 51 and 52).
///
/// Each leader goes on from the latest stored time, by its monotonic clock. So this time never runs faster than the real one.
/// The time of day could jump ahead and make active clients look idle, or jump back and leave stamps that never get old.
struct IdleClock {
  private let elected: Instant
  /// The time at the election; nil until it is needed.
  private var start: UInt64?

  init(electedAt elected: Instant) { self.elected = elected }

  /// In nanoseconds; never 0.
  /// - Parameter state: that of the log's end.
  @inline(__always)
  mutating func time(
    at now: Instant, after state: ReplicatedState, _ limits: SequenceLimits
  ) -> UInt64 {
    let start: UInt64 =
      start ?? max(1, state.idleTime, limits.earliestTime(of: state.sequences.latestIdleFrom))
    self.start = start
    return start &+ now.since(elected)
  }
}
