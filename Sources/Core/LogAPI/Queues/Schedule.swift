package import Protobuf

/// Adds a job to its queue at each of its times.
package struct Schedule: APIMessage {
  package var name: String = ""
  package var cron: String = ""
  package var zone: String = ""
  package var everySeconds: UInt32 = 0
  package var value: [UInt8] = []
  package var headers: StringMap = .init()

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .string(2, "cron", \.cron),
    .string(3, "zone", \.zone),
    .uint32(4, "every_seconds", \.everySeconds),
    .bytes(5, "value", \.value),
    .map(6, "headers", of: "log.v1.Schedule.HeadersEntry", \.headers),
  ]
}

package struct ScheduleInfo: APIMessage {
  package var schedule: Schedule?
  package var nextUnixSeconds: [UInt64] = []
  package var added: UInt64 = 0
  package var skipped: UInt64 = 0
  package var lastOffset: UInt64?
  package var lastIsActive: Bool = false
  package var changed: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .message(1, "schedule", \.schedule),
    .packed(2, "next_unix_seconds", \.nextUnixSeconds),
    .uint64(3, "added", \.added),
    .uint64(4, "skipped", \.skipped),
    .optional(5, "last_offset", \.lastOffset),
    .bool(6, "last_is_active", \.lastIsActive),
    .bool(7, "changed", \.changed),
  ]
}

package struct SetScheduleRequest: APIMessage {
  package var queue: String = ""
  package var schedule: Schedule?
  package var dryRun: Bool = false
  package var afterUnixSeconds: UInt64 = 0
  package var times: UInt32 = 0
  package var mayClearValue: Bool = false
  package var mayClearHeaders: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .message(2, "schedule", \.schedule),
    .bool(3, "dry_run", \.dryRun),
    .uint64(4, "after_unix_seconds", \.afterUnixSeconds),
    .uint32(5, "times", \.times),
    .bool(6, "may_clear_value", \.mayClearValue),
    .bool(7, "may_clear_headers", \.mayClearHeaders),
  ]
}

package struct ScheduleRequest: APIMessage {
  package var queue: String = ""
  package var name: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .string(2, "name", \.name),
  ]
}

package struct ListSchedulesRequest: APIMessage {
  package var queue: String = ""
  package var after: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "queue", \.queue),
    .string(2, "after", \.after),
  ]
}

package struct ListSchedulesResponse: APIMessage {
  package var schedules: [ScheduleInfo] = []
  package var more: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "schedules", \.schedules),
    .bool(2, "more", \.more),
  ]
}
