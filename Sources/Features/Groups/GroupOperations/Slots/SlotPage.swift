package import LogAPI

/// The result of a read of slots.
package struct SlotPage: Sendable {
  /// Consecutive records of the page that are of one log.
  package struct Run: Sendable {
    package let log: String
    /// Where they are in `slots` and `recordPositions`.
    package var records: Range<Int>
    package var bytes: Range<Int>
  }

  package internal(set) var runs: [Run] = []
  /// The records as they are stored.
  package internal(set) var bytes: [UInt8] = []
  /// One for each record.
  package internal(set) var slots: [UInt32] = []
  package internal(set) var recordPositions: [UInt64] = []
  /// For each slot of the request, how far the source was scanned for it.
  package internal(set) var positions: [UInt64] = []
  package internal(set) var losses: [GroupLoss] = []
  /// Whether `positions` pass records of any slot, losses, or so many other entries that they should not be scanned again.
  package internal(set) var shouldCommit = false
  /// Where the source ends on this server, or an open transaction holds it back.
  package internal(set) var end: UInt64 = 0
  /// Whether the slots are at the end of a source that takes no more records.
  package internal(set) var isClosed = false

  var isEmpty: Bool { slots.isEmpty && losses.isEmpty }
}
