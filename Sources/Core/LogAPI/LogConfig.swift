package import Protobuf

package struct LogConfig: TableDrivenMessage {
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

  /// The value of `compactAfterMs` or `tombstoneRetentionMs` for a time. Servers refuse that of a negative one.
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

  package static let descriptorName = "log.v1.LogConfig"
  package static let table: [TableField<Self>] = [
    .sint64(1, "retention_bytes", \.retentionBytes),
    .sint64(2, "retention_ms", \.retentionMs),
    .sint64(3, "retention_records", \.retentionRecords),
    .sint64(4, "segment_bytes", \.segmentBytes),
    .uint32(6, "max_record_bytes", \.maxRecordBytes),
    .toggle(10, "read_only", \.readOnly),
    .toggle(12, "retain_for_cursors", \.retainForCursors),
    .string(16, "content_type", \.contentType),
    .map(17, "labels", of: "log.v1.LogConfig.LabelsEntry", \.labels),
    .sint64(18, "expire_idle_ms", \.expireIdleMs),
    .fixed64(19, "expires_unix_nano", \.expiresUnixNano),
    .uint32(20, "partitions", \.partitions),
    .toggle(21, "keep_batches", \.keepBatches),
    .toggle(22, "compact", \.compact),
    .sint64(23, "compact_after_ms", \.compactAfterMs),
    .sint64(24, "tombstone_retention_ms", \.tombstoneRetentionMs),
  ]
}
