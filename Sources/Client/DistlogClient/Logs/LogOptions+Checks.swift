internal import LogAPI

extension LogOptions {
  /// Throws for a setting of 0, which a server would take for one that is not set.
  func refuseZeros() throws(DistlogError) {
    if [retentionBytes, retentionMilliseconds, retentionRecords].contains(0) {
      throw .invalidArgument("a retention cannot be 0: use -1 for no limit, or nil to leave it")
    }
    if expires == 0 {
      throw .invalidArgument("an expiry cannot be 0: use UInt64.max for never, or nil to leave it")
    }
    if partitions == 0 {
      throw .invalidArgument("the number of partitions cannot be 0: use nil to leave it")
    }
  }

  /// The settings that `log` has otherwise. An expiry is mostly computed from the present, so any counts as equal.
  /// - Parameter wasSet: whether the log was updated. Then only its kind counts.
  func differences(from log: LogDescription, contentType: String, wasSet: Bool = false) -> [String]
  {
    func differs<Value: Equatable>(_ wanted: Value?, _ actual: Value) -> Bool {
      !wasSet && wanted != nil && wanted != actual
    }
    let plain: [LogSetting] = (wasSet ? LogSetting.ofKind : LogSetting.all).filter {
      let wanted: Int64 = self[$0] ?? 0
      return wanted != 0 && max(wanted, 0) != max(log[$0], 0)
    }
    let others: KeyValuePairs<String, Bool> = [
      "expiry": differs(expires.map { $0 < .max }, log.expires > 0),
      "labels": !wasSet && labels.contains { log.labels[$0.key, default: ""] != $0.value },
      "partitions": differs(partitions, max(1, log.partitions)),
      "content type": !contentType.isEmpty && contentType != log.contentType,
    ]
    return plain.map(\.title) + others.filter { $0.value }.map { $0.key }
  }
}
