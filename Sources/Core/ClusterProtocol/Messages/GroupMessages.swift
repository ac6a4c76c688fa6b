package import Protobuf

/// A change of one consumer group. In a checkpoint: the change that creates the group as it is.
package struct GroupChange: ProtobufMessage, Equatable {
  package var name = ""
  package var deletes = false
  /// Creates the group.
  package var origin: GroupOrigin?
  /// Replaces all settings.
  package var settings: GroupSettings?
  /// This and the next four numbers stay as they are if they are 0.
  package var generation: UInt64 = 0
  package var startedAsOf: UInt64 = 0
  package var deadLetters: UInt64 = 0
  package var skipped: UInt64 = 0
  package var updated: UInt64 = 0
  package var joined: [GroupMemberState] = []
  /// Ids of members.
  package var left: [UInt64] = []
  /// Each replaces the slot with its number.
  package var slots: [GroupSlotState] = []
  /// Number and position of each slot of which nothing else changes.
  package var positions: [UInt64] = []
  /// Each replaces that of its slot.
  package var suspects: [SuspectRecord] = []
  package var letters: LetterChange?
  /// With `startedAsOf`: id and first offset of each log whose earlier records the group passes.
  package var startOffsets: [UInt64] = []

  package init() {}

  package static let descriptorName = "raft.v1.GroupChange"
  package static let fields = [
    FieldDescription(1, "name", .string),
    FieldDescription(2, "deletes", .bool),
    FieldDescription(3, "origin", .message, of: "raft.v1.GroupOrigin"),
    FieldDescription(4, "settings", .message, of: "raft.v1.GroupSettings"),
    FieldDescription(5, "generation", .uint64),
    FieldDescription(6, "started_as_of", .uint64),
    FieldDescription(7, "dead_letters", .uint64),
    FieldDescription(8, "skipped", .uint64),
    FieldDescription(9, "updated", .fixed64),
    FieldDescription(10, "joined", .message, of: "raft.v1.GroupMemberState", repeated: true),
    FieldDescription(11, "left", .uint64, repeated: true),
    FieldDescription(12, "slots", .message, of: "raft.v1.GroupSlotState", repeated: true),
    FieldDescription(13, "positions", .uint64, repeated: true),
    FieldDescription(14, "suspects", .message, of: "raft.v1.SuspectRecord", repeated: true),
    FieldDescription(15, "letters", .message, of: "raft.v1.LetterChange"),
    FieldDescription(16, "start_offsets", .uint64, repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): name = try reader.string(field: 1)
      case .varint(2): deletes = try reader.bool()
      case .length(3): try reader.message(into: &origin)
      case .length(4): try reader.message(into: &settings)
      case .varint(5): generation = try reader.varint()
      case .varint(6): startedAsOf = try reader.varint()
      case .varint(7): deadLetters = try reader.varint()
      case .varint(8): skipped = try reader.varint()
      case .fixed64(9): updated = try reader.fixed64()
      case .length(10): try reader.message(appendingTo: &joined)
      case .varint(11), .length(11): try reader.varints(tag, appendingTo: &left)
      case .length(12): try reader.message(appendingTo: &slots)
      case .varint(13), .length(13): try reader.varints(tag, appendingTo: &positions)
      case .length(14): try reader.message(appendingTo: &suspects)
      case .length(15): try reader.message(into: &letters)
      case .varint(16), .length(16): try reader.varints(tag, appendingTo: &startOffsets)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, name)
    writer.bool(2, deletes)
    writer.message(3, origin)
    writer.message(4, settings)
    writer.varint(5, generation)
    writer.varint(6, startedAsOf)
    writer.varint(7, deadLetters)
    writer.varint(8, skipped)
    writer.fixed64(9, updated)
    writer.messages(10, joined)
    writer.packed(11, left) { $0.rawVarint($1) }
    writer.messages(12, slots)
    writer.packed(13, positions) { $0.rawVarint($1) }
    writer.messages(14, suspects)
    writer.message(15, letters)
    writer.packed(16, startOffsets) { $0.rawVarint($1) }
  }
}

/// What is fixed when a group is created.
package struct GroupOrigin: TableDrivenMessage, Equatable {
  package var id: UInt64 = 0
  /// The creator.
  package var subject = ""
  /// Names and prefixes, sorted.
  package var logs: [String] = []
  /// If `logs` is one name: the id of that log.
  package var log: UInt64 = 0
  package var slots: UInt32 = 0
  package var byLog = false
  /// Whether `logs` is one name, that of a partitioned log.
  package var isPartitioned = false
  /// Sorted. If there are any, the group gets only records with one of them. Needs feature level 12.
  package var tags: [String] = []

  package init() {}

  package static let descriptorName = "raft.v1.GroupOrigin"
  package static let table: [TableField<Self>] = [
    .uint64(1, "id", \.id),
    .string(2, "subject", \.subject),
    .strings(3, "logs", \.logs),
    .uint64(4, "log", \.log),
    .uint32(5, "slots", \.slots),
    .bool(6, "by_log", \.byLog),
    .bool(7, "is_partitioned", \.isPartitioned),
    .strings(8, "tags", \.tags),
  ]
}

/// What can be changed of a group; `log.v1.GroupConfig` describes it.
package struct GroupSettings: TableDrivenMessage, Equatable {
  package var sessionMs: UInt32 = 0
  package var processingLimitMs: UInt32 = 0
  package var deadLetterLog = ""
  package var maxAttempts: UInt32 = 0
  package var retryMs: UInt32 = 0
  /// Who has named the dead-letter log; empty before feature level 7.
  package var deadLetterSubject: String = ""
  /// No member gets slots.
  package var isPaused: Bool = false
  /// Whether an update has stated settings. Needs feature level 12.
  package var wasSet: Bool = false

  package init() {}

  package static let descriptorName = "raft.v1.GroupSettings"
  package static let table: [TableField<Self>] = [
    .uint32(1, "session_ms", \.sessionMs),
    .uint32(2, "processing_limit_ms", \.processingLimitMs),
    .string(3, "dead_letter_log", \.deadLetterLog),
    .uint32(4, "max_attempts", \.maxAttempts),
    .uint32(5, "retry_ms", \.retryMs),
    .string(6, "dead_letter_subject", \.deadLetterSubject),
    .bool(7, "is_paused", \.isPaused),
    .bool(8, "was_set", \.wasSet),
  ]
}

/// A worker in a group.
package struct GroupMemberState: TableDrivenMessage, Equatable {
  package var id: UInt64 = 0
  package var name = ""
  package var subject = ""
  package var sessionMs: UInt32 = 0
  /// The most records of one slot that it handles ahead of its commits.
  package var maxUncommitted: UInt32 = 0
  /// Its slots may go to the queue of redriven letters.
  package var takesRedrives: Bool = false
  /// It gets no more slots.
  package var isLeaving: Bool = false

  package init() {}

  package static let descriptorName = "raft.v1.GroupMemberState"
  package static let table: [TableField<Self>] = [
    .uint64(1, "id", \.id),
    .string(2, "name", \.name),
    .string(3, "subject", \.subject),
    .uint32(4, "session_ms", \.sessionMs),
    .uint32(5, "max_uncommitted", \.maxUncommitted),
    .bool(6, "takes_redrives", \.takesRedrives),
    .bool(7, "is_leaving", \.isLeaving),
  ]
}

/// The record of a slot that has failed, or is being attempted in isolation.
package struct SuspectRecord: TableDrivenMessage, Equatable {
  package var slot: UInt32 = 0
  package var log = ""
  package var offset: UInt64 = 0
  /// Of the last failed attempt.
  package var error = ""

  package init() {}

  package static let descriptorName = "raft.v1.SuspectRecord"
  package static let table: [TableField<Self>] = [
    .uint32(1, "slot", \.slot),
    .string(2, "log", \.log),
    .uint64(3, "offset", \.offset),
    .string(4, "error", \.error),
  ]
}
