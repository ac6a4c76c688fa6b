import ClusterProtocol
import CommitLog
import JSON
import Jobs
import LogState
import Mutants
import Protobuf
import Raft
import Replication

/// The requests about schedules, and the jobs that schedules add. One entry has a job and its schedule's next time.
extension QueueEdit {
  private enum LastJob {
    /// It has ended or is dead, or there is none.
    case inactive
    /// It waits for a worker or a retry, or it runs.
    case active(offset: UInt64)
    /// Its note is not scanned yet.
    case unknown
  }

  private static let second: UInt64 = 1_000_000_000
  /// About the size of a schedule in an entry, without its definition.
  private static let scheduleBytes: UInt64 = 192

  /// Must come before the workers' requests: the offsets of the jobs are known only in an entry without their outputs.
  mutating func serveSchedules(
    among arrivals: [(id: UInt64, action: QueueRequest.Action)], _ mark: QueueMark,
    _ write: inout QueueWrite
  ) {
    if queue.timetable.inheritedNotes == nil { queue.timetable.inheritedNotes = mark.notes }
    for case (let id, .schedule(let command)) in arrivals {
      do throws(CommandRefusal) { write.answer(id, .schedules(try run(command, &write))) } catch {
        write.refuse(id, error)
      }
      flushIfLarge(to: &write.builder)
    }
    if !queue.timetable.outdated.isEmpty { replaceOutdatedJobs(&write) }
    if queue.timetable.isAwake { useDueTimes(&write) }
  }

  // MARK: Requests

  private mutating func run(_ command: ScheduleCommand, _ write: inout QueueWrite)
    throws(CommandRefusal) -> [ScheduleStatus]
  {
    switch command {
    case .list(let name, let limit):
      return queue.timetable.schedules.values(from: name, limit: limit).map { status(of: $0) }
    case .preview(let name, let definition, let times, let omitted, let after):
      var new: QueueSchedule = try replacement(of: name, by: definition, omitted, &write)
      let differs: Bool = new != queue.timetable.schedules[name]
      if let after {
        queue.timetable.move(&new, to: after, at: now)
        new.used = []
      }
      return [status(of: new, times: times, hasChanged: differs)]
    case .set(let name, let definition, let times, let omitted):
      let old: QueueSchedule? = queue.timetable.schedules[name]
      let new: QueueSchedule = try replacement(of: name, by: definition, omitted, &write)
      if new != old { try replace(old, with: new, &write) }
      return [status(of: new, times: times, hasChanged: new != old)]
    case .delete(let name):
      let old: QueueSchedule = try schedule(named: name)
      var deletion: QueueSchedule = .init()
      deletion.name = name
      deletion.deletes = true
      try replace(old, with: deletion, &write)
      if queue.timetable.missingZone != nil { queue.timetable.isAwake = true }
      return [status(of: old, times: 0, hasChanged: true)]
    case .run(let name):
      var schedule: QueueSchedule = try schedule(named: name)
      var jobs: [Record] = []
      switch lastJob(of: schedule) {
      case .unknown: throw .queue(.notReady)
      case .active: break
      case .inactive:
        try addJob(of: &schedule, at: time / Self.second, to: &jobs, &write)
        storeProgress(of: schedule)
      }
      append(jobs, &write)
      return [status(of: schedule, hasChanged: !jobs.isEmpty)]
    }
  }

  private func schedule(named name: String) throws(CommandRefusal) -> QueueSchedule {
    guard let schedule = queue.timetable.schedules[name] else { throw .schedule(.notFound(name)) }
    return schedule
  }

  /// What `set` stores. With the same times as before, a time that is due stays due.
  private func replacement(
    of name: String, by definition: ScheduleDefinition, _ omitted: [ScheduleCommand.Part],
    _ write: inout QueueWrite
  ) throws(CommandRefusal) -> QueueSchedule {
    let old: QueueSchedule? = queue.timetable.schedules[name]
    let before: ScheduleDefinition = old?.definition ?? .init()
    let lost: [ScheduleCommand.Part] = omitted.filter(before.has)
    guard lost.isEmpty else { throw .schedule(.wouldLose(name, lost)) }
    var new: QueueSchedule = old ?? QueueSchedule()
    new.name = name
    new.definition = definition
    new.definition?.creator = old?.creator ?? definition.creator
    let hasSameTimes: Bool =
      before.cron == definition.cron && before.zone == definition.zone
      && before.everySeconds == definition.everySeconds
    if !hasSameTimes || Mutant.setRestartsSchedule.isOn {
      queue.timetable.move(&new, to: clock.latest / Self.second, at: now)
      new.setAt = [new.since, write.builder.logTime / Self.second]
    }
    if new.lastJob > 0, before.value != definition.value || before.headers != definition.headers {
      new.isLastOutdated = true
    }
    guard new != old else { return new }
    do { try validate(new, replacing: old, &write) } catch { throw .schedule(error) }
    return new
  }

  private func validate(
    _ new: QueueSchedule, replacing old: QueueSchedule?, _ write: inout QueueWrite
  )
    throws(ScheduleRefusal)
  {
    guard try !queue.timetable.times(of: new, count: 1, at: now).isEmpty else {
      throw .invalid(
        field: "cron", "\((new.definition?.cron ?? "").debugDescription) matches no date")
    }
    let limits: QueueLimits = write.limits
    let growth: Int = new.weight - (old?.weight ?? 0)
    let share: Int = write.builder.schedulesPerSubject
    if growth > 0, share > 0, !new.creator.isEmpty,
      write.scheduleCreators[new.creator] + growth > share
    {
      throw .subjectLimit(new.creator, limit: share)
    }
    guard old != nil || write.totals.schedules < limits.schedules,
      write.totals.scheduleBytes + new.bytes - (old?.bytes ?? 0) <= limits.scheduleBytes
    else { throw .tooMany(limit: limits.schedules, bytes: limits.scheduleBytes) }
  }

  private mutating func replace(
    _ old: QueueSchedule?, with new: QueueSchedule, _ write: inout QueueWrite
  ) throws(CommandRefusal) {
    let growth: Int = new.bytes - (old?.bytes ?? 0)
    let added: UInt64 = UInt64(max(0, growth)) + (old == nil ? Self.scheduleBytes : 0)
    let use: SpaceRequest.Use = new.deletes ? .free : added > 0 ? .add : .advance
    guard
      write.admit(SpaceRequest(use, bytes: Self.scheduleBytes + UInt64(new.bytes), state: added))
    else { throw .diskFull }
    write.totals.scheduleBytes += growth
    write.totals.schedules += old == nil ? 1 : new.deletes ? -1 : 0
    write.scheduleCreators.add(new.weight - (old?.weight ?? 0), to: (old ?? new).creator)
    queue.timetable.store(new, at: now)
    store(new)
  }

  private func status(
    of schedule: QueueSchedule, times: Int = ScheduleCommand.defaultTimes, hasChanged: Bool = false
  ) -> ScheduleStatus {
    var shown: QueueSchedule = schedule
    // While the clocks set no bound, the present is the best guess.
    if shown.since == JobClock.unbounded / Self.second {
      queue.timetable.move(&shown, to: time / Self.second, at: now)
    }
    let isActive: Bool = if case .inactive = lastJob(of: schedule) { false } else { true }
    return ScheduleStatus(
      schedule: schedule,
      next: (try? queue.timetable.times(of: shown, count: times, at: now)) ?? [],
      isActive: isActive, hasChanged: hasChanged)
  }

  // MARK: Jobs

  /// A job that was added before its schedule was corrected gets no further attempt: one with the new value and headers
  /// takes its place, for the same time. This comes before the grants of each write, and lets a running attempt finish.
  private mutating func replaceOutdatedJobs(_ write: inout QueueWrite) {
    var jobs: [Record] = []
    var retrying: [(schedule: QueueSchedule, retry: JobRetry)] = []
    for name in queue.timetable.outdated {
      guard let schedule = queue.timetable.schedules[name], !isGone(schedule.lastJob - 1) else {
        queue.timetable.outdated.remove(name)
        continue
      }
      if let retry = queue.index.retries[schedule.lastJob - 1] {
        retrying.append((schedule, retry))
      }
    }
    for (old, retry) in retrying.sorted(by: { $0.schedule.name < $1.schedule.name }) {
      var schedule: QueueSchedule = old
      let due: UInt64 = old.lastTime > 0 ? old.lastTime : time / Self.second
      guard (try? addJob(of: &schedule, at: due, to: &jobs, &write)) != nil else { continue }
      queue.index.remove(retry)
      remove(retry.job)
      schedule.added = old.added
      storeProgress(of: schedule)
      if isLarge { append(exchange(&jobs, with: []), &write) }
    }
    append(jobs, &write)
  }

  /// A time that finds no room stays due, and so stands for all that pass meanwhile.
  private mutating func useDueTimes(_ write: inout QueueWrite) {
    var jobs: [Record] = []
    for (schedule, next) in queue.timetable.takeDue(by: clock, at: now) {
      if isLarge { queue.timetable.isAwake = true }
      if isLarge || !use(next, of: schedule, addingTo: &jobs, &write) {
        queue.timetable.postpone(schedule, at: now)
      }
    }
    append(jobs, &write)
  }

  /// Returns false if the time must wait.
  private mutating func use(
    _ next: UInt64, of old: QueueSchedule, addingTo jobs: inout [Record], _ write: inout QueueWrite
  ) -> Bool {
    guard write.admit(SpaceRequest(.advance, bytes: Self.scheduleBytes)) else { return false }
    var schedule: QueueSchedule = old
    let present: UInt64 = clock.earliest / Self.second
    if ScheduleTimer(next: next, since: old.since).isFalse(by: clock) {
      queue.timetable.move(&schedule, to: clock.latest / Self.second, at: now)
    } else if let start = old.setAt.filter({ max(next, old.since) < $0 && $0 <= present }).max() {
      // The time is from a slow clock, which has since jumped to where the schedule began.
      queue.timetable.move(&schedule, to: start, at: now)
    } else {
      switch lastJob(of: old) {
      case .unknown: return false
      case .active(let offset):
        if makeDue(offset) { write.take(Self.noteBytes) }
        schedule.skipped += 1
      case .inactive:
        guard (try? addJob(of: &schedule, at: next, to: &jobs, &write)) != nil else { return false }
      }
      schedule.used = Timetable.adding(next, toUsedOf: old)
      let since: UInt64 = Mutant.schedulesCatchUp.isOn ? next : max(next, present)
      queue.timetable.move(&schedule, to: since, at: now)
    }
    storeProgress(of: schedule)
    return true
  }

  private func lastJob(of schedule: QueueSchedule) -> LastJob {
    guard schedule.lastJob > 0, case let offset = schedule.lastJob - 1, !isGone(offset),
      !Mutant.scheduledJobsPileUp.isOn
    else { return .inactive }
    let inherited: QueueMark = .init(jobs: 0, notes: queue.timetable.inheritedNotes ?? .max)
    guard queue.index.hasJudged(inherited), !queue.index.awaitingNotes.contains(offset) else {
      return .unknown
    }
    return queue.index.dead[offset] == nil || Mutant.deadJobEndsSchedule.isOn
      ? .active(offset: offset) : .inactive
  }

  /// - Parameter jobs: those of this entry so far.
  private mutating func addJob(
    of schedule: inout QueueSchedule, at due: UInt64, to jobs: inout [Record],
    _ write: inout QueueWrite
  ) throws(CommandRefusal) {
    if let failure = write.builder.refusal(ofJobs: UInt64(jobs.count) + 1, in: log.name),
      !mayExceed(failure, write)
    {
      throw .schedule(.job(failure))
    }
    let size: UInt64 = Self.scheduleBytes + UInt64(schedule.bytes)
    guard write.admit(SpaceRequest(.add, bytes: size)),
      let end = write.builder.find(log.name)?.end
    else { throw .diskFull }
    let definition: ScheduleDefinition = schedule.definition ?? .init()
    let headers: [(String, String)] =
      definition.headers.pairs.map { ($0.key, $0.value) } + [
        (ScheduleCommand.nameHeader, schedule.name),
        (ScheduleCommand.timeHeader, CalendarTime.format(due * Self.second).prefix(19) + "Z"),
      ]
    jobs.append(
      Record(
        value: definition.value, headers: headers.map { .init(name: $0, value: Array($1.utf8)) },
        timestamp: time))
    count(bytes: Int(size))
    schedule.lastJob = end + UInt64(jobs.count)
    schedule.lastTime = due
    schedule.isLastOutdated = false
    schedule.added += 1
  }

  /// Producers would take each free place first, so a schedule's one active job needs none. Its dead jobs pile up,
  /// though, so it stops when dead jobs alone fill the queue, and where workers stop in the cluster.
  private func mayExceed(_ failure: LogFailure, _ write: QueueWrite) -> Bool {
    switch failure {
    case .log(.queue(_, .full)), .log(.queue(_, .clusterFull)):
      UInt64(queue.index.dead.count) < queue.settings.maxJobs
        && write.host.latest.logs.jobs < QueueSettings.maxJobsInCluster / 2 * 3
    default: false
    }
  }

  private mutating func storeProgress(of schedule: QueueSchedule) {
    queue.timetable.store(schedule, at: now)
    var progress: QueueSchedule = schedule
    progress.definition = nil
    store(progress)
  }

  /// Ends the entry, so that the builder knows the jobs' offsets.
  private mutating func append(_ jobs: [Record], _ write: inout QueueWrite) {
    guard !jobs.isEmpty else { return }
    let outputs: GroupOutputs = .init()
    outputs.add(jobs, log: log.name)
    add(outputs.requests, from: outputs)
    flush(to: &write.builder)
  }
}

extension ScheduleDefinition {
  fileprivate func has(_ part: ScheduleCommand.Part) -> Bool {
    switch part {
    case .zone: !zone.isEmpty
    case .value: !value.isEmpty
    case .headers: !headers.pairs.isEmpty
    }
  }
}

extension CommandRefusal {
  fileprivate static func schedule(_ refusal: ScheduleRefusal) -> Self {
    .queue(.schedule(refusal))
  }
}
