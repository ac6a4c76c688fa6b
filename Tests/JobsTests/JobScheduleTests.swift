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
    var gone: Set<UInt64> = []
    for offset: UInt64 in 0..<2_000 {
      time += random(3)
      let kind = random(3)
      let job = WaitingJob(
        RecordPlace(offset: offset, bytes: 1),
        id: kind == 1 ? JobID(low: 1, high: offset) : .missing,
        due: kind == 2 ? time + 1 + random(200) : time, isImmediate: kind != 2)
      if kind == 0 { schedule.addPlain([job]) } else { schedule.add(job) }
      model.append(job)
      if case let place = Int(random(UInt64(model.count))), random(4) == 0,
        !model[place].isImmediate
      {
        let cancelled = model.remove(at: place)
        gone.insert(cancelled.place.offset)
        schedule.withdraw(cancelled.place.offset, due: cancelled.due)
      }
      #expect(schedule.delayedCount(at: time) == model.count { $0.due > time })
      for _ in 0..<random(3) {
        while let first = schedule.first(at: time), gone.contains(first.place.offset) {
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

  @Test func `a large backlog comes by second and then by offset, and none of it early`() {
    let second: UInt64 = 1 << 30
    var jobs = (0..<3_000 as Range<UInt64>).map {
      let due = second + $0 * 2_654_435_761 % (3 * second)
      return WaitingJob(
        RecordPlace(offset: $0, bytes: 1), id: .missing, due: due, isImmediate: false)
    }
    var schedule = JobSchedule()
    for job in jobs { schedule.add(job) }
    let hasMore = schedule.sortBacklog(at: 3 * second - 1, step: 1_000)
    #expect(hasMore)
    while schedule.sortBacklog(at: 3 * second - 1, step: 100) {}
    for job in jobs.prefix(751) { schedule.withdraw(job.place.offset, due: job.due) }
    jobs.removeFirst(751)
    for time in [0, second * 3 / 2, second * 7 / 2] {
      #expect(schedule.delayedCount(at: time) == jobs.count { $0.due > time })
    }
    #expect(schedule.first(at: second - 1) == nil)
    #expect(schedule.nextDue(after: second - 1).map { $0 / second } == 1)
    var taken: [WaitingJob] = []
    while let job = schedule.first(at: 3 * second - 1) {
      schedule.removeFirst(job)
      taken.append(job)
    }
    let expected = jobs.filter { $0.due / second == 1 } + jobs.filter { $0.due / second == 2 }
    #expect(taken == expected)
  }

  @Test func `a job without a delay is due even if the clock has gone back`() {
    var schedule = JobSchedule()
    let job = WaitingJob(RecordPlace(offset: 0, bytes: 1), id: .missing, due: 50, isImmediate: true)
    schedule.addPlain([job])
    schedule.add(
      WaitingJob(RecordPlace(offset: 1, bytes: 1), id: .missing, due: 20, isImmediate: false))
    #expect(schedule.first(at: 10) == job)
    #expect(schedule.nextDue(after: 10) == 20)
  }
}
