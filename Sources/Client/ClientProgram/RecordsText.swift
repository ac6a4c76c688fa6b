import LogAPI

/// Formats a range of offsets for messages.
package enum RecordsText {
  /// Formats count and offsets, such as `205,780 records, offsets 60-205839`.
  /// - Parameter gaps: how many of the offsets have no record.
  package static func format(_ offsets: Range<UInt64>, gaps: UInt64 = 0) -> String {
    let all: UInt64 = offsets.upperBound - offsets.lowerBound
    guard all > gaps else { return "no records" }
    return "\(count(all - gaps)), offset\(all == 1 ? "" : "s") \(self.offsets(offsets))"
  }

  /// Formats the records of the default log, and the number of those in named logs.
  package static func format(_ offsets: Range<UInt64>, named: UInt64) -> String {
    guard named > 0 else { return format(offsets) }
    let text: String = "\(count(named)) in named logs (deleted ones included)"
    return offsets.isEmpty ? text : text + " and, in the default log, \(format(offsets))"
  }

  /// Formats a count, such as `205,780 records`.
  package static func count(_ count: UInt64) -> String {
    "\(DecimalText.grouped(count)) record\(count == 1 ? "" : "s")"
  }

  /// Formats only the offsets, such as `60-205839`.
  package static func offsets(_ offsets: Range<UInt64>) -> String { OffsetText.format(offsets) }
}
