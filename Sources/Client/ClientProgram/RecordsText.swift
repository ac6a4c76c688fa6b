import LogAPI

/// Formats a range of offsets for messages.
package enum RecordsText {
  /// Formats count and offsets, such as `205,780 records, offsets 60-205839`.
  package static func format(_ offsets: Range<UInt64>) -> String {
    switch offsets.count {
    case 0: "no records"
    case 1: "1 record, offset \(self.offsets(offsets))"
    default: "\(DecimalText.grouped(offsets.count)) records, offsets \(self.offsets(offsets))"
    }
  }

  /// Formats the records of the default log, and the number of those in named logs.
  package static func format(_ offsets: Range<UInt64>, named: UInt64) -> String {
    guard named > 0 else { return format(offsets) }
    return
      "\(count(named)) in named logs, deleted ones included, and in the default log \(format(offsets))"
  }

  /// Formats a count, such as `205,780 records`.
  static func count(_ count: UInt64) -> String {
    "\(DecimalText.grouped(count)) record\(count == 1 ? "" : "s")"
  }

  /// Formats only the offsets, such as `60-205839`.
  package static func offsets(_ offsets: Range<UInt64>) -> String { OffsetText.format(offsets) }
}
