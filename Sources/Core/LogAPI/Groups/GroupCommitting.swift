package import Protobuf

/// Stores progress and appends records: all or nothing.
package struct CommitGroupRequest: APIMessage {
  package var group = ""
  package var memberID: UInt64 = 0
  package var progress: [GroupProgress] = []
  package var appends: [ProduceRequest] = []

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .uint64(2, "member_id", \.memberID),
    .messages(3, "progress", \.progress),
    .messages(4, "appends", \.appends),
  ]
}

/// What a commit does to one slot.
package struct GroupProgress: APIMessage {
  package var slot: UInt32 = 0
  package var epoch: UInt64 = 0
  package var fromPosition: UInt64 = 0
  package var toPosition: UInt64 = 0
  package var release = false
  package var error = ""
  package var attempt = false
  package var retryAfterMs: UInt32 = 0
  package var neverRetry: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint32(1, "slot", \.slot),
    .uint64(2, "epoch", \.epoch),
    .uint64(3, "from_position", \.fromPosition),
    .uint64(4, "to_position", \.toPosition),
    .bool(5, "release", \.release),
    .string(6, "error", \.error),
    .bool(7, "attempt", \.attempt),
    .uint32(8, "retry_after_ms", \.retryAfterMs),
    .bool(9, "never_retry", \.neverRetry),
  ]
}
