// Options that have no effect in some combinations. Released versions accept them, so they get a warning.

extension ProducerOptions {
  /// `maxInFlight`, as far as servers recognize that many batches if they are sent again.
  package var usableInFlight: Int {
    let limit: Int =
      partitioner == nil ? ProduceStream.maxRepeatable : ProduceStream.maxRepeatableKeyed
    return isIdempotent ? min(maxInFlight, limit) : maxInFlight
  }

  var ignored: [String] {
    var found: [String] = []
    if !isIdempotent, !name.isEmpty {
      found.append("a producer's name has no effect without isIdempotent: it replaces no other")
    }
    if maxInFlight > usableInFlight {
      found.append(
        "maxInFlight above \(usableInFlight) has no effect with isIdempotent")
    }
    if maxRecords > ProduceBatch.maxRecords {
      found.append("maxRecords above \(ProduceBatch.maxRecords) has no effect")
    }
    return found
  }
}

extension ConsumeOptions {
  var ignored: [String] {
    var found: [String] = []
    if !readsSeveral, !position.isEmpty {
      found.append("position has no effect without logs or readsAllPartitions")
    }
    if !logs.isEmpty, logID != 0 { found.append("logID has no effect with logs") }
    if maxRecords < 2 { found.append("maxRecords below 2 has no effect: a batch may have 2") }
    return found
  }
}

extension LogOptions {
  var ignored: [String] {
    var found: [String] = []
    if [retentionBytes, retentionMilliseconds, retentionRecords].contains(0) {
      found.append("a retention of 0 has no effect; -1 means no limit")
    }
    if expires == 0 { found.append("an expiry of 0 has no effect; UInt64.max means never") }
    if partitions == 0 { found.append("a partition count of 0 has no effect") }
    return found
  }

  /// The settings that `log` has otherwise. An expiry is mostly computed from the present, so any counts as equal.
  func differences(from log: LogDescription, contentType: String) -> [String] {
    func differs<Value: Equatable>(_ wanted: Value?, _ actual: Value) -> Bool {
      wanted != nil && wanted != actual
    }
    func limit(_ wanted: Int64?, _ actual: Int64) -> Bool {
      wanted != 0 && differs(wanted.map { max($0, 0) }, max(actual, 0))
    }
    let all: KeyValuePairs<String, Bool> = [
      "retention size": limit(retentionBytes, log.retentionBytes),
      "retention age": limit(retentionMilliseconds, log.retentionMilliseconds),
      "retention records": limit(retentionRecords, log.retentionRecords),
      "retention for cursors": differs(retainsForCursors, log.retainsForCursors),
      "read-only": differs(isReadOnly, log.isReadOnly),
      "keeping of batches": differs(keepsBatches, log.keepsBatches),
      "compaction": differs(compacts, log.compacts),
      "age for compaction": differs(compactAfter, log.compactAfter),
      "tombstone retention": differs(tombstoneRetention, log.tombstoneRetention),
      "expiry": expires != 0 && differs(expires.map { $0 < .max }, log.expires > 0),
      "labels": labels.contains { log.labels[$0.key, default: ""] != $0.value },
      "partitions": partitions != 0 && differs(partitions, log.partitions),
      "content type": !contentType.isEmpty && contentType != log.contentType,
    ]
    return all.filter { $0.value }.map { $0.key }
  }
}
