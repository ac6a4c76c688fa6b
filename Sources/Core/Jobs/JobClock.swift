/// The present, as the servers' clocks bound it, in nanoseconds since 1970 (rule 44).
///
/// A delay ends by `earliest`, and begins by `latest`. So it is never too short while a majority of the clocks is right. If
/// it has begun by a clock that was ahead, that shows once the bounds close: its stamp is then in the future.
package struct JobClock: Equatable, Sendable {
  /// Stands for `latest` while there is no such bound, or no single time to fall back on. It is in the year 2116.
  package static let unbounded: UInt64 = 1 << 62
  /// A stamp that is further ahead of `latest` is false.
  package static let tolerance: UInt64 = 10_000_000_000

  /// The cluster time; 0 while it is unknown.
  package let earliest: UInt64
  package let latest: UInt64

  package init(earliest: UInt64, latest: UInt64) {
    self.earliest = min(earliest, Self.unbounded)
    self.latest = min(latest, Self.unbounded)
  }

  /// Where the delay of a record begins.
  /// - Parameters:
  ///   - stamp: the record's timestamp.
  ///   - logTime: of its entry. If clocks disagreed, that is the other one of their times.
  /// - Returns: `isGuess` if neither time can be true. The record is then taken to be new.
  package func start(stamp: UInt64, logTime: UInt64) -> (time: UInt64, isGuess: Bool) {
    let lastPossible: UInt64 = latest + Self.tolerance
    if stamp <= lastPossible { return (stamp, false) }
    return logTime <= lastPossible && stamp != Self.unbounded ? (logTime, false) : (latest, true)
  }

  /// Whether a delay's `start` may be far from the one that a command finds, which takes either of the record's times.
  package static func isMoved(_ start: UInt64, stamp: UInt64, logTime: UInt64) -> Bool {
    start != stamp || start > logTime + tolerance
  }
}
