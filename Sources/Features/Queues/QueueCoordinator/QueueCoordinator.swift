import ClusterProtocol
import CommitLog
import Jobs
import LogState
import Mutants
import Raft
import Replication

/// The leader's part in all queues: it scans their logs, holds the workers that wait, and makes entries of their requests.
///
/// A waiting request may have stored its results before it is refused because the leader changes. Repeating it is always safe.
package final class QueueCoordinator: Coordinator {
  /// A queue whose work is held back gets a write at least so often, in nanoseconds.
  private static let maxInterval: UInt64 = QueueWatch.interval
  /// How long a command waits for scans. Counts are then answered as far as they are known.
  private static let patience: (counts: UInt64, others: UInt64) = (500_000_000, 3_000_000_000)

  /// By the id of the queue's log.
  private var queues: [UInt64: ServedQueue] = [:]
  private var requests = PendingRequests()
  private var timing = WorkerTiming()
  /// Whether `queues` has all queues.
  private var isStarted: Bool = false
  /// The ids of the queues, by `ServedQueue.due`.
  private var agenda: DueQueue<UInt64> = .init()
  private var watch: QueueWatch = .init()
  /// Of all timetables, and when to compare it with the clock again.
  private var timer: ScheduleTimer = .init()
  private var timerDue: Instant = .never
  /// The sum of `JobIDs.endCount`.
  private var endedIDs: Int = 0
  private let limits: QueueLimits
  private let zones: ZoneCache
  /// `ZoneCache.version` when the timetables were last woken.
  private var zoneVersion: Int = 0

  package init(_ limits: QueueLimits, zones: @escaping ZoneSource) {
    self.limits = limits
    self.zones = ZoneCache(zones)
  }

  var due: Instant { min(Instant(nanoseconds: agenda.next ?? .max), timerDue, watch.due) }
  var gathersUntil: Instant { timing.nextWrite(requests: requests.count) }
  var hasRequests: Bool { !requests.isEmpty }
  var nextBytes: UInt64 { requests.nextBytes }

  func isReady(on host: any CoordinatorHost) -> Bool { requests.isReady(on: host) }

  // MARK: Requests

  func begin(_ request: QueueRequest, id: UInt64, on host: any CoordinatorHost)
    throws(CommandRefusal)
  {
    if case .sample(let ids, let skipsQuiet) = request.action {
      let (logs, time): (LogTable, UInt64) = (host.latest.logs, host.jobClock.earliest)
      let outcome: QueueOutcome = .samples(
        ids.map {
          skipsQuiet && queues[$0]?.isQuiet(in: logs, at: time) == true
            ? nil : sample(of: $0, on: host)
        })
      return host.emit(.resolved(id: id, .coordinated(CoordinatorAnswer(outcome))))
    }
    guard let queue = served(request.queue, on: host) else {
      // A new leader may not know yet that it has been deposed again.
      throw host.hasCommittedInTerm ? .queue(.notFound) : .raft(.notReady)
    }
    if case .work(let work) = request.action {
      let isTimed: Bool = work.results.isEmpty && !work.restartsLimit
      let limit: UInt32? = isTimed ? queue.settings.processingLimitMs : nil
      queue.leases.renew(queue.workerID(of: work), at: host.now, limitMs: limit)
      if let offset = work.unreadableJob { queue.index.probe(offset) }
    }
    try host.requireWritable()
    requests.add(request, id: id)
  }

  /// Nil if the queue does not exist.
  private func sample(of id: UInt64, on host: any CoordinatorHost) -> QueueCounts? {
    let (latest, clock): (ReplicatedState, JobClock) = (host.latest, host.jobClock)
    guard let queue = served(id, on: host), let log = latest.logs[id: id],
      let notes = latest.logs[id: LogTable.notesID(of: id)], let state = latest.queues[id]
    else { return nil }
    if queue.index.isOutdated(by: clock, at: host.now) { wake(queue, on: host) }
    queue.index.followClock(clock.earliest)
    let mark = QueueMark(jobs: log.stableEnd, notes: notes.stableEnd)
    return QueueEdit(queue, log, state, clock, logTime: clock.earliest, at: host.now)
      .counts(isCounting: !queue.index.hasScanned(mark))
  }

  /// No entry can be written for now, so the waiting workers ask again, maybe another leader.
  func takeAll() -> [UInt64] {
    var ids: [UInt64] = requests.removeAll()
    for id in queues.keys.sorted() { ids += queues[id]?.takeWaiting() ?? [] }
    return ids
  }

  func stop(on host: any CoordinatorHost) {
    for id in takeAll() { host.emit(.resolved(id: id, .refused(.raft(.notLeader(nil))))) }
    (queues, isStarted, endedIDs) = ([:], false, 0)
    agenda = DueQueue()
    watch = QueueWatch()
    timer = ScheduleTimer()
    timerDue = .never
    timing = WorkerTiming()
  }

  /// Nil if the queue does not exist.
  private func served(_ id: UInt64, on host: any CoordinatorHost) -> ServedQueue? {
    if let queue = queues[id] { return queue }
    guard let state = host.latest.queues[id], let log = host.latest.logs[id: id] else { return nil }
    let queue = ServedQueue(
      log, state, limits, history: host.latest.histories.current, zones: zones, at: host.now)
    queues[id] = queue
    schedule(queue)
    return queue
  }

  // MARK: Scans

  func updateTimers(on host: any CoordinatorHost) {
    // Scans must see all that earlier leaders have done.
    guard !isStarted, host.hasQueues, host.hasCommittedInTerm,
      host.applied.tail.lastTerm == host.latest.tail.lastTerm
    else { return }
    isStarted = true
    for id in host.latest.queues.ids { served(id, on: host).map { wake($0, on: host) } }
  }

  func applied(changing logs: [UInt64], on host: any CoordinatorHost) {
    updateTimers(on: host)
    timing.applied(through: host.applied.tail.nextIndex - 1, requests: requests.count, at: host.now)
    let table: LogTable = host.applied.logs
    for id in logs {
      let log: NamedLog? = table[id: id]
      guard log?.belongsToQueue ?? (queues[id] != nil),
        let queue = served(log?.isNotes == true ? id - 1 : id, on: host)
      else { continue }
      // Without new records, the settings may have changed.
      if !scan(queue, on: host) { wake(queue, on: host) }
    }
  }

  func finish(_ read: any CoordinatorRead, on host: any CoordinatorHost) {
    guard let done = read as? QueueScan, let queue = queues[done.queue] else { return }
    let ends: Int = queue.index.ids.endCount
    let isCurrent: Bool = queue.index.finish(done, at: host.now)
    endedIDs += queue.index.ids.endCount - ends
    guard isCurrent else { return }
    if let failure = done.failure, queue.nextWarning <= host.now {
      queue.nextWarning = host.now + 60 * Self.maxInterval
      let name: String = host.applied.logs[id: queue.id]?.name ?? ""
      host.emit(
        .warning("cannot read the jobs of a queue", fields: ["queue": name, "error": "\(failure)"]))
    }
    queue.waiters.scanned()
    scan(queue, on: host)
    wake(queue, on: host)
  }

  /// Returns whether a scan has begun.
  @discardableResult private func scan(_ queue: ServedQueue, on host: any CoordinatorHost) -> Bool {
    guard isStarted, queue.indexedEntry < host.applied.tail.nextIndex else { return false }
    let table: LogTable = host.applied.logs
    guard let jobs = table[id: queue.id], let notes = table[id: LogTable.notesID(of: queue.id)]
    else { return false }
    let source = QueueScan.Source(
      jobs: jobs, notes: notes, settings: (jobs.settings.queue ?? QueueSettings()).effective,
      schedules: host.applied.queues[queue.id]?.schedules ?? .init(), clock: host.jobClock,
      began: host.now)
    let scans: [QueueScan] = queue.index.beginScans(source, at: host.now)
    for scan in scans { host.emit(.readForCoordinator(scan)) }
    return !scans.isEmpty
  }

  // MARK: Timers

  private func wake(_ queue: ServedQueue, on host: any CoordinatorHost) {
    guard queue.due > host.now else { return }
    queue.due = host.now
    schedule(queue)
  }

  /// Call after each change of `ServedQueue.due`.
  private func schedule(_ queue: ServedQueue) {
    if queue.due == .never {
      agenda.remove(ObjectIdentifier(queue))
    } else {
      agenda.set(queue.id, due: queue.due.nanoseconds, id: ObjectIdentifier(queue))
    }
  }

  /// Handles what concerns sleeping queues. Looks at them only if the server or the cluster is in an unusual state.
  private func checkWatch(on host: any CoordinatorHost) {
    let now: Instant = host.now
    if watch.noticesJump(of: host.jobClock, at: now) {
      for queue in queues.values where queue.index.ids.endCount > 0 { wake(queue, on: host) }
    }
    guard watch.due <= now else { return }
    let hasStoodStill: Bool = now.since(watch.due) > Self.maxInterval
    if hasStoodStill || host.answer(to: SpaceRequest(.advance)) != .now {
      for queue in queues.values { queue.leases.renewAll(at: now) }
    }
    if limits.isCrowded(workers: host.latest.queues.totals.workers) {
      for queue in queues.values where queue.leases.hasIdleWorkers { wake(queue, on: host) }
    }
    if endedIDs > limits.endedIDs {
      for queue in queues.values where queue.index.ids.endCount > limits.endedIDs / queues.count {
        wake(queue, on: host)
      }
    }
  }

  /// Wakes the queues whose schedules need a write. The others cost nothing while none is due.
  private func wakeTimetables(on host: any CoordinatorHost) {
    let clock: JobClock = host.jobClock
    timerDue = .never
    zones.refresh(at: host.now)
    let hasNewZones: Bool = exchange(&zoneVersion, with: zones.version) != zones.version
    guard hasNewZones || timer.isDue(by: clock) else { return }
    timer = ScheduleTimer()
    for queue in queues.values {
      if hasNewZones || queue.timetable.timer.isDue(by: clock) {
        queue.timetable.isAwake = true
        wake(queue, on: host)
      } else {
        timer.add(queue.timetable.timer)
      }
    }
  }

  // MARK: Writing

  func write(on host: any CoordinatorHost) {
    let now: Instant = host.now
    var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
    if timerDue <= now { wakeTimetables(on: host) }
    checkWatch(on: host)
    let active: [ServedQueue] = activeQueues(on: host, &outcomes)
    let arrived: [UInt64] = active.flatMap { $0.arrivals.map(\.id) }
    var grants: Int = 0
    host.proposeEntries { (builder: EntryBuilder) -> [PendingEntry] in
      let state: ReplicatedState = host.latest
      var write = QueueWrite(builder, after: state, on: host, limits, queues: queues)
      for queue in active { serve(queue, after: state, &write) }
      outcomes += write.outcomes
      grants = write.grants
      return write.builder.entries
    }
    timing.wrote(grants: grants, through: host.latest.tail.nextIndex - 1, at: now)
    let answered = Set<UInt64>(outcomes.map(\.id))
    for id in arrived where !answered.contains(id) { host.emit(.parked(id: id)) }
    host.answerWhenCommitted(outcomes)
    for queue in active where queues[queue.id] != nil {
      scan(queue, on: host)
      queue.due = min(queue.due, queue.index.scanner.nextRetry(after: now))
      if queue.indexedEntry >= host.applied.tail.nextIndex {
        queue.due = min(queue.due, now + Self.maxInterval / 10)
      }
      schedule(queue)
      timer.add(queue.timetable.timer)
    }
    watch.schedule(isNeeded: endedIDs > 0 || host.latest.queues.totals.workers > 0, at: now)
    if let wait = timer.wait(by: host.jobClock, atMost: Self.maxInterval) {
      timerDue = min(timerDue, now + wait)
    }
  }

  /// The queues that are due, or have requests in this write.
  private func activeQueues(
    on host: any CoordinatorHost, _ outcomes: inout [(id: UInt64, outcome: CommandOutcome)]
  ) -> [ServedQueue] {
    var active: [UInt64: ServedQueue] = [:]
    for id in agenda.pop(through: host.now.nanoseconds) { active[id] = queues[id] }
    for (id, request) in requests.take(on: host) {
      active[request.queue] = queues[request.queue]
      if queues[request.queue]?.arrivals.append((id, request.action)) == nil {
        outcomes.append((id, .refused(.queue(.notFound))))
      }
    }
    return active.values.sorted { $0.id < $1.id }
  }

  private func serve(_ queue: ServedQueue, after latest: ReplicatedState, _ write: inout QueueWrite)
  {
    let (now, ends): (Instant, Int) = (write.host.now, queue.index.ids.endCount)
    guard let log = latest.logs[id: queue.id], let state = latest.queues[queue.id],
      let notes = latest.logs[id: LogTable.notesID(of: queue.id)], let settings = log.settings.queue
    else {
      for id in queue.takeWaiting() { write.refuse(id, .queue(.notFound)) }
      (queues[queue.id], queue.due, endedIDs) = (nil, .never, endedIDs - ends)
      return schedule(queue)
    }
    let logTime: UInt64 = write.builder.logTime
    let clock: JobClock =
      Mutant.jobsDueByLogTime.isOn
      ? JobClock(earliest: logTime, latest: logTime) : write.builder.jobClock
    if queue.index.isOutdated(by: write.builder.jobClock, at: now) {
      queue.scanAgain(log, state, limits, last: latest.tail.nextIndex - 1)
    }
    queue.update(settings, noteBytes: notes.bytes, isDiskFull: write.isDiskFull)
    queue.index.followClock(clock.earliest)
    let storesResults: Bool = write.storesResults
    if !storesResults || now.since(queue.due) > Self.maxInterval { queue.leases.renewAll(at: now) }
    var edit = QueueEdit(queue, log, state, clock, logTime: logTime, at: now)
    let mark = QueueMark(jobs: log.stableEnd, notes: notes.stableEnd)
    let arrivals: [(id: UInt64, action: QueueRequest.Action)] = exchange(&queue.arrivals, with: [])
    addCommands(among: arrivals, to: queue, mark, jobsEnd: log.offsets.upperBound, at: now)
    edit.runCommands(&write)
    edit.serveSchedules(among: arrivals, mark, &write)
    edit.serveWorkers(among: arrivals, mark, &write)
    var hasMore: Bool = queue.index.sortJobs(at: clock.earliest, step: limits.scanRecords / 4)
    let share: Int = max(limits.endedIDs - (endedIDs - ends), limits.endedIDs / queues.count)
    if edit.cleanIDs(maxIDs: share, write) { hasMore = true }
    if storesResults {
      edit.expireLeases(&write)
      if !settings.isPaused {
        edit.grantJobs(newNoteBytes: notes.bytes - queue.noteBytesBeforeFull, &write)
      }
      if edit.skipEndedJobs() || queue.index.hasUnreadableFirst(at: clock.earliest) {
        hasMore = true
      }
    }
    edit.flush(to: &write.builder)
    for waiter in queue.waiters.removeExpired(at: now, queue.index) {
      var grant: QueueGrant = waiter.grant
      grant.lacksRoom = edit.lacksRoom
      write.answer(waiter.id, .work(grant))
    }
    endedIDs += queue.index.ids.endCount - ends
    if queue.timetable.isAwake { hasMore = true }
    queue.due =
      hasMore
      ? now
      : nextWrite(of: queue, at: clock.earliest, now, storesResults, hasJobs: log.records > 0)
  }

  private func addCommands(
    among arrivals: [(id: UInt64, action: QueueRequest.Action)], to queue: ServedQueue,
    _ mark: QueueMark, jobsEnd: UInt64, at now: Instant
  ) {
    for (id, action) in arrivals {
      var patience: UInt64 = Self.patience.others
      switch action {
      case .work, .withdraw, .schedule, .sample: continue
      case .count: patience = Self.patience.counts
      case .find, .list, .cancel, .freeID, .moment, .change, .upcoming: break
      }
      queue.commands.append(
        .init(id: id, action: action, mark: mark, jobsEnd: jobsEnd, deadline: now + patience))
    }
  }

  private func nextWrite(
    of queue: ServedQueue, at clock: UInt64, _ now: Instant, _ hasRoom: Bool, hasJobs: Bool
  ) -> Instant {
    let index: QueueIndex = queue.index
    var next: Instant = queue.commands.reduce(queue.waiters.due) { min($0, $1.deadline) }
    // A time in the past would look as if this server had stood still.
    next = min(next, max(hasRoom ? now : now + Self.maxInterval, queue.leases.due))
    if !queue.waiters.isEmpty, let time = index.schedule.nextDue(after: clock) {
      next = min(next, now + min(time - clock, Self.maxInterval))
    }
    // Ids are removed in batches.
    if let until = index.ids.oldestEnd?.until {
      next = min(next, now + max(until - min(until, clock), Self.maxInterval))
    }
    // Nothing reports that a limit, a suspect of another queue or a full disk no longer holds these back.
    let mayBeHeldBack: Bool = hasJobs && !queue.waiters.isEmpty || !index.duplicates.isEmpty
    return mayBeHeldBack ? min(next, now + Self.maxInterval) : next
  }
}
