package import Protobuf

/// The position of a consumer in a log, stored by the cluster under a name.
package struct CursorInfo: APIMessage {
  package var log = ""
  package var name = ""
  /// Offset of the next record to read.
  package var nextOffset: UInt64 = 0
  /// Grows with each commit, and is never used again.
  package var revision: UInt64 = 0
  package var updatedUnixNano: UInt64 = 0
  /// Number of records in the log that the consumer has not passed yet.
  package var lag: UInt64 = 0
  package var metadata = ""
  /// Number of records that were deleted before the consumer passed them.
  package var lost: UInt64 = 0
  package var logID: UInt64 = 0
  /// Of the topic, if it has several or the request is about the whole topic.
  package var partitions: UInt32 = 0
  /// For a whole topic: one for each partition.
  package var partitionCursors: [CursorInfo] = []

  package init() {}

  package static let descriptorName = "log.v1.Cursor"
  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log),
    .string(2, "name", \.name),
    .uint64(3, "next_offset", \.nextOffset),
    .uint64(4, "revision", \.revision),
    .fixed64(5, "updated_unix_nano", \.updatedUnixNano),
    .uint64(6, "lag", \.lag),
    .string(7, "metadata", \.metadata),
    .uint64(8, "lost", \.lost),
    .uint64(9, "log_id", \.logID),
    .uint32(10, "partitions", \.partitions),
    .messages(11, "partition_cursors", \.partitionCursors),
  ]
}

/// Moves a cursor, or creates it.
package struct CommitCursorRequest: APIMessage {
  package var log = ""
  package var name = ""
  package var nextOffset: UInt64 = 0
  /// Fail if the cursor has another revision. 0: fail if it exists. nil: any revision.
  package var expectedRevision: UInt64?
  /// Permits to move the cursor back.
  package var allowRewind = false
  package var metadata = ""
  /// The `history` of the response that led to `nextOffset`; nil if the offset is from elsewhere.
  package var history: UInt64?
  /// Instead of `nextOffset`: the position of a read of the whole topic.
  package var position: [UInt8] = []

  package init() {}

  /// Whether the request may be repeated after its response was lost. With an expected revision, the server recognizes the
  /// repetition by `metadata`.
  package var isIdempotent: Bool { expectedRevision == nil ? !allowRewind : !metadata.isEmpty }

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log),
    .string(2, "name", \.name),
    .uint64(3, "next_offset", \.nextOffset),
    .optional(4, "expected_revision", \.expectedRevision),
    .bool(5, "allow_rewind", \.allowRewind),
    .string(6, "metadata", \.metadata),
    .optional(7, "history", \.history),
    .bytes(8, "position", \.position),
  ]
}

package struct GetCursorRequest: APIMessage {
  package var log = ""
  package var name = ""
  package var wholeTopic: Bool = false

  package init() {}

  package init(log: String, name: String) {
    self.log = log
    self.name = name
  }

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log), .string(2, "name", \.name), .bool(3, "whole_topic", \.wholeTopic),
  ]
}

/// Lists cursors whose names start with `prefix`, in pages.
package struct ListCursorsRequest: APIMessage {
  package var log = ""
  package var prefix = ""
  /// The last name of the previous page.
  package var after = ""
  /// The log of that cursor, if `log` ends with "*".
  package var afterLog = ""

  /// What the names of the logs begin with if `log` ends with "*"; nil if it is one log.
  package var logPrefix: String? {
    log.utf8.last == UInt8(ascii: "*") ? String(Substring(log.utf8.dropLast())) : nil
  }

  package init() {}

  package init(log: String, prefix: String, after: String) {
    self.log = log
    self.prefix = prefix
    self.after = after
  }

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log), .string(2, "prefix", \.prefix), .string(3, "after", \.after),
    .string(4, "after_log", \.afterLog),
  ]
}

/// The cursors, sorted by name.
package struct ListCursorsResponse: APIMessage {
  package var cursors: [CursorInfo] = []
  /// Whether there is another page.
  package var more = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "cursors", \.cursors), .bool(2, "more", \.more),
  ]
}

package struct DeleteCursorRequest: APIMessage {
  package var log = ""
  package var name = ""
  package var wholeTopic: Bool = false

  package init() {}

  package init(log: String, name: String) {
    self.log = log
    self.name = name
  }

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log), .string(2, "name", \.name), .bool(3, "whole_topic", \.wholeTopic),
  ]
}

package struct DeleteCursorResponse: APIMessage {
  package init() {}

  package static let table: [TableField<Self>] = []
}
