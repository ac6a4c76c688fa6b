package import Protobuf

/// Adds a member to a group, which is created if it does not exist.
package struct JoinGroupRequest: APIMessage {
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
package struct GroupAssignment: APIMessage {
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
package struct GroupSlot: APIMessage {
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

  package static let table: [TableField<Self>] = [
    .uint32(1, "slot", \.slot),
    .uint64(2, "epoch", \.epoch),
    .uint64(3, "position", \.position),
    .uint32(4, "attempts", \.attempts),
    .bool(5, "release", \.release),
    .bool(6, "paused", \.paused),
    .bool(7, "isolated", \.isolated),
    .uint64(8, "redrive_end", \.redriveEnd),
    .bool(9, "put_off", \.putOff),
    .bool(10, "lost_owner", \.lostOwner),
  ]
}

/// Renews a member's session, and waits for a newer assignment.
package struct HeartbeatGroupRequest: APIMessage {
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

package struct LeaveGroupRequest: APIMessage {
  package var group = ""
  package var memberID: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .uint64(2, "member_id", \.memberID),
  ]
}

package struct LeaveGroupResponse: APIMessage {
  package init() {}

  package static let table: [TableField<Self>] = []
}
