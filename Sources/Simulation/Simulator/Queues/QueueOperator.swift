import ClusterProtocol
import Jobs
import LogState
import QueueCoordinator
import Raft
import Replication
import SimulatedDisk

/// Creates, pauses and deletes the queues, asks about their jobs, and cancels, retries, redrives, discards and purges them.
struct QueueOperator {
  private let book: JobBook
  private var random: SeededRandom

  init(_ book: JobBook, random: SeededRandom) { (self.book, self.random) = (book, random) }

  mutating func step(_ checker: QueueChecker, _ leader: Replica<SimulatedDisk>, hasFaults: Bool)
    -> [QueueCall]
  {
    var calls: [QueueCall] = (JobBook.queues + [JobBook.results])
      .filter { leader.latest.logs[$0] == nil }
      .map { change($0, .create(settings(of: $0), ifNotExists: true)) }
    for queue in checker.queues.values.sorted(by: { $0.id < $1.id }) {
      if queue.settings.isPaused, random.oneIn(30) { calls.append(pause(queue, false)) }
      if random.oneIn(15) { calls.append(QueueCall(QueueRequest(queue.id, ask(queue)))) }
      if random.oneIn(hasFaults ? 40 : 10), let call = revive(queue, mayRedrive: hasFaults) {
        calls.append(call)
      }
      guard hasFaults else { continue }
      if random.oneIn(30), let call = cancel(queue) { calls.append(call) }
      if random.oneIn(30), let call = freeID(queue) { calls.append(call) }
      // A backlog must mostly stay until its workers have emptied it.
      let rarity: Int = book.profile == .drain ? 30 : 1
      if random.oneIn(30 * rarity) { calls.append(retry(queue)) }
      if random.oneIn(150 * rarity) { calls.append(purge(queue)) }
      if random.oneIn(400) { calls.append(pause(queue, true)) }
      if random.oneIn(400), book.profile != .drain { calls.append(changeWindow(queue)) }
      if queue.name == JobBook.queues[1], random.oneIn(1_500) {
        calls.append(change(queue.name, .delete))
      }
    }
    return calls
  }

  private func change(_ log: String, _ action: LogRequest.Action) -> QueueCall {
    QueueCall(.changeLog(LogRequest(log, action)))
  }

  private mutating func settings(of log: String) -> LogSettings {
    var (settings, queue): (LogSettings, QueueSettings) = (LogSettings(), QueueSettings())
    guard log != JobBook.results else {
      (settings.retentionBytes, settings.retentionMs, settings.retentionRecords) = (-1, -1, 4)
      return settings
    }
    (queue.maxAttempts, queue.retryDelayMs) = (3, 40)
    queue.processingLimitMs = JobBook.processingLimitMs
    queue.idWindowMs = [-1, 300, 1_500, 1_500][random.below(4)]
    queue.maxJobs = random.oneIn(3) ? 20 : 120
    if book.profile == .drain {
      queue.maxJobs = 10_000
      if queue.idWindowMs != 300 { queue.idWindowMs = Backlog.idWindowMs }
    }
    (queue.secretLow, queue.secretHigh) = (random.next(), random.next())
    settings.queue = queue
    return settings
  }

  private func pause(_ model: QueueModel, _ isPaused: Bool) -> QueueCall {
    var (settings, queue): (LogSettings, QueueSettings) = (LogSettings(), QueueSettings())
    queue.paused = isPaused ? 1 : -1
    settings.queue = queue
    return change(model.name, .update(settings))
  }

  private mutating func changeWindow(_ model: QueueModel) -> QueueCall {
    var queue = QueueSettings()
    queue.idWindowMs = [-1, 300, 1_500, 3_600_000][random.below(4)]
    var settings = LogSettings()
    settings.queue = queue
    return change(model.name, .update(settings))
  }

  private mutating func ask(_ queue: QueueModel) -> QueueRequest.Action {
    let recent = UInt64(max(0, queue.labels.count - random.below(20)))
    switch random.below(5) {
    case 0: return .find([.offset(recent)])
    case 1:
      let id: [UInt8] = Array("id\(random.below(JobBook.ids))".utf8)
      return .find([.id(id.withUnsafeBytes(queue.settings.id))])
    case 2:
      let list: JobList = [.dead, .retrying, .running][random.below(3)]
      return .list(list, from: random.oneIn(2) ? 0 : recent, limit: 1 + random.below(5))
    default: return .count
    }
  }

  /// Leaves the first job that is due in a year, which keeps the oldest entries needed.
  private mutating func cancel(_ queue: QueueModel) -> QueueCall? {
    let offsets: [UInt64] = queue.jobs.keys.filter { $0 < queue.stableEnd }.sorted()
    guard let offset = offsets.dropFirst().randomElement(using: &random),
      let job = queue.jobs[offset]?.stored.job
    else { return nil }
    book.cancelled.insert(queue.labels[Int(offset)])
    return QueueCall(QueueRequest(queue.id, .cancel(job)))
  }

  private func freeID(_ queue: QueueModel) -> QueueCall? {
    guard
      let (place, note) = queue.notes.filter({ $1.fate == .discarded }).max(by: { $0.key < $1.key })
    else { return nil }
    book.freed.insert(queue.labels[Int(note.offset)])
    let id = JobID(low: note.idLow, high: note.idHigh)
    return QueueCall(QueueRequest(queue.id, .freeID(id, note: place, job: note.offset)))
  }

  /// Names some jobs that are not dead, too.
  private mutating func revive(_ queue: QueueModel, mayRedrive: Bool) -> QueueCall? {
    let offsets: [UInt64] = queue.jobs.keys.sorted().filter {
      random.oneIn(queue.jobs[$0]?.isDead == true ? 2 : 30)
    }
    guard !offsets.isEmpty else { return nil }
    let (labels, discards): ([UInt64], Bool) = (
      offsets.map { queue.labels[Int($0)] }, !mayRedrive || random.oneIn(2)
    )
    if discards { book.discarded.formUnion(labels) } else { book.redriven.formUnion(labels) }
    let step = JobChangeStep(discards ? .discard : .redrive, offsets.map { .init($0) })
    return QueueCall(QueueRequest(queue.id, .change(step)))
  }

  private mutating func retry(_ queue: QueueModel) -> QueueCall {
    let jobs: [JobChangeStep.Candidate] = candidates(of: queue).filter { _ in random.oneIn(3) }
    book.retried.formUnion(jobs.map { queue.labels[Int($0.offset)] })
    return QueueCall(QueueRequest(queue.id, .change(JobChangeStep(.retry, jobs))))
  }

  /// A dry run gives no cause for a change.
  private mutating func purge(_ queue: QueueModel) -> QueueCall {
    let state: JobChangeStep.Selection = [.all, .ready, .delayed, .retrying, .running, .dead][
      random.below(6)]
    let step = JobChangeStep(
      .purge(state, end: UInt64(queue.labels.count)), candidates(of: queue),
      isDryRun: random.oneIn(4))
    for job in step.candidates where !step.isDryRun {
      book.purged[queue.labels[Int(job.offset)], default: []].insert(state)
    }
    return QueueCall(QueueRequest(queue.id, .change(step)))
  }

  /// Leaves out the first job, as `cancel` does.
  private func candidates(of queue: QueueModel) -> [JobChangeStep.Candidate] {
    queue.jobs.sorted { $0.key < $1.key }.dropFirst().map {
      .init($0, note: $1.note, job: $1.stored.job)
    }
  }
}
