import LogState
import Raft

/// The time by which a leader stamps producers, and judges how long they are idle (rule 51).
///
/// Each leader goes on from the table's latest stamp, by its monotonic clock. So this time never runs faster than the real one.
/// The time of day could jump ahead and make active producers look idle, or jump back and leave stamps that never get old.
struct IdleClock {
  private let elected: Instant
  /// The time at the election; nil until it is needed.
  private var start: UInt64?

  init(electedAt elected: Instant) { self.elected = elected }

  /// In nanoseconds.
  /// - Parameter table: that of the log's end.
  mutating func time(at now: Instant, _ table: SequenceTable, _ limits: SequenceLimits) -> UInt64 {
    let start: UInt64 = start ?? limits.earliestTime(of: table.latestIdleFrom)
    self.start = start
    return start &+ now.since(elected)
  }
}
