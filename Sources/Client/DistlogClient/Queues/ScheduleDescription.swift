internal import LogAPI
internal import Protobuf

/// When a schedule adds its jobs.
public enum ScheduleTiming: Sendable, Equatable {
  /// Five cron fields, as in `0 3 * * mon-fri`, or `@daily` and the like. The zone has a name such as `Europe/Berlin`.
  /// Without one it is UTC, but cannot replace a schedule's other zone.
  case cron(String, zone: String = "")
  /// At each multiple of these whole seconds, counted from 1970.
  case every(Duration)

  /// Whether both have the same fields and zone, or the same interval.
  public static func == (left: Self, right: Self) -> Bool {
    switch (left, right) {
    case (.cron(let fields, let zone), .cron(let others, let other)):
      fields == others && (zone.isEmpty ? "UTC" : zone) == (other.isEmpty ? "UTC" : other)
    case (.every(let interval), .every(let other)): interval == other
    default: false
    }
  }
}

/// A schedule, which adds a job to its queue at each of its times.
public struct ScheduleDescription: Sendable, Equatable {
  /// Its name within the queue.
  public var name: String
  /// When it adds jobs.
  public var timing: ScheduleTiming
  /// The value of its jobs; empty if this client may not read jobs.
  public var value: [UInt8]
  /// The headers of its jobs; empty if this client may not read jobs.
  public var headers: [String: String]
  /// Its next times, in nanoseconds since 1970. Empty if it was deleted, or if the leader lacks its zone.
  public var nextTimes: [UInt64]
  /// Number of jobs that it has added.
  public var added: UInt64
  /// Number of times at which its last job was still waiting or running.
  public var skipped: UInt64
  /// The offset of its last job.
  public var lastOffset: UInt64?
  /// Whether that job is waiting or running, so that the schedule would add no other now.
  public var isLastActive: Bool
  /// Whether the call has changed the schedule; after `runSchedule`, whether it has added a job.
  public var hasChanged: Bool

  init(_ info: ScheduleInfo) {
    let schedule: Schedule = info.schedule ?? .init()
    name = schedule.name
    timing =
      schedule.cron.isEmpty
      ? .every(.seconds(schedule.everySeconds))
      : .cron(schedule.cron, zone: schedule.zone.isEmpty ? "UTC" : schedule.zone)
    value = schedule.value
    headers = Dictionary(schedule.headers.pairs.map { ($0.key, $0.value) }) { first, _ in first }
    nextTimes = info.nextUnixSeconds.compactMap { UInt64(exactly: UInt128($0) * 1_000_000_000) }
    added = info.added
    skipped = info.skipped
    lastOffset = info.lastOffset
    isLastActive = info.lastIsActive
    hasChanged = info.changed
  }
}
