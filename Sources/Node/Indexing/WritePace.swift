/// Slows down the writers of indexed logs, so that an import cannot leave the index behind for good.
///
/// A guarded write has to wait until the index has reached the log's end, and its verdict expires if many records follow
/// meanwhile. So a server delays its acknowledgements by some time for each record. Writers limit what they have under way, and
/// therefore slow down. The time grows with the index's backlog, which settles where the writers are as fast as the index.
/// While a guarded write is waiting, it has its maximum. Even that is too short for a single record to be delayed.
package struct WritePace: Sendable {
  /// The backlog in records from which writers are slowed down.
  private static let freeBacklog: UInt64 = 100_000
  // These are in nanoseconds.
  private static let delayAtTwiceThat: Double = 8_000
  private static let maxDelayOfRecord: Double = 100_000
  private static let minPause: UInt64 = 1_000_000
  /// Well below the timeouts of clients.
  private static let maxPause: UInt64 = 1_000_000_000

  /// When the delays of the records so far have passed.
  private var due: UInt64 = 0

  package init() {}

  /// What so many records of one log add to the delay, in nanoseconds.
  package static func delay(of records: Int, backlog: UInt64, isAwaited: Bool) -> UInt64 {
    let excess = Double(backlog - min(backlog, freeBacklog)) / Double(freeBacklog)
    let ofRecord: Double = isAwaited ? .infinity : excess * excess * delayAtTwiceThat
    return UInt64(min(ofRecord, maxDelayOfRecord) * Double(records))
  }

  /// When to acknowledge records with this delay; nil for at once. The results never fall.
  package mutating func time(after delay: UInt64, at now: UInt64) -> UInt64? {
    guard delay > 0 else { return nil }
    due = min(max(due, now) + delay, now + Self.maxPause)
    return due - now >= Self.minPause ? due : nil
  }
}
