package import Protobuf

/// Content of a log entry that deletes the oldest records: it moves the start of the log on every server.
package struct LogStart: ProtobufMessage, Equatable {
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
  package static let fields = [
    FieldDescription(1, "offset", .uint64), FieldDescription(2, "index", .uint64),
    FieldDescription(3, "cause", .enum, of: "raft.v1.LogStartCause"),
    FieldDescription(4, "deleted_end", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): offset = try reader.varint()
      case .varint(2): index = try reader.varint()
      case .varint(3): cause = try reader.int32()
      case .varint(4): deletedEnd = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, offset)
    writer.varint(2, index)
    writer.signed(3, cause)
    writer.varint(4, deletedEnd)
  }
}

/// Content of a log entry that raises the cluster's feature level, the set of features in use by all members.
package struct LevelEntry: ProtobufMessage, Equatable {
  package var level: UInt32 = 0

  package init() {}

  package init(_ level: UInt32) { self.level = level }

  package static let descriptorName = "raft.v1.Level"
  package static let fields = [FieldDescription(1, "level", .uint32)]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): level = try reader.uint32()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) { writer.varint(1, level) }
}

/// Content of a log entry that changes a log's settings. They override each server's configuration.
package struct LogSettings: ProtobufMessage, Equatable {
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

  package static let defaultCompactAfterMs: Int64 = 600_000
  package static let defaultTombstoneRetentionMs: Int64 = 86_400_000

  /// Never for the default log.
  package var compacts: Bool { compact > 0 }
  /// Whether these settings, as a change, turn compaction on or set one of its times.
  package var setsCompaction: Bool { compacts || compactAfterMs != 0 || tombstoneRetentionMs != 0 }
  package var effectiveCompactAfterMs: Int64 {
    compactAfterMs == 0 ? Self.defaultCompactAfterMs : max(0, compactAfterMs)
  }
  package var effectiveTombstoneRetentionMs: Int64 {
    tombstoneRetentionMs == 0 ? Self.defaultTombstoneRetentionMs : max(0, tombstoneRetentionMs)
  }

  /// Whether Kafka's record batches are stored as they were sent. Never for the default log.
  package var keepsBatches: Bool { keepBatches > 0 }

  package init() {}

  package init(retentionBytes: Int64 = 0, retentionMs: Int64 = 0, retainForCursors: Int64 = 0) {
    self.retentionBytes = retentionBytes
    self.retentionMs = retentionMs
    self.retainForCursors = retainForCursors
  }

  package static let descriptorName = "raft.v1.LogSettings"
  package static let fields = [
    FieldDescription(1, "retention_bytes", .sint64), FieldDescription(2, "retention_ms", .sint64),
    FieldDescription(3, "retain_for_cursors", .sint64),
    FieldDescription(4, "retention_records", .sint64),
    FieldDescription(5, "read_only", .sint64), FieldDescription(6, "content_type", .string),
    FieldDescription(7, "labels", .message, of: "raft.v1.LogSettings.LabelsEntry", repeated: true),
    FieldDescription(8, "expires", .fixed64), FieldDescription(9, "is_closed", .bool),
    FieldDescription(10, "idle_ms", .sint64), FieldDescription(11, "partitions", .uint32),
    FieldDescription(12, "keep_batches", .sint64),
    FieldDescription(13, "compact", .sint64), FieldDescription(14, "compact_after_ms", .sint64),
    FieldDescription(15, "tombstone_retention_ms", .sint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): retentionBytes = try reader.sint64()
      case .varint(2): retentionMs = try reader.sint64()
      case .varint(3): retainForCursors = try reader.sint64()
      case .varint(4): retentionRecords = try reader.sint64()
      case .varint(5): readOnly = try reader.sint64()
      case .length(6): contentType = try reader.string(field: 6)
      case .length(7): try reader.entry(into: &labels, field: 7)
      case .fixed64(8): expires = try reader.fixed64()
      case .varint(9): isClosed = try reader.bool()
      case .varint(10): idleMs = try reader.sint64()
      case .varint(11): partitions = try reader.uint32()
      case .varint(12): keepBatches = try reader.sint64()
      case .varint(13): compact = try reader.sint64()
      case .varint(14): compactAfterMs = try reader.sint64()
      case .varint(15): tombstoneRetentionMs = try reader.sint64()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.zigZag(1, retentionBytes)
    writer.zigZag(2, retentionMs)
    writer.zigZag(3, retainForCursors)
    writer.zigZag(4, retentionRecords)
    writer.zigZag(5, readOnly)
    writer.string(6, contentType)
    writer.map(7, labels)
    writer.fixed64(8, expires)
    writer.bool(9, isClosed)
    writer.zigZag(10, idleMs)
    writer.varint(11, partitions)
    writer.zigZag(12, keepBatches)
    writer.zigZag(13, compact)
    writer.zigZag(14, compactAfterMs)
    writer.zigZag(15, tombstoneRetentionMs)
  }
}
