package import Protobuf

/// Changes the settings of a group, pauses it or resumes it.
package struct UpdateGroupRequest: APIMessage {
  package var group: String = ""
  package var config: GroupConfig?
  package var clearMaxAttempts: Bool = false
  package var clearDeadLetterLog: Bool = false
  package var pause: Bool = false
  package var resume: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .message(2, "config", \.config),
    .bool(3, "clear_max_attempts", \.clearMaxAttempts),
    .bool(4, "clear_dead_letter_log", \.clearDeadLetterLog),
    .bool(5, "pause", \.pause),
    .bool(6, "resume", \.resume),
  ]
}

/// Gives dead letters back to their group, or discards them.
package struct RedriveGroupRequest: APIMessage {
  package var group: String = ""
  package var all: Bool = false
  package var offsets: [UInt64] = []
  package var discard: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .bool(2, "all", \.all),
    .packed(3, "offsets", \.offsets),
    .bool(4, "discard", \.discard),
  ]
}

package struct RedriveGroupResponse: APIMessage {
  package var count: UInt64 = 0
  package var group: GroupInfo?

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "count", \.count),
    .message(2, "group", \.group),
  ]
}
