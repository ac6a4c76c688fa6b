import Jobs
import Testing

@Suite struct JobScheduleTests {
  @Test(arguments: 1...4 as ClosedRange<UInt64>)
  func `the job that has been due longest comes next, and none comes early`(_ seed: UInt64) throws {
    var state = seed
    func random(_ end: UInt64) -> UInt64 {
      state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return (state >> 33) % end
    }
    var (schedule, model, time) = (JobSchedule(), [WaitingJob](), UInt64(0))
    for offset: UInt64 in 0..<2_000 {
      time += random(3)
      let kind = random(3)
      let job = WaitingJob(
        RecordPlace(offset: offset, bytes: 1),
        id: kind == 1 ? JobID(low: 1, high: offset) : .missing,
        due: kind == 2 ? time + 1 + random(200) : time,
        kind: kind != 2 ? .immediate : offset % 2 == 0 ? .delayed : .retry)
      if kind == 0 { schedule.addPlain([job]) } else { schedule.add(job) }
      model.append(job)
      if case let place = Int(random(UInt64(model.count))), random(4) == 0,
        model[place].kind != .immediate
      {
        var moved = model.remove(at: place)
        schedule.withdraw(moved)
        // Some get a new time, which may be the old one.
        if random(2) == 0 {
          moved.kind = .retry
          moved.due = random(3) == 0 ? moved.due : time + random(100)
          schedule.add(moved)
          model.append(moved)
        }
      }
      _ = schedule.sweep(step: 3)
      let delayed = model.filter { $0.due > time }
      #expect(schedule.delayedCount(at: time) == delayed.count)
      let soonest = delayed.sorted { ($0.due, $0.place.offset) < ($1.due, $1.place.offset) }
      #expect(schedule.upcoming(at: time, limit: 5) == Array(soonest.prefix(5)))
      for _ in 0..<random(3) {
        while let first = schedule.first(at: time), schedule.isWithdrawn(first) {
          schedule.removeFirst(first)
        }
        let due = model.filter { $0.due <= time }
        let next = due.min { ($0.due, $0.place.offset) < ($1.due, $1.place.offset) }
        try #require(schedule.first(at: time) == next)
        if let next { schedule.removeFirst(next) }
        model.removeAll { $0 == next }
      }
    }
  }

  /// Jobs in the periods 1 to 3 of the backlog, all of which are in it.
  private func backlog(period: UInt64) -> (JobSchedule, [WaitingJob]) {
    let jobs = (0..<3_000 as Range<UInt64>).map {
      let due = period + $0 * 11_400_714_819 % (3 * period)
      return WaitingJob(
        RecordPlace(offset: $0, bytes: 1), id: .missing, due: due, kind: .delayed)
    }
    var schedule = JobSchedule()
    for job in jobs { schedule.add(job) }
    while schedule.sortBacklog(at: 4 * period, step: 100) {}
    return (schedule, jobs)
  }

  private func drain(_ schedule: inout JobSchedule, at time: UInt64) -> [WaitingJob] {
    var taken: [WaitingJob] = []
    while true {
      _ = schedule.sortBacklog(at: time, step: 100)
      if let job = schedule.first(at: time) {
        if schedule.removeFirst(job) { taken.append(job) }
      } else if schedule.nextDue(after: time) != time + 1 {
        return taken
      }
    }
  }

  @Test func `a large backlog comes by period and then by offset, without its withdrawn jobs`() {
    let period: UInt64 = 1 << 33
    var (schedule, jobs) = backlog(period: period)
    for job in jobs.prefix(751) { schedule.withdraw(job) }
    jobs.removeFirst(751)
    jobs.sort { ($0.due / period, $0.place.offset) < ($1.due / period, $1.place.offset) }
    let taken = drain(&schedule, at: 4 * period)
    #expect(taken == jobs)
  }

  @Test func `after the clock has gone back, a backlog yields exactly its due jobs`() {
    let (period, time): (UInt64, UInt64) = (1 << 33, 5 << 32)
    var (schedule, jobs) = backlog(period: period)
    #expect(schedule.delayedCount(at: time) == jobs.count { $0.due > time })
    let taken = drain(&schedule, at: time).sorted { $0.place.offset < $1.place.offset }
    #expect(taken == jobs.filter { $0.due <= time })
    jobs.removeAll { $0.due <= time }
    #expect(schedule.nextDue(after: time) == jobs.map(\.due).min())
  }

  @Test func `a due retry can be taken before the jobs that are ahead of it`() {
    var schedule = JobSchedule()
    let jobs = zip(UInt64(0)..., [WaitingJob.Kind.delayed, .retry]).map {
      WaitingJob(RecordPlace(offset: $0, bytes: 1), id: .missing, due: 10 + $0, kind: $1)
    }
    for job in jobs { schedule.add(job) }
    #expect(schedule.first(at: 11) == jobs[0])
    #expect(schedule.first(at: 10, onlyRetries: true) == nil)
    #expect(schedule.first(at: 11, onlyRetries: true) == jobs[1])
    schedule.add(WaitingJob(RecordPlace(offset: 9, bytes: 1), id: .missing, due: 1, kind: .delayed))
    #expect(schedule.first(at: 11, before: 9) == jobs[1])
  }

  @Test func `jobs that are set aside let later ones pass, and come back in their order`() {
    var schedule = JobSchedule()
    schedule.addPlain(
      (0..<4 as Range<UInt64>).map {
        WaitingJob(RecordPlace(offset: $0, bytes: 1), id: .missing, due: $0, kind: .immediate)
      })
    let moves = [2, 2].map { schedule.setAside(before: 3, at: 9, step: $0) }
    #expect(moves == [true, false] && schedule.firstPlainOffset == 3)
    _ = schedule.setAside(before: 0, at: 9, step: 9)
    #expect(drain(&schedule, at: 9).map(\.place.offset) == [0, 1, 2, 3])
  }

  @Test func `a moved job is withdrawn at its own due time, and not at that of its record`() {
    let (due, stored, later) = (UInt64(10), UInt64(1_000), UInt64(2_000))
    let place = RecordPlace(offset: 0, bytes: 1)
    var moved = WaitingJob(place, id: .missing, due: due, kind: .delayed)
    moved.isMoved = true
    var schedule = JobSchedule()
    schedule.add(moved)
    schedule.add(
      WaitingJob(RecordPlace(offset: 1, bytes: 1), id: .missing, due: later, kind: .delayed))
    schedule.withdraw(WaitingJob(place, id: .missing, due: stored, kind: .delayed))
    #expect([due - 1, due, stored, later].map(schedule.delayedCount) == [1, 1, 1, 0])
  }

  @Test func `a withdrawn job does not come back from being set aside`() {
    var schedule = JobSchedule()
    let jobs = (0..<3 as Range<UInt64>).map {
      WaitingJob(RecordPlace(offset: $0, bytes: 1), id: .missing, due: $0, kind: .retry)
    }
    for job in jobs { schedule.add(job) }
    schedule.withdraw(jobs[0])
    _ = schedule.setAside(before: 3, at: 9, step: 9)
    schedule.withdraw(jobs[1])
    while schedule.sweep(step: 1) {}
    _ = schedule.setAside(before: 0, at: 9, step: 9)
    #expect(drain(&schedule, at: 9) == [jobs[2]])
  }

  @Test func `a job without a delay is due even if the clock has gone back`() {
    var schedule = JobSchedule()
    let job = WaitingJob(RecordPlace(offset: 0, bytes: 1), id: .missing, due: 50, kind: .immediate)
    schedule.addPlain([job])
    schedule.add(
      WaitingJob(RecordPlace(offset: 1, bytes: 1), id: .missing, due: 20, kind: .delayed))
    #expect(schedule.first(at: 10) == job)
    #expect(schedule.nextDue(after: 10) == 20)
  }
}
