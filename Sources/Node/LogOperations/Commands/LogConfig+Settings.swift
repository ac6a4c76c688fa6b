import ClusterProtocol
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
  func settings(isNew: Bool, now: UInt64) throws(OperationError) -> LogSettings {
    for (field, value, most) in [
      ("config.retention_bytes", retentionBytes, Self.maxBytes),
      ("config.retention_ms", retentionMs, Self.maxMilliseconds),
      ("config.retention_records", retentionRecords, Self.maxBytes),
    ] where value < -1 || value > most {
      throw .invalid(field, "\(value) is invalid: use -1 (no limit), 0 (no change) or 1 to \(most)")
    }
    for (field, value) in [
      ("config.compact_after_ms", compactAfterMs),
      ("config.tombstone_retention_ms", tombstoneRetentionMs),
    ] where value < -1 {
      throw .invalid(field, "\(value) is invalid: use -1 (no time), 0 (no change) or milliseconds")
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
    var settings = LogSettings(
      retentionBytes: retentionBytes, retentionMs: retentionMs,
      retainForCursors: try retainForCursors.setting("config.retain_for_cursors"))
    settings.retentionRecords = retentionRecords
    settings.readOnly = try readOnly.setting("config.read_only")
    settings.contentType = contentType
    settings.labels = labels
    settings.expires = expiresUnixNano
    settings.idleMs = expireIdleMs
    settings.partitions = partitions
    settings.compact = try compact.setting("config.compact")
    // Kafka's tools write 2^63 - 1 for "never".
    settings.compactAfterMs = min(compactAfterMs, Self.maxMilliseconds)
    settings.tombstoneRetentionMs = min(tombstoneRetentionMs, Self.maxMilliseconds)
    return settings
  }
}

extension Toggle {
  /// The value as in `LogSettings`.
  func setting(_ field: String) throws(OperationError) -> Int64 {
    switch self {
    case .unspecified: 0
    case .on: 1
    case .off: -1
    default: throw .invalid(field, "\(rawValue) is not a Toggle")
    }
  }
}
