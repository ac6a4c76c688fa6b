import CommitLog
import KafkaWire
import LogAPI

extension KafkaBatchBuilder {
  /// Converts stored records.
  mutating func append(_ run: RecordRun) {
    var headers: [KafkaHeader] = []
    var offset = Int64(run.firstOffset)
    for stored in StoredRecords(run) {
      guard let record = RecordView(stored: stored.content) else {
        preconditionFailure("the verified record \(offset) is malformed")
      }
      if !headers.isEmpty { headers.removeAll(keepingCapacity: true) }
      if record.headerCount > 0 {
        for header in record.headerViews {
          headers.append(
            KafkaHeader(key: header.name, value: header.hasNullValue ? nil : header.value))
        }
      }
      append(
        offset: offset, timestamp: Int64(record.timestamp / 1_000_000),
        key: record.key.isEmpty && !record.hasEmptyKey ? nil : record.key,
        value: record.hasNullValue ? nil : record.value, headers: headers)
      offset += 1
    }
  }
}
