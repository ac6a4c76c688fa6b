package import Protobuf

/// Adds a member to a group, which is created if it does not exist.
package struct JoinGroupRequest: TableDrivenMessage {
  package var group = ""
  package var config: GroupConfig?
  package var start: GroupStart?
  package var memberName = ""
  package var groupID: UInt64 = 0
  package var maxUncommitted: UInt32 = 0
  package var takesRedrives: Bool = false
  package var sessionMs: UInt32 = 0
  package var instance: UInt32 = 0
  package var reportsHeld: Bool = false

  package init() {}

  package static let descriptorName = "log.v1.JoinGroupRequest"
  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .message(2, "config", \.config),
    .message(3, "start", \.start),
    .string(4, "member_name", \.memberName),
    .uint64(5, "group_id", \.groupID),
    .uint32(6, "max_uncommitted", \.maxUncommitted),
    .bool(7, "takes_redrives", \.takesRedrives),
    .uint32(8, "session_ms", \.sessionMs),
    .uint32(9, "instance", \.instance),
    .bool(10, "reports_held", \.reportsHeld),
  ]
}

/// All slots that a member owns.
package struct GroupAssignment: TableDrivenMessage {
  package var groupID: UInt64 = 0
  package var memberID: UInt64 = 0
  package var generation: UInt64 = 0
  package var slots: [GroupSlot] = []
  package var sessionMs: UInt32 = 0
  package var duplicate = false
  package var processingLimitMs: UInt32 = 0
  package var featureLevel: UInt32 = 0
  package var groupPaused: Bool = false
  package var deadLetterSlots: [UInt32] = []

  package init() {}

  package static let descriptorName = "log.v1.GroupAssignment"
  package static let table: [TableField<Self>] = [
    .uint64(1, "group_id", \.groupID),
    .uint64(2, "member_id", \.memberID),
    .uint64(3, "generation", \.generation),
    .messages(4, "slots", \.slots),
    .uint32(5, "session_ms", \.sessionMs),
    .bool(6, "duplicate", \.duplicate),
    .uint32(7, "processing_limit_ms", \.processingLimitMs),
    .uint32(8, "feature_level", \.featureLevel),
    .bool(9, "group_paused", \.groupPaused),
    .packed(10, "dead_letter_slots", \.deadLetterSlots),
  ]
}

/// The replicated state of a slot, as its owner needs it.
package struct GroupSlot: ProtobufMessage {
  package var slot: UInt32 = 0
  package var epoch: UInt64 = 0
  package var position: UInt64 = 0
  package var attempts: UInt32 = 0
  package var release = false
  package var paused = false
  package var isolated = false
  package var redriveEnd: UInt64 = 0
  package var putOff: Bool = false
  package var lostOwner: Bool = false

  package init() {}

  package static let descriptorName = "log.v1.GroupSlot"
  package static let fields = [
    FieldDescription(1, "slot", .uint32),
    FieldDescription(2, "epoch", .uint64),
    FieldDescription(3, "position", .uint64),
    FieldDescription(4, "attempts", .uint32),
    FieldDescription(5, "release", .bool),
    FieldDescription(6, "paused", .bool),
    FieldDescription(7, "isolated", .bool),
    FieldDescription(8, "redrive_end", .uint64),
    FieldDescription(9, "put_off", .bool),
    FieldDescription(10, "lost_owner", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): slot = try reader.uint32()
      case .varint(2): epoch = try reader.varint()
      case .varint(3): position = try reader.varint()
      case .varint(4): attempts = try reader.uint32()
      case .varint(5): release = try reader.bool()
      case .varint(6): paused = try reader.bool()
      case .varint(7): isolated = try reader.bool()
      case .varint(8): redriveEnd = try reader.varint()
      case .varint(9): putOff = try reader.bool()
      case .varint(10): lostOwner = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, slot)
    writer.varint(2, epoch)
    writer.varint(3, position)
    writer.varint(4, attempts)
    writer.bool(5, release)
    writer.bool(6, paused)
    writer.bool(7, isolated)
    writer.varint(8, redriveEnd)
    writer.bool(9, putOff)
    writer.bool(10, lostOwner)
  }
}

/// Renews a member's session, and waits for a newer assignment.
package struct HeartbeatGroupRequest: TableDrivenMessage {
  package var group = ""
  package var memberID: UInt64 = 0
  package var generation: UInt64 = 0
  package var waitMs: UInt32 = 0
  package var busyMs: UInt32 = 0
  package var takesRedrives: Bool = false
  package var leaving: Bool = false
  package var sessionMs: UInt32 = 0
  package var heldSlots: [UInt32] = []

  package init() {}

  package static let descriptorName = "log.v1.HeartbeatGroupRequest"
  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .uint64(2, "member_id", \.memberID),
    .uint64(3, "generation", \.generation),
    .uint32(4, "wait_ms", \.waitMs),
    .uint32(5, "busy_ms", \.busyMs),
    .bool(6, "takes_redrives", \.takesRedrives),
    .bool(7, "leaving", \.leaving),
    .uint32(8, "session_ms", \.sessionMs),
    .packed(9, "held_slots", \.heldSlots),
  ]
}

package struct LeaveGroupRequest: TableDrivenMessage {
  package var group = ""
  package var memberID: UInt64 = 0

  package init() {}

  package static let descriptorName = "log.v1.LeaveGroupRequest"
  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .uint64(2, "member_id", \.memberID),
  ]
}

package struct LeaveGroupResponse: TableDrivenMessage {
  package init() {}

  package static let descriptorName = "log.v1.LeaveGroupResponse"
  package static let table: [TableField<Self>] = []
}
