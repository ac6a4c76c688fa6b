import ClusterProtocol
import CommitLog
import QueueCoordinator
import Jobs
import LogState
import Raft
import Replication
import TestReplicas
import Testing

/// The queue "q" on three disks that fill, and that nobody enlarges. Transcripts show the single requests.
@Suite final class QueueSpaceTests {
  private let group: Group
  private let narrator: QueueNarrator
  private var receipt: UInt64 = 0
  private var calls: UInt64 = 0
  private var leader: Int { group.leader ?? 1 }
  private var log: NamedLog { get throws { try #require(group[leader].applied.logs["q"]) } }

  init() throws {
    group = try Group.withLogs(3).0
    group.runsRetention = true
    narrator = QueueNarrator(group)
    group.changeLog("q", .create(Self.settings { $0.retryDelayMs = 1 }, ifNotExists: false))
  }

  private static func settings(_ adjust: (inout QueueSettings) -> Void) -> LogSettings {
    var (settings, queue): (LogSettings, QueueSettings) = (LogSettings(), QueueSettings())
    adjust(&queue)
    settings.queue = queue
    return settings
  }

  private func send(_ action: QueueRequest.Action) throws -> CommandOutcome? {
    group.awaitOutcome(of: .queue(QueueRequest(try log.id, action)))
  }

  private func ask(_ action: QueueRequest.Action) throws -> QueueOutcome {
    let outcome: CommandOutcome? = try send(action)
    return try #require(outcome?.answer(as: QueueOutcome.self), "\(String(describing: outcome))")
  }

  private func add(_ count: Int, withIDs: Bool = false) {
    let jobs: [Record] = (0..<count).map {
      let id: [UInt8] = Array("job-\($0)".utf8)
      return Record(value: [1], headers: withIDs ? [.init(name: "distlog-id", value: id)] : [])
    }
    let batch: AppendBatch = AppendBatch { _, _ in }
    batch.add(jobs, log: "q", for: NotingCall())
    group.carryOut(leader, group[leader].append(batch, at: group.now))
    group.run(milliseconds: 50)
  }

  /// Works until no job comes. Returns the attempts, and whether jobs are held back for lack of space.
  private func work(_ verdict: (TakenJob) -> JobVerdict.Kind = { _ in .handled(outputs: 0..<0) })
    throws -> (attempts: [TakenJob], lacksRoom: Bool)
  {
    var (attempts, held): ([TakenJob], [TakenJob]) = ([], [])
    while true {
      var request: WorkerRequest = WorkerRequest(subject: "", name: "a", instance: 0)
      calls += 1
      request.call = calls
      request.receipt = receipt
      request.maxJobs = 10
      request.waitMs = 300
      request.results = held.map { JobVerdict($0.place.offset, verdict($0)) }
      guard case .work(let grant) = try ask(.work(request)) else { throw JobRefusal.notFound }
      try #require(grant.notAccepted.isEmpty && attempts.count < 1_000)
      receipt = grant.receipt
      held = grant.jobs
      attempts += held
      if held.isEmpty { return (attempts, grant.lacksRoom) }
    }
  }

  private func fillWithAnotherLog() throws {
    group.limitAll(room: 60_000)
    try group.fill("gone")
  }

  private func expectSpaceBack() throws {
    #expect(try group.resumesWrites())
    group.run(milliseconds: 3_000)
    for number in 1...3 { #expect(group[number].engine.sizeBytes < 16_000) }
  }

  @Test func `workers empty a backlog that has filled the disks, although each job fails once`()
    throws
  {
    group.limitAll(room: 100_000)
    try group.fill("q")
    let offsets: Range<UInt64> = try log.offsets
    let attempts: [TakenJob] = try work {
      $0.attempts == 0 ? .failed("no network") : .handled(outputs: 0..<0)
    }.attempts
    for failures: UInt32 in [0, 1] {
      #expect(
        attempts.filter { $0.attempts == failures }.map(\.place.offset).sorted()
          == [UInt64](offsets))
    }
    #expect(attempts.count == 2 * offsets.count)
    try expectSpaceBack()
    add(1)
    #expect(try work().attempts.map(\.place.offset) == [offsets.upperBound])
  }

  @Test(arguments: [false, true])
  func `a purge frees the disks, also if another program has taken the room for commands`(
    hasLostRoom: Bool
  ) throws {
    group.limitAll(room: 100_000)
    try group.fill("q")
    if hasLostRoom {
      group.limitAll(room: -25_000)
      try #require(group[leader].room.commands == 0)
    }
    let offsets: Range<UInt64> = try log.offsets
    let jobs: [JobChangeStep.Candidate] = offsets.map { .init($0, job: narrator.jobs["q \($0)"]) }
    for isDryRun in [true, false] {
      let step = JobChangeStep(.purge(.all, end: offsets.upperBound), jobs, isDryRun: isDryRun)
      #expect(try ask(.change(step)) == .changed(jobs: offsets.count))
    }
    try expectSpaceBack()
  }

  @Test func `the notes of ids leave room for commands, and jobs go on once the notes expire`()
    throws
  {
    add(300, withIDs: true)
    try fillWithAnotherLog()
    let first: (attempts: [TakenJob], lacksRoom: Bool) = try work()
    #expect(first.lacksRoom && (1..<299).contains(first.attempts.count))
    for number in 0..<20 {
      let commit: CursorChange = CursorChange(name: "reader", nextOffset: 0)
      let outcome: CommandOutcome? = group.request(.changeCursor(commit), of: leader)
      #expect(![nil, .refused(.diskFull)].contains(outcome), "commit \(number)")
    }
    #expect(try ask(.cancel(#require(narrator.jobs["q 299"]))) == .changed(jobs: 1))
    group.changeLog("q", .update(Self.settings { $0.idWindowMs = 1 }))
    var attempts: [TakenJob] = first.attempts
    for _ in 0..<50 where attempts.count < 299 { attempts += try work().attempts }
    #expect(attempts.map(\.place.offset).sorted() == Array(0..<299))
  }

  @Test func `dead jobs pause a queue until they are discarded`() throws {
    add(200)
    try fillWithAnotherLog()
    let first = try work { _ in .rejected(String(repeating: "é", count: 500)) }
    let dead: [UInt64] = first.attempts.map(\.place.offset)
    #expect(first.lacksRoom && (1..<200).contains(dead.count))
    #expect(
      try ask(.change(JobChangeStep(.discard, dead.map { .init($0) })))
        == .changed(jobs: dead.count))
    #expect(try (dead + work().attempts.map(\.place.offset)).sorted() == Array(0..<200))
  }

  @Test func `a schedule waits for space, and can be set again or deleted`() throws {
    func set(_ name: String, every seconds: UInt32) throws -> ScheduleStatus? {
      var definition: ScheduleDefinition = ScheduleDefinition()
      definition.everySeconds = seconds
      definition.value = [1]
      return try schedules(.set(name, definition, times: 1)).first
    }
    func schedules(_ command: ScheduleCommand = .list(from: "", limit: 9)) throws
      -> [ScheduleStatus]
    {
      if case .schedules(let all) = try ask(.schedule(command)) { all } else { [] }
    }
    for name in ["kept", "other"] { _ = try set(name, every: 4_000_000_000) }
    try fillWithAnotherLog()
    #expect(try set("kept", every: 4_000_000_000)?.hasChanged == false)
    #expect(try send(.schedule(.run("kept"))) == .refused(.diskFull))
    let next: [UInt64]? = try set("kept", every: 1)?.next
    _ = try schedules(.delete("other"))
    group.run(milliseconds: 3_000)
    #expect(try schedules().map(\.next.first) == [next?.first] && log.offsets.isEmpty)
    group.changeLog("gone", .delete)
    group.run(milliseconds: 5_000)
    #expect(try log.offsets == 0..<1)
  }
}
