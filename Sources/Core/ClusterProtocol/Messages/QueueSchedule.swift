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
  /// When its times were set, by the cluster's clock and by the log's. Either may have been ahead.
  package var setAt: [UInt64] = []
  /// `since` on the clocks of its zone, by the tzdata of that moment; 0 if it is unknown.
  package var localSince: UInt64 = 0
  /// The time that its last job stands for; 0 if it is unknown.
  package var lastTime: UInt64 = 0
  /// Whether the value or the headers have changed since the last job was added.
  package var isLastOutdated: Bool = false

  package init() {}

  /// What it counts against the limit of all schedules.
  package var bytes: Int { definition.map { name.utf8.count + $0.bytes } ?? 0 }

  /// The subject that it counts for.
  package var creator: String { definition?.creator ?? "" }

  /// How many schedules it counts as for its creator. So a subject's share of all schedules is also its share of their bytes.
  package var weight: Int { (bytes + Self.bytesPerWeight - 1) / Self.bytesPerWeight }
  package static let bytesPerWeight: Int = 1_600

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
    .packed(9, "set_at", \.setAt),
    .uint64(10, "local_since", \.localSince),
    .uint64(11, "last_time", \.lastTime),
    .bool(12, "is_last_outdated", \.isLastOutdated),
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
  /// The subject that has first set the schedule.
  package var creator: String = ""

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
    .string(7, "creator", \.creator),
  ]
}
