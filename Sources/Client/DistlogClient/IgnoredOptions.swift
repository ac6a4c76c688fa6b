internal import LogAPI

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
    let plain: [LogSetting] = LogSetting.all.filter {
      let wanted: Int64 = self[$0] ?? 0
      return wanted != 0 && max(wanted, 0) != max(log[$0], 0)
    }
    let others: KeyValuePairs<String, Bool> = [
      "expiry": expires != 0 && differs(expires.map { $0 < .max }, log.expires > 0),
      "labels": labels.contains { log.labels[$0.key, default: ""] != $0.value },
      "partitions": partitions != 0 && differs(partitions, log.partitions),
      "content type": !contentType.isEmpty && contentType != log.contentType,
    ]
    return plain.map(\.title) + others.filter { $0.value }.map { $0.key }
  }
}
