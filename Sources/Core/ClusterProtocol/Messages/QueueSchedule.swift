package import Protobuf

/// A schedule of a queue, or a change of one. Its times are in seconds since 1970.
package struct QueueSchedule: TableDrivenMessage, Equatable {
  package var name: String = ""
  /// A change without one keeps it.
  package var definition: ScheduleDefinition?
  package var deletes: Bool = false
  /// Its first time after this one is the next.
  package var since: UInt64 = 0
  /// The first and last time of a few ascending ranges. Their times add no job again, wherever the clock goes.
  package var used: [UInt64] = []
  /// The offset of its last job + 1, or 0.
  package var lastJob: UInt64 = 0
  package var added: UInt64 = 0
  package var skipped: UInt64 = 0

  package init() {}

  /// What it counts against the limit of all schedules.
  package var bytes: Int { definition.map { name.utf8.count + $0.bytes } ?? 0 }

  package static let descriptorName: String = "raft.v1.QueueSchedule"
  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .message(2, "definition", \.definition),
    .bool(3, "deletes", \.deletes),
    .uint64(4, "since", \.since),
    .packed(5, "used", \.used),
    .uint64(6, "last_job", \.lastJob),
    .uint64(7, "added", \.added),
    .uint64(8, "skipped", \.skipped),
  ]
}

/// When a schedule adds which job. It has either `cron` or `everySeconds`.
package struct ScheduleDefinition: TableDrivenMessage, Equatable {
  package var cron: String = ""
  /// Empty for UTC.
  package var zone: String = ""
  package var everySeconds: UInt32 = 0
  package var value: [UInt8] = []
  package var headers: StringMap = .init()

  package init() {}

  package var bytes: Int {
    headers.pairs.reduce(cron.utf8.count + zone.utf8.count + value.count) {
      $0 + $1.key.utf8.count + $1.value.utf8.count
    }
  }

  package static let descriptorName: String = "raft.v1.ScheduleDefinition"
  package static let table: [TableField<Self>] = [
    .string(2, "cron", \.cron),
    .string(3, "zone", \.zone),
    .uint32(4, "every_seconds", \.everySeconds),
    .bytes(5, "value", \.value),
    .map(6, "headers", of: "raft.v1.ScheduleDefinition.HeadersEntry", \.headers),
  ]
}
