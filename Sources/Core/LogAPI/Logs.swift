package import Protobuf

package struct DescribeLogRequest: APIMessage {
  package var name = ""
  /// A change as in `UpdateLogRequest`. It is not made; the response says what it would delete.
  package var preview: LogConfig?
  /// Instead, a truncation before this offset.
  package var previewBeforeOffset: UInt64 = 0

  package init() {}

  package init(name: String) { self.name = name }

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name), .message(2, "preview", \.preview),
    .uint64(3, "preview_before_offset", \.previewBeforeOffset),
  ]
}

/// The settings, offsets, size and age of a log.
package struct LogInfo: APIMessage {
  package var name = ""
  /// The settings in effect on the answering server.
  package var config: LogConfig?
  package var startOffset: UInt64 = 0
  package var endOffset: UInt64 = 0
  /// Size of the answering server's copy of the log, in bytes.
  package var bytes: UInt64 = 0
  package var segments: UInt32 = 0
  package var createdUnixNano: UInt64 = 0
  package var firstTimestampUnixNano: UInt64 = 0
  package var lastTimestampUnixNano: UInt64 = 0
  /// Id of the log, created with the log and replaced by a restore. While the id is the same, no offset is used twice.
  package var instanceId = ""
  /// Whether the log takes no more records, for good.
  package var closed = false
  /// Whether the request had a preview.
  package var previewed = false
  /// The records before this offset would be past the limits of the preview, and held by no cursor.
  package var previewStartOffset: UInt64 = 0
  /// Number of offsets between start and end whose records compaction or an abort has removed.
  package var removedRecords: UInt64 = 0
  /// How many more it would remove with the settings of the preview.
  package var previewRemovedRecords: UInt64 = 0
  /// Whether the preview has not examined all records, so that compaction may remove more.
  package var previewIsPartial: Bool = false
  /// How many of `removedRecords` are before `previewStartOffset`.
  package var removedBeforePreview: UInt64 = 0
  /// The first offset in an open transaction, or else `endOffset`.
  package var stableOffset: UInt64 = 0
  /// The transaction at `stableOffset`.
  package var openTransaction: TransactionInfo?
  /// Number of the last records that retention spares for now, because a transaction has outlasted the limits.
  package var graceRecords: UInt64 = 0
  package var isQueue: Bool = false
  /// Whether an update has stated settings.
  package var wasSet: Bool = false

  /// Number of records that the log has.
  package var records: UInt64 {
    let offsets: UInt64 = endOffset - min(startOffset, endOffset)
    return offsets - min(removedRecords, offsets)
  }

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .message(2, "config", \.config),
    .uint64(3, "start_offset", \.startOffset),
    .uint64(4, "end_offset", \.endOffset),
    .uint64(5, "bytes", \.bytes),
    .uint32(6, "segments", \.segments),
    .fixed64(7, "created_unix_nano", \.createdUnixNano),
    .fixed64(8, "first_timestamp_unix_nano", \.firstTimestampUnixNano),
    .fixed64(9, "last_timestamp_unix_nano", \.lastTimestampUnixNano),
    .string(11, "instance_id", \.instanceId),
    .bool(12, "closed", \.closed),
    .bool(20, "previewed", \.previewed),
    .uint64(21, "preview_start_offset", \.previewStartOffset),
    .uint64(22, "removed_records", \.removedRecords),
    .uint64(23, "preview_removed_records", \.previewRemovedRecords),
    .bool(24, "preview_is_partial", \.previewIsPartial),
    .uint64(25, "removed_before_preview", \.removedBeforePreview),
    .uint64(26, "stable_offset", \.stableOffset),
    .message(27, "open_transaction", \.openTransaction),
    .uint64(28, "grace_records", \.graceRecords),
    .bool(29, "is_queue", \.isQueue),
    .bool(30, "was_set", \.wasSet),
  ]
}

/// A setting that is on, off or left as it is. An open enum, as in proto3: newer peers may send values not listed here.
package struct Toggle: RawRepresentable, Hashable, Sendable {
  package var rawValue: Int32

  package init(rawValue: Int32) { self.rawValue = rawValue }

  package init(_ isOn: Bool) { self = isOn ? .on : .off }

  package static let unspecified = Toggle(rawValue: 0)
  package static let on = Toggle(rawValue: 1)
  package static let off = Toggle(rawValue: 2)
}

/// Lists the logs whose names start with `prefix`, in pages.
package struct ListLogsRequest: APIMessage {
  package var prefix = ""
  /// The last name of the previous page.
  package var after = ""
  /// Maximum number of logs in the response; 0 for the server's maximum.
  package var limit: UInt32 = 0

  package init() {}

  package init(prefix: String) { self.prefix = prefix }

  package static let table: [TableField<Self>] = [
    .string(1, "prefix", \.prefix), .string(2, "after", \.after), .uint32(3, "limit", \.limit),
  ]
}

/// The logs, sorted by name.
package struct ListLogsResponse: APIMessage {
  package var logs: [LogInfo] = []
  /// Whether there is another page.
  package var more = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "logs", \.logs), .bool(2, "more", \.more),
  ]
}

/// Finds the first record whose timestamp is at or after the given one.
package struct FindOffsetRequest: APIMessage {
  package var log = ""
  package var timestampUnixNano: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log),
    .fixed64(2, "timestamp_unix_nano", \.timestampUnixNano),
  ]
}

/// Offset and timestamp of the record that was found. With `atEnd`, there is none and `offset` is the end of the log.
package struct FindOffsetResponse: APIMessage {
  package var offset: UInt64 = 0
  package var timestampUnixNano: UInt64 = 0
  package var atEnd = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "offset", \.offset),
    .fixed64(2, "timestamp_unix_nano", \.timestampUnixNano),
    .bool(3, "at_end", \.atEnd),
  ]
}

package struct CreateLogRequest: APIMessage {
  package var name = ""
  package var config: LogConfig?
  /// Whether an existing log of this name counts as success. It keeps its settings.
  package var ifNotExists = false

  package init() {}

  package init(topic: String, partitions: UInt32) {
    (name, config) = (topic, LogConfig())
    config?.partitions = partitions
  }

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name), .message(2, "config", \.config),
    .bool(3, "if_not_exists", \.ifNotExists),
  ]
}

package struct CloseLogRequest: APIMessage {
  package var name = ""

  package init() {}

  package init(name: String) { self.name = name }

  package static let table: [TableField<Self>] = [.string(1, "name", \.name)]
}

package struct DeleteLogRequest: APIMessage {
  package var name = ""

  package init() {}

  package init(name: String) { self.name = name }

  package static let table: [TableField<Self>] = [.string(1, "name", \.name)]
}

package struct DeleteLogResponse: APIMessage {
  package init() {}

  package static let table: [TableField<Self>] = []
}

/// Changes the settings of a log. A setting of 0 is left unchanged.
package struct UpdateLogRequest: APIMessage {
  package var name = ""
  package var config: LogConfig?

  package init() {}

  package init(name: String = "", config: LogConfig? = nil) {
    self.name = name
    self.config = config
  }

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .message(2, "config", \.config),
  ]
}

/// Deletes the records of a log before an offset.
package struct TruncateLogRequest: APIMessage {
  package var name = ""
  package var beforeOffset: UInt64 = 0

  package init() {}

  package init(name: String = "", beforeOffset: UInt64 = 0) {
    self.name = name
    self.beforeOffset = beforeOffset
  }

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .uint64(2, "before_offset", \.beforeOffset),
  ]
}
