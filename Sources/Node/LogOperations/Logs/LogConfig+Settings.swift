package import ClusterProtocol
import LogAPI
import Replication
import Protobuf

extension LogConfig {
  /// Maximum retention size or count, 2^53. Clients that store numbers as doubles, as JavaScript does, lose no digit.
  private static let maxBytes: Int64 = 1 << 53
  /// Maximum retention age, 584 years. A longer time does not fit into 64 bits as nanoseconds.
  private static let maxMilliseconds = Int64(UInt64.max / 1_000_000)

  /// Maximum time for which a log may be idle, 100 years.
  package static let maxIdleMs: Int64 = 100 * 365 * 86_400_000

  /// The settings that a request to create or update a log asks for.
  /// - Parameter now: nanoseconds since 1970.
  package func settings(isNew: Bool, now: UInt64) throws(OperationError) -> LogSettings {
    var settings = LogSettings()
    for setting in LogSetting.all {
      settings[keyPath: setting.stored.property] = try checked(setting)
    }
    for (field, value) in [
      ("config.segment_bytes", segmentBytes), ("config.max_record_bytes", Int64(maxRecordBytes)),
    ] where value != 0 {
      throw .invalid(field, "cannot be changed here: it is set in each server's configuration")
    }
    guard isNew || contentType.isEmpty else {
      throw .invalid("config.content_type", "can be set only when a log is created")
    }
    guard contentType.utf8.count <= 128, contentType.utf8.allSatisfy({ (0x20...0x7E).contains($0) })
    else {
      throw .invalid("config.content_type", "must have at most 128 printable ASCII characters")
    }
    // Enough to remove all labels and set new ones. The leader checks the result, and must not have to sort thousands.
    guard labels.count <= 2 * LogSettings.maxLabels + LogSettings.maxTopicSettings,
      labels.pairs.allSatisfy({ $0.value.utf8.count <= 1_024 })
    else {
      throw OperationError(.log(.tooManyLabels))
    }
    for (name, _) in labels.pairs where !ShortName.isValid(LogSettings.topicSetting(name) ?? name) {
      throw .invalid("config.labels", "the name of a label has \(ShortName.rule)")
    }
    // Seconds or milliseconds by mistake would delete the log at once.
    guard expiresUnixNano == 0 || expiresUnixNano > now else {
      throw .invalid(
        "config.expires_unix_nano",
        "\(expiresUnixNano) is in the past: it is \(now) nanoseconds since 1970 now")
    }
    guard (-1...0).contains(expireIdleMs) || (1...Self.maxIdleMs).contains(expireIdleMs) else {
      throw .invalid(
        "config.expire_idle_ms",
        "\(expireIdleMs) is invalid: use -1 (never), 0 (no change) or 1 to \(Self.maxIdleMs)")
    }
    guard partitions <= LogName.maxPartitions else {
      throw .invalid(
        "config.partitions", "\(partitions) is too many: the limit is \(LogName.maxPartitions)")
    }
    settings.contentType = contentType
    settings.labels = labels
    settings.expires = expiresUnixNano
    settings.idleMs = expireIdleMs
    settings.partitions = partitions
    return settings
  }

  /// The value to store.
  private func checked(_ setting: LogSetting) throws(OperationError) -> Int64 {
    let (field, value): (String, Int64) = ("config." + setting.name, self[setting])
    func limit(upTo most: Int64) throws(OperationError) -> Int64 {
      if (-1...most).contains(value) { return value }
      throw .invalid(field, "\(value) is invalid: use -1 (no limit), 0 (no change) or 1 to \(most)")
    }
    switch setting.kind {
    case .size, .count: return try limit(upTo: Self.maxBytes)
    case .age: return try limit(upTo: Self.maxMilliseconds)
    case .delay:
      // Kafka's tools write 2^63 - 1 for "never".
      if value >= -1 { return min(value, Self.maxMilliseconds) }
      throw .invalid(field, "\(value) is invalid: use -1 (no time), 0 (no change) or milliseconds")
    case .toggle(let property):
      if value != 0 || self[keyPath: property] == .unspecified { return value }
      throw .invalid(field, "\(self[keyPath: property].rawValue) is not a Toggle")
    }
  }
}

extension LogSetting {
  /// Its field in `LogSettings`.
  var stored: LogSettings.Plain {
    guard let stored = LogSettings.plain[name] else {
      preconditionFailure("LogSettings.plain lacks \(name)")
    }
    return stored
  }
}
