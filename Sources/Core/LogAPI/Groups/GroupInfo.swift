package import Protobuf

/// Settings and progress of a group.
package struct GroupInfo: APIMessage {
  package var name = ""
  package var groupID: UInt64 = 0
  package var config: GroupConfig?
  package var memberCount: UInt32 = 0
  package var lag: UInt64 = 0
  package var oldestWaitingUnixNano: UInt64 = 0
  package var blockedSlots: UInt32 = 0
  package var deadLetters: UInt64 = 0
  package var skipped: UInt64 = 0
  package var lost: UInt64 = 0
  package var updatedUnixNano: UInt64 = 0
  package var members: [GroupMemberInfo] = []
  package var slots: [GroupSlotInfo] = []
  package var endPosition: UInt64 = 0
  package var kafka: KafkaGroupInfo?
  package var paused: Bool = false
  package var deadLettersWaiting: UInt64 = 0
  package var redriving: UInt64 = 0
  package var isolatedSlots: UInt32 = 0
  package var failing: Bool = false
  package var notes: [String] = []
  /// The escaped id of a transaction that has held records of the source back for a second or more.
  package var openTransaction: String = ""
  package var resetPreview: ResetPreview?
  package var redrivePreview: RedrivePreview?
  /// Whether an update has stated settings.
  package var wasSet: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .uint64(2, "group_id", \.groupID),
    .message(3, "config", \.config),
    .uint32(4, "member_count", \.memberCount),
    .uint64(5, "lag", \.lag),
    .fixed64(6, "oldest_waiting_unix_nano", \.oldestWaitingUnixNano),
    .uint32(7, "blocked_slots", \.blockedSlots),
    .uint64(8, "dead_letters", \.deadLetters),
    .uint64(9, "skipped", \.skipped),
    .uint64(10, "lost", \.lost),
    .fixed64(11, "updated_unix_nano", \.updatedUnixNano),
    .messages(12, "members", \.members),
    .messages(13, "slots", \.slots),
    .uint64(14, "end_position", \.endPosition),
    .message(15, "kafka", \.kafka),
    .bool(16, "paused", \.paused),
    .uint64(17, "dead_letters_waiting", \.deadLettersWaiting),
    .uint64(18, "redriving", \.redriving),
    .uint32(19, "isolated_slots", \.isolatedSlots),
    .bool(20, "failing", \.failing),
    .strings(21, "notes", \.notes),
    .string(22, "open_transaction", \.openTransaction),
    .message(23, "reset_preview", \.resetPreview),
    .message(24, "redrive_preview", \.redrivePreview),
    .bool(25, "was_set", \.wasSet),
  ]
}

/// What a reset of a group would do.
package struct ResetPreview: APIMessage {
  package var skipped: UInt64 = 0
  package var repeated: UInt64 = 0
  package var skippedBlockers: UInt32 = 0
  package var estimated: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "skipped", \.skipped),
    .uint64(2, "repeated", \.repeated),
    .uint32(3, "skipped_blockers", \.skippedBlockers),
    .bool(4, "estimated", \.estimated),
  ]
}

/// How many dead letters or jobs a redrive or a discard would take.
package struct RedrivePreview: APIMessage {
  package var count: UInt64 = 0

  package init() {}
  package init(count: UInt64) { self.count = count }

  package static let table: [TableField<Self>] = [.uint64(1, "count", \.count)]
}

package struct GroupMemberInfo: APIMessage {
  package var memberID: UInt64 = 0
  package var name = ""
  package var subject = ""
  package var slots: UInt32 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "member_id", \.memberID),
    .string(2, "name", \.name),
    .string(3, "subject", \.subject),
    .uint32(4, "slots", \.slots),
  ]
}

/// A slot with its owner, and the record that blocks it.
package struct GroupSlotInfo: APIMessage {
  package var state: GroupSlot?
  package var memberID: UInt64 = 0
  package var log = ""
  package var offset: UInt64 = 0
  package var error = ""
  package var record: Record?
  package var redrivePosition: UInt64 = 0
  package var suspect: Bool = false
  package var retryAtUnixNano: UInt64 = 0
  package var rejected: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .message(1, "state", \.state),
    .uint64(2, "member_id", \.memberID),
    .string(3, "log", \.log),
    .uint64(4, "offset", \.offset),
    .string(5, "error", \.error),
    .message(6, "record", \.record),
    .uint64(7, "redrive_position", \.redrivePosition),
    .bool(8, "suspect", \.suspect),
    .fixed64(9, "retry_at_unix_nano", \.retryAtUnixNano),
    .bool(10, "rejected", \.rejected),
  ]
}
