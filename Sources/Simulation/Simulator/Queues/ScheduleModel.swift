import ClusterProtocol
import CommitLog
import JSON
import Jobs

/// One schedule as its committed entries make it. It keeps each used time, where the servers keep a few ranges.
/// Its times are in seconds since 1970.
struct ScheduleModel {
  /// What an entry shows besides the schedule.
  struct Context {
    /// By the cluster's time, or by the true one; in nanoseconds, and 0 if it is unknown.
    let time: UInt64
    /// Of the entry, in nanoseconds.
    let logTime: UInt64
    /// As in `JobBook.tolerance`.
    let earlyTolerance: UInt64
    /// The schedule's last job before and after the entry, unless it has ended.
    let before: QueueModel.Job?
    let after: QueueModel.Job?
    /// The record at the offset that the entry stores as the last job's.
    let record: Record?

    var earliest: UInt64 { (time - min(time, earlyTolerance)) / Plan.second }
    var latest: UInt64 { (time + earlyTolerance) / Plan.second }
  }

  private static let tolerance: UInt64 = JobClock.tolerance / Plan.second

  private(set) var stored: QueueSchedule = .init()
  private var used: Set<UInt64> = []
  /// Whether the value has changed since the last job was added.
  private var isLastOutdated: Bool = false
  /// The latest time before which the schedule did not exist, by any clock.
  private var latestStart: UInt64 = 0

  /// The only cron expression has every minute.
  private var period: UInt64 {
    stored.definition.map { $0.cron.isEmpty ? UInt64($0.everySeconds) : 60 } ?? 1
  }

  private var next: UInt64 {
    var time: UInt64 = stored.since - stored.since % period + period
    while used.contains(time) { time += period }
    return time
  }

  /// Whether no time is overdue, and none is far off because of a wrong clock.
  func isOnTime(at time: UInt64) -> Bool {
    stored.since <= time / Plan.second + Self.tolerance && next > time / Plan.second
  }

  mutating func apply(_ change: QueueSchedule, _ context: Context) throws {
    let counts: (added: UInt64, skipped: UInt64) = (
      change.added &- stored.added, change.skipped &- stored.skipped
    )
    let isReplaced: Bool = counts == (0, 0) && change.lastJob != stored.lastJob
    guard counts.added == 1 || change.lastJob == stored.lastJob || isReplaced && isLastOutdated
    else { throw Breach("no cause: the last job changes") }
    switch (change.definition, counts) {
    case (let definition?, (0, 0)):
      try checkSet(definition, since: change.since, context)
      if definition.value != stored.definition?.value { isLastOutdated = true }
      latestStart = max(latestStart, change.since, context.logTime / Plan.second)
    case (nil, (0, 0)) where isReplaced:
      guard change.since == stored.since else { throw Breach("no cause: the next time moves") }
      _ = try takeJob(context)
    case (nil, (1, 0)): try add(by: change, context)
    case (nil, (0, 1)):
      try checkSkip(context)
      try use(next, since: change.since, context)
    case (nil, (0, 0)) where change.since > stored.since:
      guard next < change.since, change.since <= min(latestStart, context.latest) else {
        throw Breach("no cause: times after the schedule's start are dropped")
      }
    case (nil, (0, 0)):
      guard stored.since >= context.earliest + Self.tolerance, change.since >= context.earliest
      else { throw Breach("no cause: the next time is computed again") }
    default: throw Breach("no cause: the counts change")
    }
    let definition: ScheduleDefinition? = change.definition ?? stored.definition
    stored = change
    stored.definition = definition
  }

  private func checkSet(_ new: ScheduleDefinition, since: UInt64, _ context: Context) throws {
    let old: ScheduleDefinition? = stored.definition
    guard new != old else { throw Breach("set again: the same arguments change it") }
    let hasSameTimes: Bool = new.cron == old?.cron && new.everySeconds == old?.everySeconds
    guard hasSameTimes ? since == stored.since : since >= context.earliest else {
      throw Breach("no cause: `set` moves the next time")
    }
  }

  /// Checks the new job, and returns its time in nanoseconds.
  private mutating func takeJob(_ context: Context) throws -> UInt64 {
    let headers: [String]? = context.record?.headers.map {
      String(decoding: $0.value, as: UTF8.self)
    }
    guard let headers, headers.count == 2, headers[0] == stored.name,
      let time = CalendarTime.parse(headers[1]), context.record?.value == stored.definition?.value
    else { throw Breach("not in one entry: the job is \(context.record as Any)") }
    guard context.after?.isDead != false else { throw Breach("piled up: the last job is active") }
    isLastOutdated = false
    return time
  }

  private mutating func add(by change: QueueSchedule, _ context: Context) throws {
    let time: UInt64 = try takeJob(context)
    let isRun: Bool = stored.name == ScheduleOperator.changing && change.since == stored.since
    if !isRun { try use(time / Plan.second, since: change.since, context) }
  }

  private func checkSkip(_ context: Context) throws {
    guard let job = context.before, !job.isDead else {
      throw Breach("skipped: the last job is dead, or has ended")
    }
    guard job.holder == nil, !job.isDoubted, let after = context.after, after.due > context.time
    else { return }
    throw Breach("left waiting: the last job's retry is due at \(after.due)")
  }

  private mutating func use(_ time: UInt64, since: UInt64, _ context: Context) throws {
    guard time % period == 0, time > stored.since, used.insert(time).inserted else {
      throw Breach("not once: the time \(time) is used again, or is none of its times")
    }
    guard time <= context.latest else { throw Breach("early: the time \(time) is used") }
    guard (context.earliest...context.latest).contains(since) else {
      throw Breach("missed times: the time \(time) does not stand for those until now")
    }
  }
}

extension QueueModel {
  /// The offsets of the last jobs whose times the entry may skip. That makes their retries due.
  func skippedJobs(in change: QueueChange) -> [UInt64] {
    change.schedules.filter { $0.skipped > schedules[$0.name]?.stored.skipped ?? 0 }
      .map { $0.lastJob &- 1 }
  }

  /// The offsets of the last jobs in whose place the entry adds others.
  func replacedJobs(in change: QueueChange) -> [UInt64] {
    change.schedules.compactMap { new in
      guard let old = schedules[new.name]?.stored, new.added == old.added, new.lastJob > old.lastJob
      else { return nil }
      return old.lastJob &- 1
    }
  }

  /// Checks the schedules of an entry, after its other changes.
  /// - Parameters:
  ///   - before: the jobs before the entry.
  ///   - records: those of the entry for this queue.
  mutating func applySchedules(
    _ entry: Entry, before: [UInt64: Job], records: [Record], _ book: JobBook
  ) throws {
    var unclaimed: [Record] = records.filter(ScheduleOperator.isScheduled)
    for change in entry.change.schedules {
      var schedule: ScheduleModel = schedules.removeValue(forKey: change.name) ?? ScheduleModel()
      if change.deletes { continue }
      let last: UInt64 = schedule.stored.lastJob &- 1
      let place: Int? = unclaimed.firstIndex { $0.offset + 1 == change.lastJob }
      let context: ScheduleModel.Context = .init(
        time: entry.stamp.clusterTime ?? 0, logTime: entry.stamp.logTime,
        earlyTolerance: book.tolerance.early,
        before: before[last], after: jobs[last], record: place.map { unclaimed.remove(at: $0) })
      do { try schedule.apply(change, context) } catch {
        throw Breach("\(error), as \(schedule.stored) becomes \(change) at \(entry.stamp)")
      }
      schedules[change.name] = schedule
    }
    guard unclaimed.isEmpty else { throw Breach("not in one entry: no schedule has \(unclaimed)") }
  }
}
