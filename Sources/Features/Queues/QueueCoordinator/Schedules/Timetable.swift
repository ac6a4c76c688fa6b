import ClusterProtocol
import Jobs
import LogState
import Mutants
import Raft

/// The schedules of one queue at the log's end, with their next times. Only the leader computes those, so the servers' tzdata may differ.
struct Timetable {
  /// A few jumps of the clock stay apart. Beyond that, a gap counts as used: one that is over, or else the shortest.
  private static let maxUsedRanges: Int = 8

  private(set) var schedules: SortedMap<String, QueueSchedule>
  /// It may be early, until the next `takeDue`.
  private(set) var timer: ScheduleTimer = .init()
  private(set) var missingZone: String?
  /// Whether the next write must call `takeDue`.
  var isAwake: Bool
  /// The end of the queue's notes when its index was new. The state of a job is known once they are scanned.
  var inheritedNotes: UInt64?
  private var nextTimes: [String: UInt64] = [:]
  /// The `ZoneCache.version` of `nextTimes`.
  private var zoneVersion: Int = 0
  /// The names of the schedules with `isLastOutdated`. Those whose last job has ended may be missing.
  var outdated: Set<String>
  private let zones: ZoneCache

  init(_ schedules: SortedMap<String, QueueSchedule>, zones: ZoneCache) {
    self.schedules = schedules
    self.zones = zones
    isAwake = !schedules.isEmpty
    outdated = Set(schedules.values.filter(\.isLastOutdated).map(\.name))
  }

  /// Follows a change that is being stored. It must have the definition.
  mutating func store(_ schedule: QueueSchedule, at now: Instant) {
    nextTimes[schedule.name] = nil
    if schedule.isLastOutdated {
      outdated.insert(schedule.name)
    } else {
      outdated.remove(schedule.name)
    }
    schedules[schedule.name] = schedule.deletes ? nil : schedule
    if !schedule.deletes { timer.add(timer(of: schedule, at: now)) }
  }

  /// Lets the schedule go on with its first time after `since`.
  func move(_ schedule: inout QueueSchedule, to since: UInt64, at now: Instant) {
    schedule.since = since
    schedule.localSince = localTime(of: schedule, at: now) ?? 0
  }

  /// The schedules that need a write, with their next times. The caller must `store` or `postpone` each.
  /// The oldest time is first, or on a full disk, a frequent schedule would take all room.
  mutating func takeDue(by clock: JobClock, at now: Instant) -> [(QueueSchedule, next: UInt64)] {
    timer = ScheduleTimer()
    missingZone = nil
    isAwake = false
    zones.refresh(at: now)
    if exchange(&zoneVersion, with: zones.version) != zones.version { nextTimes = [:] }
    var due: [(QueueSchedule, next: UInt64)] = []
    for schedule in schedules.values {
      let own: ScheduleTimer = timer(of: schedule, at: now)
      if own.isDue(by: clock), let next = nextTimes[schedule.name] {
        due.append((schedule, next))
      } else {
        timer.add(own)
      }
    }
    return due.sorted { $0.next < $1.next }
  }

  mutating func postpone(_ schedule: QueueSchedule, at now: Instant) {
    timer.add(timer(of: schedule, at: now))
  }

  /// The next times; fewer if the expression has no more.
  func times(of schedule: QueueSchedule, count: Int, at now: Instant) throws(ScheduleRefusal)
    -> [UInt64]
  {
    let next: (UInt64) -> UInt64? = try rule(of: schedule.definition ?? .init(), at: now)
    let used: [ClosedRange<UInt64>] =
      Mutant.schedulesRepeatTimes.isOn ? [] : Self.used(by: schedule)
    var times: [UInt64] = []
    var last: UInt64 = schedule.since
    // A new tzdata that puts the zone's clocks forward moves times before `since`, although they have not had their turn.
    if schedule.localSince > 0, let local = localTime(of: schedule, at: now) {
      last -= min(last, local - min(local, schedule.localSince))
    }
    while times.count < count, let time = next(last) {
      let range: ClosedRange<UInt64>? = used.first { $0.contains(time) }
      last = range?.upperBound ?? time
      if range == nil { times.append(time) }
    }
    return times
  }

  /// `QueueSchedule.used` with one more time.
  static func adding(_ time: UInt64, toUsedOf schedule: QueueSchedule) -> [UInt64] {
    var ranges: [ClosedRange<UInt64>] = used(by: schedule)
    if !ranges.contains(where: { $0.contains(time) }) { ranges.append(time...time) }
    ranges.sort { $0.lowerBound < $1.lowerBound }
    func gap(before place: Int) -> UInt64 {
      ranges[place].lowerBound - ranges[place - 1].upperBound
    }
    // If the clock has jumped over a gap, the true time is in it until the schedule has run for as long.
    func isOver(gapBefore place: Int) -> Bool {
      let since: [ClosedRange<UInt64>] = ranges[place...].filter { $0.upperBound <= time }
      return gap(before: place) <= since.reduce(0) { $0 + ($1.upperBound - $1.lowerBound) }
    }
    let places: Range<Int> = ranges.indices.dropFirst()
    if ranges.count > maxUsedRanges,
      let place = places.first(where: isOver)
        ?? places.min(by: { gap(before: $0) < gap(before: $1) })
    {
      ranges[place - 1] = ranges[place - 1].lowerBound...ranges[place].upperBound
      ranges.remove(at: place)
    }
    return ranges.flatMap { [$0.lowerBound, $0.upperBound] }
  }

  /// `since` on the clocks of the schedule's zone; nil if it has none, or if that is missing.
  private func localTime(of schedule: QueueSchedule, at now: Instant) -> UInt64? {
    guard let name = schedule.definition?.zone, !name.isEmpty else { return nil }
    return zones.rules(of: name, at: now)?.localTime(at: schedule.since)
  }

  private static func used(by schedule: QueueSchedule) -> [ClosedRange<UInt64>] {
    stride(from: 1, to: schedule.used.count, by: 2).map {
      schedule.used[$0 - 1]...schedule.used[$0]
    }
  }

  /// A schedule whose zone is missing stays due, so that the zone is looked up again.
  private mutating func timer(of schedule: QueueSchedule, at now: Instant) -> ScheduleTimer {
    if nextTimes[schedule.name] == nil {
      guard let times = try? times(of: schedule, count: 1, at: now) else {
        missingZone = schedule.definition?.zone
        return ScheduleTimer(next: 0, since: 0)
      }
      nextTimes[schedule.name] = times.first ?? .max
    }
    return ScheduleTimer(next: nextTimes[schedule.name] ?? .max, since: schedule.since)
  }

  /// Returns the function from a time to the next one.
  private func rule(of definition: ScheduleDefinition, at now: Instant) throws(ScheduleRefusal)
    -> (UInt64) -> UInt64?
  {
    let period: UInt64 = .init(definition.everySeconds)
    guard period == 0 else { return { ($0 / period + 1) * period } }
    let expression: CronExpression
    do { expression = try CronExpression(definition.cron) } catch {
      throw .invalid(field: "cron", error.message)
    }
    guard let zone = zones.rules(of: definition.zone, at: now) else {
      throw .invalid(
        field: "zone",
        "the leader's tzdata has no time zone \(definition.zone.debugDescription): give a name such as Europe/Berlin"
      )
    }
    return { expression.next(after: Int64(clamping: $0), in: zone).map(UInt64.init(clamping:)) }
  }
}
