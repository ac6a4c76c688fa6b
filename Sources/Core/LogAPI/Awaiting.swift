package import Protobuf

/// Asks to wait until a cursor is committed beyond the record at `offset`.
package struct AwaitCursorRequest: APIMessage {
  package var log: String = ""
  package var name: String = ""
  package var offset: UInt64 = 0
  package var waitMs: UInt32 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log), .string(2, "name", \.name), .uint64(3, "offset", \.offset),
    .uint32(4, "wait_ms", \.waitMs),
  ]
}

/// Asks to wait until a group has passed its records of `log`, up to and including the one at `offset`.
package struct AwaitGroupRequest: APIMessage {
  package var group: String = ""
  /// Empty for the group's only log.
  package var log: String = ""
  package var offset: UInt64 = 0
  package var waitMs: UInt32 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group), .string(2, "log", \.log), .uint64(3, "offset", \.offset),
    .uint32(4, "wait_ms", \.waitMs),
  ]
}

/// The answer to both.
package struct AwaitResponse: APIMessage {
  /// False if the wait has ended first.
  package var passed: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [.bool(1, "passed", \.passed)]
}
