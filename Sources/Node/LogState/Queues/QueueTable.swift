package import ClusterProtocol
package import Jobs

/// What is replicated of a queue besides its two logs: its workers with their leases, its schedules, and its counts.
package struct QueueState: Keyed, Equatable {
  /// The id of the queue's log.
  package let id: UInt64
  /// Each earlier job without id and delay has been leased or removed, so a new leader looks for such jobs from here on.
  package private(set) var plainFrom: UInt64 = 0
  package private(set) var handled: UInt64 = 0
  package private(set) var failures: UInt64 = 0
  package private(set) var duplicates: UInt64 = 0
  /// Number of jobs that the workers hold.
  package private(set) var running: Int = 0
  /// By name. Each has its definition.
  package private(set) var schedules: SortedMap<String, QueueSchedule> = .init()
  fileprivate var scheduleBytes: Int = 0
  private var byID = SortedTree<QueueWorker>()

  package init(id: UInt64) { self.id = id }

  var key: UInt64 { id }
  package var workerCount: Int { byID.count }
  package var workers: [QueueWorker] { Array(byID.all) }

  package func worker(_ id: UInt64) -> QueueWorker? { byID[id] }

  package static func == (left: Self, right: Self) -> Bool { left.saved == right.saved }

  fileprivate var saved: QueueChange {
    var change = QueueChange()
    (change.queue, change.plainFrom, change.workers) = (id, plainFrom, workers)
    (change.handled, change.failures, change.duplicates) = (handled, failures, duplicates)
    change.schedules = schedules.values
    return change
  }

  fileprivate mutating func apply(_ change: QueueChange) {
    plainFrom = max(plainFrom, change.plainFrom)
    handled += change.handled
    failures += change.failures
    duplicates += change.duplicates
    for worker in change.workers {
      var old: Int?
      byID.change(worker.id) { (old, $0) = ($0.jobCount, worker) }
      running += worker.jobCount - (old ?? 0)
      if worker.receipt == 0 { byID.remove(worker.id) } else if old == nil { byID.insert(worker) }
    }
    for var schedule in change.schedules {
      let old: QueueSchedule? = schedules[schedule.name]
      schedule.definition = schedule.deletes ? nil : schedule.definition ?? old?.definition
      scheduleBytes += schedule.bytes - (old?.bytes ?? 0)
      schedules[schedule.name] = schedule.definition == nil ? nil : schedule
    }
  }
}

/// The state of all queues, by the ids of their logs. Part of the replicated state. Copies are cheap, also when one of them changes.
package struct QueueTable: Sendable, Equatable {
  /// The sums over all queues.
  package struct Totals: Sendable {
    package var workers: Int = 0
    package var running: Int = 0
    package var schedules: Int = 0
    package var scheduleBytes: Int = 0
  }

  private var queues = SortedTree<QueueState>()
  package private(set) var totals: Totals = .init()
  /// The sum of `QueueSchedule.weight` for each creator.
  package private(set) var scheduleCreators: SubjectCounts = .init()

  package init() {}

  init(_ saved: [QueueChange]) {
    for state in saved {
      create(state.queue)
      apply(state)
    }
  }

  /// Only for a deliberate bug.
  init(_ ids: [UInt64]) { for id in ids { create(id) } }

  package static func == (left: Self, right: Self) -> Bool { left.saved == right.saved }

  package var count: Int { queues.count }
  package var isEmpty: Bool { queues.count == 0 }
  /// Ascending.
  package var ids: [UInt64] { queues.all.map(\.id) }
  /// What a checkpoint stores.
  package var saved: [QueueChange] { queues.all.map(\.saved) }

  package subscript(id: UInt64) -> QueueState? { queues[id] }

  mutating func create(_ id: UInt64) { queues.insert(QueueState(id: id)) }

  mutating func remove(_ id: UInt64) {
    addToTotals(id, times: -1)
    for schedule in queues[id]?.schedules.values ?? [] {
      scheduleCreators.add(-schedule.weight, to: schedule.creator)
    }
    queues.remove(id)
  }

  mutating func apply(_ change: QueueChange) {
    addToTotals(change.queue, times: -1)
    addToCreators(change, times: -1)
    queues.change(change.queue) { $0.apply(change) }
    addToCreators(change, times: 1)
    addToTotals(change.queue, times: 1)
  }

  /// Counts the schedules that the change sets or deletes.
  private mutating func addToCreators(_ change: QueueChange, times: Int) {
    guard !change.schedules.isEmpty else { return }
    for name in Set(change.schedules.filter { $0.deletes || $0.definition != nil }.map(\.name)) {
      guard let schedule = queues[change.queue]?.schedules[name] else { continue }
      scheduleCreators.add(times * schedule.weight, to: schedule.creator)
    }
  }

  private mutating func addToTotals(_ id: UInt64, times: Int) {
    var sums: Totals = totals
    _ = queues.find(id) { (queue: UnsafePointer<QueueState>) -> Void in
      sums.workers += times * queue.pointee.workerCount
      sums.running += times * queue.pointee.running
      sums.schedules += times * queue.pointee.schedules.count
      sums.scheduleBytes += times * queue.pointee.scheduleBytes
    }
    totals = sums
  }
}

extension QueueWorker: Keyed {
  private static let numbersOfJob: Int = 7

  var key: UInt64 { id }
  package var jobCount: Int { jobs.count / Self.numbersOfJob }

  /// The jobs with these offsets. Decodes no others.
  package func held(in offsets: Range<UInt64>) -> [TakenJob] {
    (0..<jobCount).filter { offsets.contains(jobs[$0 * Self.numbersOfJob]) }.map(job(at:))
  }

  private func job(at index: Int) -> TakenJob {
    func number(_ place: Int) -> UInt64 { jobs[index * Self.numbersOfJob + place] }
    return TakenJob(
      RecordPlace(offset: number(0), bytes: UInt32(clamping: number(1))),
      id: JobID(low: number(3), high: number(4)), attempts: UInt32(clamping: number(2)),
      note: number(5) == 0
        ? nil : RecordPlace(offset: number(5) - 1, bytes: UInt32(clamping: number(6))))
  }

  /// `jobs`, decoded.
  package var held: [TakenJob] {
    get { (0..<jobCount).map(job(at:)) }
    set {
      jobs = []
      jobs.reserveCapacity(newValue.count * Self.numbersOfJob)
      for job in newValue {
        jobs.append(job.place.offset)
        jobs.append(UInt64(job.place.bytes))
        jobs.append(UInt64(job.attempts))
        jobs.append(job.id.low)
        jobs.append(job.id.high)
        jobs.append(job.note.map { $0.offset + 1 } ?? 0)
        jobs.append(UInt64(job.note?.bytes ?? 0))
      }
    }
  }
}
