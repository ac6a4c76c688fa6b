package import Protobuf

/// Content of a log entry that deletes the oldest records: it moves the start of the log on every server.
package struct LogStart: TableDrivenMessage, Equatable {
  /// Why the log start moved: size limit, age limit or a client's request.
  package enum Cause: Int32, Sendable {
    case unspecified, bytes, age, request
  }

  /// Offset of the first record that is not deleted.
  package var offset: UInt64 = 0
  /// Index of the last entry that may be removed. Each server only removes whole segments up to this entry.
  package var index: UInt64 = 0
  /// Raw value of `Cause`. Later versions may send values that are not listed there.
  package var cause: Int32 = 0
  /// The group position after the last deleted record; 0 if unknown, and below feature level 6.
  package var deletedEnd: UInt64 = 0

  package init() {}

  package init(offset: UInt64, index: UInt64, cause: Cause) {
    self.offset = offset
    self.index = index
    self.cause = cause.rawValue
  }

  /// Whether this log start removes records or entries that `other` keeps.
  package func isBeyond(_ other: LogStart) -> Bool { offset > other.offset || index > other.index }

  package static let descriptorName = "raft.v1.LogStart"
  package static let table: [TableField<Self>] = [
    .uint64(1, "offset", \.offset),
    .uint64(2, "index", \.index),
    .enumeration(3, "cause", of: "raft.v1.LogStartCause", \.cause),
    .uint64(4, "deleted_end", \.deletedEnd),
  ]
}

/// Content of a log entry that raises the cluster's feature level, the set of features in use by all members.
package struct LevelEntry: TableDrivenMessage, Equatable {
  package var level: UInt32 = 0

  package init() {}

  package init(_ level: UInt32) { self.level = level }

  package static let descriptorName = "raft.v1.Level"
  package static let table: [TableField<Self>] = [.uint32(1, "level", \.level)]
}

/// Content of a log entry that changes a log's settings. They override each server's configuration.
package struct LogSettings: TableDrivenMessage, Equatable {
  /// Maximum size of the log in bytes; 0 = as configured on each server, -1 = unlimited.
  package var retentionBytes: Int64 = 0
  /// Maximum age of records in milliseconds; 0 = as configured on each server, -1 = unlimited.
  package var retentionMs: Int64 = 0
  /// Whether retention keeps records that a cursor has not passed yet: 0 = as configured on each server, 1 = yes, -1 = no.
  package var retainForCursors: Int64 = 0
  /// Maximum number of records; 0 or -1 = unlimited. This and the following settings need feature level 3.
  package var retentionRecords: Int64 = 0
  /// Whether appends are rejected: 1 = yes, 0 or -1 = no.
  package var readOnly: Int64 = 0
  package var contentType = ""
  package var labels = StringMap()
  /// When the log is deleted, in nanoseconds since 1970; 0 = never.
  package var expires: UInt64 = 0
  /// Whether appends are rejected for good.
  package var isClosed = false
  /// The log is deleted when it is neither read nor written for so many milliseconds; 0 = never. Needs feature level 4.
  package var idleMs: Int64 = 0
  /// Number of partitions of the topic that the log belongs to; 0 for a plain log. Needs feature level 6.
  package var partitions: UInt32 = 0
  /// 1 = on, -1 = off, 0 = off and never chosen, as in the logs of version 1.1. Needs feature level 7.
  package var keepBatches: Int64 = 0
  /// Whether only the latest record of each key is kept: 1 = on, -1 = off, 0 = off and never chosen. Needs feature level 7.
  package var compact: Int64 = 0
  /// The age from which records take part in compaction, in milliseconds: 0 = the default, -1 = at once.
  package var compactAfterMs: Int64 = 0
  /// How long a tombstone stays after it has deleted its key, in milliseconds: 0 = the default, -1 = not at all.
  package var tombstoneRetentionMs: Int64 = 0
  /// Nil unless the log is a queue. This and the next need feature level 9.
  package var queue: QueueSettings?
  /// Whether the log has the notes of the queue with the id before its own.
  package var isNotes: Bool = false
  /// Whether each server indexes the records by key, tag and id: 1 = on, 0 or -1 = off. Needs feature level 11.
  package var index: Int64 = 0
  /// Whether an update has stated settings. Needs feature level 12.
  package var wasSet: Bool = false

  package static let defaultCompactAfterMs: Int64 = 600_000
  package static let defaultTombstoneRetentionMs: Int64 = 86_400_000

  /// Never for the default log.
  package var compacts: Bool { compact > 0 }
  /// Whether the servers' limits apply where the log has none. They would delete the latest record of a compacted log's key, so
  /// such a log inherits them only if a Kafka client has asked for "compact,delete". They would also shorten the histories of an
  /// indexed log, and free its keys and ids.
  package var inheritsRetention: Bool {
    compacts ? cleanupPolicy.contains("compact") && cleanupPolicy.contains("delete") : !isIndexed
  }
  /// The words of the `cleanup.policy` that a Kafka client has set.
  package var cleanupPolicy: [String] {
    let text: String = labels["kafka:cleanup.policy"] ?? labels["kafka.cleanup.policy"] ?? ""
    return text.utf8.split { $0 <= UInt8(ascii: ",") }.map { String(decoding: $0, as: UTF8.self) }
  }
  /// Whether these settings, as a change, turn compaction on or set one of its times.
  package var setsCompaction: Bool { compacts || compactAfterMs != 0 || tombstoneRetentionMs != 0 }
  package var effectiveCompactAfterMs: Int64 {
    compactAfterMs == 0 ? Self.defaultCompactAfterMs : max(0, compactAfterMs)
  }
  package var effectiveTombstoneRetentionMs: Int64 {
    tombstoneRetentionMs == 0 ? Self.defaultTombstoneRetentionMs : max(0, tombstoneRetentionMs)
  }

  /// Whether Kafka's record batches are stored as they were sent. Never for the default log, nor for an indexed one, whose
  /// records are read one by one.
  package var keepsBatches: Bool { keepBatches > 0 && !isIndexed }
  package var isIndexed: Bool { index > 0 }

  package init() {}

  package init(retentionBytes: Int64 = 0, retentionMs: Int64 = 0, retainForCursors: Int64 = 0) {
    self.retentionBytes = retentionBytes
    self.retentionMs = retentionMs
    self.retainForCursors = retainForCursors
  }

  package static let descriptorName = "raft.v1.LogSettings"
  package static let table: [TableField<Self>] = [
    .sint64(1, "retention_bytes", \.retentionBytes),
    .sint64(2, "retention_ms", \.retentionMs),
    .sint64(3, "retain_for_cursors", \.retainForCursors),
    .sint64(4, "retention_records", \.retentionRecords),
    .sint64(5, "read_only", \.readOnly),
    .string(6, "content_type", \.contentType),
    .map(7, "labels", of: "raft.v1.LogSettings.LabelsEntry", \.labels),
    .fixed64(8, "expires", \.expires),
    .bool(9, "is_closed", \.isClosed),
    .sint64(10, "idle_ms", \.idleMs),
    .uint32(11, "partitions", \.partitions),
    .sint64(12, "keep_batches", \.keepBatches),
    .sint64(13, "compact", \.compact),
    .sint64(14, "compact_after_ms", \.compactAfterMs),
    .sint64(15, "tombstone_retention_ms", \.tombstoneRetentionMs),
    .message(16, "queue", \.queue),
    .bool(17, "is_notes", \.isNotes),
    .sint64(18, "index", \.index),
    .bool(19, "was_set", \.wasSet),
  ]
}

extension LogSettings {
  /// The field of a plain setting, in which 0 means that it was never set.
  package struct Plain: Sendable {
    package let property: TableField<LogSettings>.Property<Int64>
    /// The value that 0 stands for.
    var standard: Int64 = -1
    /// Whether "off" changes only a setting that is on. A restated "off" then stores nothing that older servers lack, and
    /// does not change what Kafka's clients are shown of an old topic.
    var isSwitch: Bool = false

    package func effective(in settings: LogSettings) -> Int64 {
      settings[keyPath: property] == 0 ? standard : max(-1, settings[keyPath: property])
    }

    package func apply(_ change: LogSettings, to settings: inout LogSettings) {
      let (old, new): (Int64, Int64) = (settings[keyPath: property], change[keyPath: property])
      if new != 0, !isSwitch || (new > 0) != (old > 0) { settings[keyPath: property] = new }
    }
  }

  /// The field of each `LogSetting` of the API, by its name there.
  package static let plain: [String: Plain] = [
    "retention_bytes": Plain(property: \.retentionBytes),
    "retention_ms": Plain(property: \.retentionMs),
    "retention_records": Plain(property: \.retentionRecords),
    "retain_for_cursors": Plain(property: \.retainForCursors),
    "read_only": Plain(property: \.readOnly),
    "keep_batches": Plain(property: \.keepBatches, isSwitch: true),
    "index": Plain(property: \.index, isSwitch: true),
    "compact": Plain(property: \.compact, isSwitch: true),
    "compact_after_ms": Plain(property: \.compactAfterMs, standard: defaultCompactAfterMs),
    "tombstone_retention_ms": Plain(
      property: \.tombstoneRetentionMs, standard: defaultTombstoneRetentionMs),
  ]
}
