package import Protobuf

/// The settings of a group. In requests, 0 or empty means "as the group has it", or the default.
package struct GroupConfig: APIMessage {
  package var logs: [String] = []
  package var slots: UInt32 = 0
  package var byLog = false
  package var sessionMs: UInt32 = 0
  package var processingLimitMs: UInt32 = 0
  package var deadLetterLog = ""
  package var maxAttempts: UInt32 = 0
  package var retryMs: UInt32 = 0
  package var tags: [String] = []

  package init() {}

  package static let table: [TableField<Self>] = [
    .strings(1, "logs", \.logs),
    .uint32(2, "slots", \.slots),
    .bool(3, "by_log", \.byLog),
    .uint32(4, "session_ms", \.sessionMs),
    .uint32(5, "processing_limit_ms", \.processingLimitMs),
    .string(6, "dead_letter_log", \.deadLetterLog),
    .uint32(7, "max_attempts", \.maxAttempts),
    .uint32(8, "retry_ms", \.retryMs),
    .strings(9, "tags", \.tags),
  ]
}

/// Where a new or reset group starts.
package struct GroupStart: APIMessage {
  package var start = StartFrom.offset
  package var offset: UInt64 = 0
  package var timestampUnixNano: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .enumeration(1, "start", of: "log.v1.StartFrom", \.start.rawValue),
    .uint64(2, "offset", \.offset),
    .fixed64(3, "timestamp_unix_nano", \.timestampUnixNano),
  ]
}

package struct CreateGroupRequest: APIMessage {
  package var group = ""
  package var config: GroupConfig?
  package var start: GroupStart?
  package var ifNotExists = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .message(2, "config", \.config),
    .message(3, "start", \.start),
    .bool(4, "if_not_exists", \.ifNotExists),
  ]
}

package struct DescribeGroupRequest: APIMessage {
  package var group = ""
  package var withRecords = false
  package var previewReset: GroupStart?
  package var previewRedrive: RedriveGroupRequest?

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .bool(2, "with_records", \.withRecords),
    .message(3, "preview_reset", \.previewReset),
    .message(4, "preview_redrive", \.previewRedrive),
  ]
}

package struct ListGroupsRequest: APIMessage {
  package var prefix = ""
  package var after = ""
  package var limit: UInt32 = 0
  package var log: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "prefix", \.prefix),
    .string(2, "after", \.after),
    .uint32(3, "limit", \.limit),
    .string(4, "log", \.log),
  ]
}

package struct ListGroupsResponse: APIMessage {
  package var groups: [GroupInfo] = []
  package var more = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "groups", \.groups),
    .bool(2, "more", \.more),
  ]
}

package struct ResetGroupRequest: APIMessage {
  package var group = ""
  package var start: GroupStart?

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .message(2, "start", \.start),
  ]
}

package struct SkipGroupRecordRequest: APIMessage {
  package var group = ""
  package var slot: UInt32 = 0
  package var position: UInt64 = 0
  package var redrivePosition: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .uint32(2, "slot", \.slot),
    .uint64(3, "position", \.position),
    .uint64(4, "redrive_position", \.redrivePosition),
  ]
}

package struct DeleteGroupRequest: APIMessage {
  package var group = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group)
  ]
}

package struct DeleteGroupResponse: APIMessage {
  package init() {}

  package static let table: [TableField<Self>] = []
}
