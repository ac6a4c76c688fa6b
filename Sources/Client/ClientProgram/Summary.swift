package import JSON
import LogAPI

/// The result of a `produce` or `consume` run.
package struct Summary: Sendable {
  package var records: UInt64 = 0
  /// Bytes of values, without keys and headers.
  package var bytes: UInt64 = 0
  package var elapsed: Duration = .zero
  /// The 99th percentile of the time that a complete request waits for its acknowledgement; nil for `consume`.
  package var latency99: Duration?
  /// The offset of the first record that `produce` wrote. Other producers' records may lie between it and `lastOffset`.
  package var firstOffset: UInt64?
  package var lastOffset: UInt64?
  /// Number of records that `consume` skipped, because they were already deleted.
  package var lostRecords: UInt64 = 0
  /// Number of records that `consume --group` has given up.
  package var deadLetters: UInt64 = 0
  /// How many of the records `produce` has not written, because their ids exist.
  package var duplicates: UInt64 = 0
  /// The guard of what a filtered `consume` has printed, for `produce --unchanged-since`.
  package var unchangedSince: String?

  package init() {}

  /// The summary as text, such as `12,000 records, 3.1 MiB, 2.4 s, p99 6.1 ms, last offset 48213`.
  package var line: String {
    var parts = [
      RecordsText.count(records),
      ByteCountText.format(bytes), DurationText.format(elapsed),
    ]
    if let latency99 { parts.append("p99 \(DurationText.format(latency99))") }
    if let lastOffset { parts.append("last offset \(lastOffset)") }
    if lostRecords > 0 { parts.append("\(DecimalText.grouped(lostRecords)) lost") }
    if deadLetters > 0 { parts.append("\(DecimalText.grouped(deadLetters)) given up") }
    if duplicates > 0 { parts.append("\(DecimalText.grouped(duplicates)) already stored") }
    if let unchangedSince { parts.append("unchanged since \(unchangedSince)") }
    return parts.joined(separator: ", ")
  }

  /// The summary for standard error, wrapped in a `summary` member to distinguish it from other lines.
  package var json: JSONObject {
    ["summary": result]
  }

  package var result: JSONObject {
    var summary = JSONObject()
    summary.set("offset", firstOffset)
    summary.set("lastOffset", lastOffset)
    summary.set("records", records)
    summary.set("bytes", bytes)
    summary.set("seconds", elapsed.inSeconds)
    if let latency99 { summary.set("p99Milliseconds", latency99.inSeconds * 1e3) }
    if lostRecords > 0 { summary.set("lostRecords", lostRecords) }
    if deadLetters > 0 { summary.set("deadLetters", deadLetters) }
    if duplicates > 0 { summary.set("duplicates", duplicates) }
    if let unchangedSince { summary.set("unchangedSince", unchangedSince) }
    return summary
  }
}
