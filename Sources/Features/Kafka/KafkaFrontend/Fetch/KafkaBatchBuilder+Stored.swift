import CommitLog
import KafkaWire
import LogAPI

extension KafkaBatchBuilder {
  mutating func append(_ run: StoredRun) {
    switch run {
    case .records(let records): convert(records)
    case .batch(let batch):
      append(
        batchOf: batch.byteCount,
        offsets: Int64(batch.offsets.lowerBound)..<Int64(batch.offsets.upperBound),
        appendTime: batch.appendTime.map { Int64($0 / 1_000_000) }, batch.load)
    }
  }

  private mutating func convert(_ run: RecordRun) {
    var headers: [KafkaHeader] = []
    for stored in StoredRecords(run) {
      guard let record = RecordView(stored: stored.content) else {
        preconditionFailure("the verified record \(stored.offset) is malformed")
      }
      if !headers.isEmpty { headers.removeAll(keepingCapacity: true) }
      if record.headerCount > 0 {
        for header in record.headerViews {
          headers.append(
            KafkaHeader(key: header.name, value: header.hasNullValue ? nil : header.value))
        }
      }
      append(
        offset: Int64(stored.offset), timestamp: record.milliseconds(in: stored.content),
        key: record.key.isEmpty && !record.hasEmptyKey ? nil : record.key,
        value: record.hasNullValue ? nil : record.value, headers: headers)
    }
  }
}

extension RecordRun {
  /// The number of records with another millisecond than the one before, the first included.
  var timeChanges: Int {
    var last: Int64?
    return StoredRecords(self).count { stored in
      let time: Int64 = RecordView(stored: stored.content)?.milliseconds(in: stored.content) ?? 0
      return exchange(&last, with: time) != time
    }
  }
}
