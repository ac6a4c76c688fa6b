/// The time after a job's end in which its id may be blocked. A leader goes by the shortest setting that it has seen, so the end
/// is known only within bounds. All in nanoseconds.
struct IDWindow {
  let began: UInt64
  /// The setting at the job's end.
  private let first: UInt64
  private var shortest: UInt64
  private var present: UInt64
  private let tolerance: (early: UInt64, late: UInt64)
  /// Whether a leader may have taken `began` for false, and counts from another time.
  var isDoubted: Bool = false

  init(from began: UInt64, length: UInt64, _ book: JobBook) {
    self.began = began
    first = length
    shortest = length
    present = length
    tolerance = book.tolerance
  }

  var earliestEnd: UInt64 { isDoubted ? 0 : began + shortest - tolerance.early }
  var end: UInt64 { began + min(first, present) }
  var latestEnd: UInt64 { isDoubted ? .max : end + tolerance.late }

  mutating func follow(length: UInt64) {
    shortest = min(shortest, length)
    present = length
  }
}
