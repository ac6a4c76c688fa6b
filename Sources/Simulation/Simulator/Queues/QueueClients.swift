import ClusterProtocol
import CommitLog
import LogState
import QueueCoordinator
import Raft
import Replication
import SimulatedDisk

/// All who use the queues: producers, workers and an operator. `Simulation` and `HistoryQueues` pass their calls to a leader.
struct QueueClients {
  typealias Node = Replica<SimulatedDisk>

  /// Time between two calls of `step`, in nanoseconds.
  static let interval: UInt64 = 10_000_000
  /// After the last fault, a job or a note must go at least this often. It is longer than all delays but that of a year.
  private static let patience: UInt64 = 5 * Plan.second

  let archive = EntryArchive()
  let book: JobBook
  var checker = QueueChecker()
  /// As in `AnswerChecker`.
  var troubledUntil: UInt64 = 0
  /// Takes the place of `producers` in the profile `drain`.
  var backlog: Backlog?
  private var producers: JobProducers
  private var workers: JobWorkers
  private var admin: QueueOperator
  /// Nil without the feature `schedules`.
  private var scheduler: ScheduleOperator?
  private var random: SeededRandom
  /// The calls that a leader has got, and not answered.
  private var open: [QueueCall] = []
  /// The least work that was left since the faults have ended, and since when; nil before.
  private var leastLeft: (count: Int, since: UInt64)?
  /// The cluster's time at the last step with a leader.
  private var time = UInt64(WallClock.start)

  init(_ draws: Draws) {
    book = JobBook(draws)
    backlog = draws.profile == .drain ? Backlog(book, draws) : nil
    random = SeededRandom(seed: ~draws.seed)
    producers = JobProducers(book, random: random.fork())
    workers = JobWorkers(book, random: random.fork())
    admin = QueueOperator(book, random: random.fork())
    scheduler = draws.has(.schedules) ? ScheduleOperator(random: random.fork()) : nil
  }

  /// In two of three runs, a scan needs many steps.
  static func limits(_ draws: Draws) -> QueueLimits {
    var limits = QueueLimits()
    limits.scanRecords = draws.choice("records of a scan", among: [limits.scanRecords, 4, 16])
    return limits
  }

  func count(in verdict: inout Simulation.Verdict) {
    (verdict.jobs, verdict.comparisons) = (checker.handled, book.comparisons)
    verdict.counts["changes of schedules"] = checker.scheduleChanges
  }

  /// Checks the newly committed entries, and then the new answers.
  mutating func check(_ oracle: Oracle, at now: UInt64) throws {
    try checker.follow(oracle, archive, book)
    let answers = AnswerChecker(
      checker: checker, book: book, now: now, troubledUntil: troubledUntil)
    for call in open where call.isAnswered {
      do { try answers.check(call) } catch {
        throw Breach("queues, after entry \(checker.index): \(error)")
      }
      if call.work != nil { workers.answered(call, at: now) }
    }
    open.removeAll { $0.isAnswered || $0.arrival?.server == nil }
  }

  /// Returns the calls for one of the `nodes` that takes itself for the leader; nil if none does.
  mutating func step(at now: UInt64, nodes: [Node]) -> (leader: Node, calls: [QueueCall])? {
    if book.usesTrueTime { time = UInt64(WallClock.start) + now }
    let hasWorkers: Bool = backlog == nil || now >= Backlog.firstWorker
    var calls: [QueueCall] = hasWorkers ? workers.step(checker, at: now, time: time) : []
    guard let leader = nodes.filter({ $0.core.role == .leader }).randomElement(using: &random)
    else { return nil }
    let known: UInt64? =
      book.usesTrueTime ? nil : leader.time(at: Instant(nanoseconds: now + Plan.second))
    // The leader may see that the clocks have gone back, and write no entry.
    if let known, known < time { checker.doubtStamps(at: known) }
    time = known ?? time
    calls += admin.step(checker, leader, hasFaults: leastLeft == nil)
    calls += scheduler?.step(checker, leader, at: time, hasFaults: leastLeft == nil) ?? []
    if let backlog {
      calls += backlog.step(checker, leader, at: now)
    } else if leastLeft == nil {
      calls += producers.step(leader, at: now, time: time)
    }
    calls.shuffle(using: &random)
    for call in calls {
      let queue: QueueModel? = call.asked.flatMap { checker.queues[$0.queue] }
      call.arrival = QueueCall.Arrival(
        server: leader, time: now, clusterTime: known, term: leader.core.hard.term,
        applied: leader.applied.position.index,
        wasCurrent: call.work == nil && queue.map { checker.isCurrent($0, on: leader) } == true)
      if let queue, let request = call.work { book.noteFeeds(of: request, in: queue, at: now) }
      if let request = call.work, request.purpose != .extend {
        for earlier in open where earlier.work?.instance == request.instance {
          earlier.isReplaced = true
        }
      }
      open.append(call)
    }
    return (leader, calls)
  }

  /// Ends the faults and the new jobs. Returns true when only the jobs and notes are left whose time is far off, and no schedule.
  mutating func finish(at now: UInt64) throws -> Bool {
    workers.hasFaults = false
    // On full disks, a queue may pause until its notes expire.
    let pause: UInt64 = backlog == nil ? 0 : UInt64(Backlog.idWindowMs) * 1_000_000
    let soon: UInt64 = time + Self.patience / 2 + pause
    let left: [String] = checker.queues.values.flatMap { queue -> [String] in
      let jobs = queue.jobs.filter { $1.due < soon || $1.isDead }.keys
      // Windows end in the order of their notes, also after the clock has gone back.
      let ends = queue.windows.sorted { $0.key < $1.key }
      return jobs.map { "job \($0) of \(queue.name)" }
        + queue.schedules.keys.map { "the schedule \($0) of \(queue.name)" }
        + ends.prefix { $0.value.end < soon }.map { "note \($0.key) of \(queue.name)" }
    }
    if leastLeft.map({ left.count < $0.count }) ?? true { leastLeft = (left.count, now) }
    let patience: UInt64 = max(Self.patience + pause, book.tolerance.late)
    if let leastLeft, now > leastLeft.since + patience, let first = left.min() {
      throw Breach(
        "queues: no progress without faults: \(first) stays, with \(left.count - 1) more")
    }
    if left.isEmpty { backlog = nil }
    return left.isEmpty
  }

  /// Forgets the calls of servers that are gone for good.
  mutating func dropCalls() { open = [] }
}
