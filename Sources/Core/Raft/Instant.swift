/// A point in time of a monotonic clock, in nanoseconds. `RaftCore` gets it with each event and never reads a clock.
/// The operators are inlinable because every message compares instants.
@usableFromInline package struct Instant: Hashable, Comparable, Sendable {
  @usableFromInline package var nanoseconds: UInt64

  @inlinable package init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }

  @inlinable package static var zero: Instant { Instant(nanoseconds: 0) }
  /// An instant later than every real one, for timers that are not set.
  @inlinable package static var never: Instant { Instant(nanoseconds: .max) }

  @inlinable package static func == (left: Instant, right: Instant) -> Bool {
    left.nanoseconds == right.nanoseconds
  }

  @inlinable package static func < (left: Instant, right: Instant) -> Bool {
    left.nanoseconds < right.nanoseconds
  }

  @inlinable package static func <= (left: Instant, right: Instant) -> Bool { !(right < left) }
  @inlinable package static func > (left: Instant, right: Instant) -> Bool { right < left }
  @inlinable package static func >= (left: Instant, right: Instant) -> Bool { !(left < right) }

  @inlinable package static func + (left: Instant, nanoseconds: UInt64) -> Instant {
    let (sum, overflow) = left.nanoseconds.addingReportingOverflow(nanoseconds)
    return Instant(nanoseconds: overflow ? .max : sum)
  }

  /// Nanoseconds since `earlier`; 0 if `earlier` is later.
  @inlinable package func since(_ earlier: Instant) -> UInt64 {
    nanoseconds > earlier.nanoseconds ? nanoseconds - earlier.nanoseconds : 0
  }
}
