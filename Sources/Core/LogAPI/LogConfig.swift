package import Protobuf

/// The settings of a log in the API.
package struct LogConfig: APIMessage {
  /// The oldest segment is deleted if the later ones hold at least this many bytes; -1 for no limit.
  package var retentionBytes: Int64 = 0
  /// A segment is deleted when its newest entry is older than this, in milliseconds; -1 for no limit.
  package var retentionMs: Int64 = 0
  /// Size at which a segment is closed and a new one started, in bytes.
  package var segmentBytes: Int64 = 0
  /// Maximum size of a record, in bytes.
  package var maxRecordBytes: UInt32 = 0
  /// Whether retention keeps records that a cursor has not passed yet.
  package var retainForCursors = Toggle.unspecified
  /// Number of records to keep; -1 for no limit.
  package var retentionRecords: Int64 = 0
  package var readOnly = Toggle.unspecified
  package var contentType = ""
  package var labels = StringMap()
  /// When the log is deleted. In a request, `.max` means never.
  package var expiresUnixNano: UInt64 = 0
  /// The log is deleted when nobody has read or written it for so long. In a request, -1 means never.
  package var expireIdleMs: Int64 = 0
  /// Number of partitions; 0 for a plain log.
  package var partitions: UInt32 = 0
  /// Whether Kafka's record batches are stored as they were sent.
  package var keepBatches: Toggle = .unspecified
  /// Whether only the latest record of each key is kept.
  package var compact: Toggle = .unspecified
  /// The age from which records take part in compaction, in milliseconds; -1 for at once.
  package var compactAfterMs: Int64 = 0
  /// How long a tombstone stays after it has deleted its key, in milliseconds; -1 for not at all.
  package var tombstoneRetentionMs: Int64 = 0
  /// Whether each server indexes the records by key, tag and id.
  package var index: Toggle = .unspecified

  /// The value of a delay, such as `compactAfterMs`, for a time. Servers refuse that of a negative one.
  package static func milliseconds(_ time: Duration) -> Int64 {
    let count: Int64 = time.inNanoseconds / 1_000_000
    return time > .zero ? max(1, count) : time == .zero ? -1 : min(-2, count)
  }

  /// Whether a request turns compaction on, or sets one of its times.
  package var setsCompaction: Bool {
    compact == Toggle.on || compactAfterMs != 0 || tombstoneRetentionMs != 0
  }

  package init() {}

  package init(
    retentionBytes: Int64 = 0, retentionMs: Int64 = 0, segmentBytes: Int64 = 0,
    maxRecordBytes: UInt32 = 0, retainForCursors: Toggle = .unspecified
  ) {
    self.retentionBytes = retentionBytes
    self.retentionMs = retentionMs
    self.segmentBytes = segmentBytes
    self.maxRecordBytes = maxRecordBytes
    self.retainForCursors = retainForCursors
  }

  package static let table: [TableField<Self>] = [
    .plain(1, .retentionBytes), .plain(2, .retentionMs), .plain(3, .retentionRecords),
    .sint64(4, "segment_bytes", \.segmentBytes),
    .uint32(6, "max_record_bytes", \.maxRecordBytes),
    .plain(10, .readOnly), .plain(12, .retainForCursors),
    .string(16, "content_type", \.contentType),
    .map(17, "labels", of: "log.v1.LogConfig.LabelsEntry", \.labels),
    .sint64(18, "expire_idle_ms", \.expireIdleMs),
    .fixed64(19, "expires_unix_nano", \.expiresUnixNano),
    .uint32(20, "partitions", \.partitions),
    .plain(21, .keepBatches), .plain(22, .compact), .plain(23, .compactAfter),
    .plain(24, .tombstoneRetention), .plain(25, .index),
  ]
}

// scripts/build/reference/log_settings.py reads this table, too.
extension LogSetting {
  /// In the order in which help and `log show` have them.
  package static let all: [Self] = [
    retentionBytes, retentionMs, retentionRecords, retainForCursors, compact, compactAfter,
    tombstoneRetention, index, readOnly, keepBatches,
  ]

  package static let retentionBytes = Self(
    "retention_bytes", .size(\.retentionBytes), flag: "--retention-bytes",
    title: "retention size", help: "Approximate maximum size, or none for no limit.",
    kafka: "retention.bytes")
  package static let retentionMs = Self(
    "retention_ms", .age(\.retentionMs), flag: "--retention-age", title: "retention age",
    help: "Maximum age of records, or none for no limit.", kafka: "retention.ms")
  package static let retentionRecords = Self(
    "retention_records", .count(\.retentionRecords), flag: "--retention-records",
    title: "retention records", help: "Number of records to keep, or none for no limit.")
  package static let retainForCursors = Self(
    "retain_for_cursors", .toggle(\.retainForCursors), flag: "--retain-for-cursors",
    title: "retention for cursors",
    help: "Keep records that a cursor has not passed yet, although they exceed these limits.")
  package static let compact = Self(
    "compact", .toggle(\.compact), flag: "--compact", title: "compaction",
    help: "Keep only the latest record of each key, and records without a key.",
    header: "Distlog-Compact", kafka: "cleanup.policy")
  package static let compactAfter = Self(
    "compact_after_ms", .delay(\.compactAfterMs), flag: "--compact-after",
    title: "age for compaction", help: "Compact only records older than this. (default: 10min)",
    header: "Distlog-Compact-After", kafka: "min.compaction.lag.ms")
  package static let tombstoneRetention = Self(
    "tombstone_retention_ms", .delay(\.tombstoneRetentionMs), flag: "--tombstone-retention",
    title: "tombstone retention",
    help: "How long compaction keeps a tombstone at least. (default: 1d, and while there is space)",
    header: "Distlog-Tombstone-Retention", kafka: "delete.retention.ms")
  package static let index = Self(
    "index", .toggle(\.index), flag: "--index", title: "index",
    help: "Find the records of a key or tag without a scan.", header: "Distlog-Index")
  package static let readOnly = Self(
    "read_only", .toggle(\.readOnly), flag: "--read-only", title: "read-only",
    help: "Reject appends.")
  package static let keepBatches = Self(
    "keep_batches", .toggle(\.keepBatches), flag: "--keep-batches", title: "keeping of batches",
    help: "Store the batches of Kafka's producers as they were sent, with their compression.",
    kafka: "compression.type")
}
