import ClusterProtocol
import CommitLog
import Jobs
import LogState
import Raft
import Replication

/// The requests of operators, and the end of the ids' windows. Commands wait until the index has what was written before them.
extension QueueEdit {
  /// An entry removes at most so many duplicates, and so many notes of ids. A search skips so many jobs.
  private static let maxRemovals: Int = 16_384

  /// Must come before the workers' requests, while the leases are those of `state`.
  mutating func runCommands(_ write: inout QueueWrite) {
    for var command in exchange(&queue.commands, with: []) {
      do throws(CommandRefusal) {
        if queue.index.hasJudged(command.mark), let outcome = try run(&command, &write) {
          write.answer(command.id, outcome)
        } else if command.deadline > now {
          queue.commands.append(command)
        } else {
          let isHeldBack: Bool =
            queue.index.hasJudged(command.mark) && log.stableEnd < log.offsets.upperBound
          guard case .count = command.action else {
            throw .queue(isHeldBack ? .openTransaction : .notReady)
          }
          write.answer(command.id, .counts(counts(isCounting: true)))
        }
      } catch {
        write.refuse(command.id, error)
      }
      flushIfLarge(to: &write.builder)
    }
  }

  /// Returns nil if a record that it needs is not scanned yet.
  private mutating func run(_ command: inout ServedQueue.Command, _ write: inout QueueWrite)
    throws(CommandRefusal) -> QueueOutcome?
  {
    switch command.action {
    case .work, .withdraw, .schedule, .sample:
      preconditionFailure("\(command.action) waits for no scan")
    case .count:
      return queue.index.hasScanned(command.mark) ? .counts(counts(isCounting: false)) : nil
    case .find(let names):
      let isHeldBack: Bool = queue.index.judgedEnd < command.jobsEnd
      return find(names, isHeldBack: isHeldBack).map(QueueOutcome.found)
    case .list(let list, let from, let limit): return .found(jobs(list, from: from, limit: limit))
    case .cancel(let job):
      guard !queue.index.awaitingNotes.contains(job.place.offset) else { return nil }
      guard write.admit(SpaceRequest(.free, bytes: Self.noteBytes)) else { throw .diskFull }
      return .changed(jobs: cancel(job, write.builder) ? 1 : 0)
    case .freeID(let id, let note, let offset):
      guard write.admit(SpaceRequest(.free, bytes: Self.noteBytes)) else { throw .diskFull }
      return .changed(jobs: free(id, blockedBy: note, of: offset, write.builder) ? 1 : 0)
    case .moment(let selection):
      let haveRun: Bool = [.retrying, .running, .dead].contains(selection)
      guard haveRun || log.stableEnd == log.offsets.upperBound else { return nil }
      return .moment(
        QueueMoment(
          jobs: log.stableEnd, notes: command.mark.notes, time: clock.earliest,
          receipt: write.newReceipt))
    case .change(var step):
      if try apply(&step, &write) { return .changed(jobs: step.count) }
      command.action = .change(step)
      return nil
    case .upcoming(let limit):
      let jobs: [WaitingJob] = queue.index.schedule.upcoming(at: clock.earliest, limit: limit)
      return find(jobs.map { .offset($0.place.offset) }, isHeldBack: false).map(QueueOutcome.found)
    }
  }

  // MARK: Looking

  func counts(isCounting: Bool) -> QueueCounts {
    let index: QueueIndex = queue.index
    let present: UInt64 = clock.earliest
    var counts = QueueCounts()
    counts.delayed = UInt64(index.schedule.delayedCount(at: present))
    (counts.running, counts.dead) = (UInt64(state.running), UInt64(index.dead.count))
    // Jobs that have come after the request may be delayed.
    let end: UInt64 = isCounting ? log.stableEnd : max(index.judgedEnd, index.plainFrom)
    let known: UInt64 = log.removed.keptCount(in: 0..<end)
    let others: UInt64 =
      counts.delayed + counts.running + counts.dead
      + UInt64(index.awaitingNotes.count + index.duplicates.count + removedByCommands.count)
    counts.ready = known - min(known, others)
    counts.oldestWait = firstDue().map { present - min(present, $0.due) } ?? 0
    counts.workers = queue.waiters.count + state.workers.count { !$0.jobs.isEmpty }
    (counts.handled, counts.failures) = (state.handled, state.failures)
    counts.duplicates = state.duplicates + UInt64(index.duplicates.count)
    counts.isCounting = isCounting
    counts.hasShrunkWindow =
      present < min(queue.shrunk.until, queue.shrunk.from + queue.settings.idWindow)
    counts.readFailure = index.scanner.failure.map { "\($0)" }
    counts.missingZone = queue.timetable.missingZone
    for schedule in queue.timetable.schedules.values {
      counts.skippedTimes[schedule.name] = schedule.skipped
    }
    return counts
  }

  /// - Parameter isHeldBack: whether an open transaction keeps the scan from jobs that were written before the request.
  private func find(_ names: [JobName], isHeldBack: Bool) -> [FoundJob]? {
    let index: QueueIndex = queue.index
    var found: [FoundJob] = []
    // The places in `found` of the jobs that may be running, by offset.
    var unsure: [UInt64: [Int]] = [:]
    for name in names {
      let offset: UInt64
      switch name {
      case .offset(let named):
        guard named < log.offsets.upperBound else { continue }
        guard named < index.judgedEnd else { return nil }
        offset = named
      case .id(let id):
        switch index.ids[id] {
        case nil:
          if isHeldBack { return nil }
          continue
        case .ended(let end, _)?:
          // A later job may have the id.
          if isHeldBack { return nil }
          found.append(FoundJob(offset: nil, state: .finished, note: end.note.offset))
          continue
        case .unfinished(let held)?:
          guard !isGone(held) else { return nil }
          offset = held
        }
      }
      guard !index.awaitingNotes.contains(offset) else { return nil }
      if hasEnded(offset) {
        found.append(FoundJob(offset: offset, state: .finished, note: nil))
      } else if let job = index.dead[offset] {
        found.append(FoundJob(job, .dead))
      } else {
        let note: UInt64? = index.retries[offset]?.job.note?.offset
        unsure[offset, default: []].append(found.count)
        found.append(FoundJob(offset: offset, state: .waiting(at: clock), note: note))
      }
    }
    for job in runningJobs(among: Array(unsure.keys)) {
      for place in job.offset.flatMap({ unsure[$0] }) ?? [] { found[place] = job }
    }
    return found
  }

  private func jobs(_ list: JobList, from offset: UInt64, limit: Int) -> [FoundJob] {
    switch list {
    case .dead: queue.index.dead.values(from: offset, limit: limit).map { FoundJob($0, .dead) }
    case .retrying:
      queue.index.retries.values(from: offset, limit: limit).map {
        FoundJob($0.job, .waiting(at: clock))
      }
    case .running:
      Array(
        runningJobs(in: offset..<UInt64.max).sorted { $0.offset ?? 0 < $1.offset ?? 0 }
          .prefix(limit))
    }
  }

  /// May have others between these offsets, too.
  private func runningJobs(among offsets: [UInt64]) -> [FoundJob] {
    guard let first = offsets.min(), let last = offsets.max() else { return [] }
    return runningJobs(in: first..<max(last, last &+ 1))
  }

  private func runningJobs(in offsets: Range<UInt64>) -> [FoundJob] {
    state.workers.flatMap { worker in
      worker.held(in: offsets).map { FoundJob($0, .running(worker: worker.name)) }
    }
  }

  private func hasEnded(_ offset: UInt64) -> Bool {
    isGone(offset) || queue.index.duplicates.contains { $0.offset == offset }
  }

  // MARK: Changing

  private mutating func cancel(_ waiting: WaitingJob, _ builder: borrowing EntryBuilder) -> Bool {
    guard waiting.place.offset < queue.index.judgedEnd, !hasEnded(waiting.place.offset) else {
      return false
    }
    for job in takeOut([waiting]) { end(job, as: .cancelled, freesID: true, builder) }
    return true
  }

  /// Takes unfinished jobs from the index, or from their workers.
  mutating func takeOut(_ jobs: [WaitingJob]) -> [TakenJob] {
    let index: QueueIndex = queue.index
    let leased: [UInt64: TakenJob] = takeFromWorkers(Set(jobs.map(\.place.offset)))
    return jobs.map { waiting in
      let offset: UInt64 = waiting.place.offset
      if let job = leased[offset] { return job }
      if let job = index.dead[offset] {
        index.dead[offset] = nil
        return job
      }
      if let retry = index.retries[offset] {
        index.remove(retry)
        return retry.job
      }
      index.schedule.withdraw(waiting)
      return TakenJob(waiting.place, id: waiting.id)
    }
  }

  /// Within the window, all jobs so far have been duplicates, so the new note changes no judgement.
  private mutating func free(
    _ id: JobID, blockedBy note: UInt64, of offset: UInt64, _ builder: borrowing EntryBuilder
  ) -> Bool {
    guard case .ended(let end, let until)? = queue.index.ids[id], end.note.offset == note,
      time < until
    else { return false }
    let job = TakenJob(RecordPlace(offset: offset, bytes: 0), id: id)
    addLastNote(of: job, .cancelled, freesID: true, builder)
    return true
  }

  private mutating func takeFromWorkers(_ offsets: Set<UInt64>) -> [UInt64: TakenJob] {
    guard let first = offsets.min(), let last = offsets.max() else { return [:] }
    var taken: [UInt64: TakenJob] = [:]
    for before in state.workers {
      let jobs: [TakenJob] = before.held(in: first..<last + 1).filter {
        offsets.contains($0.place.offset)
      }
      guard !jobs.isEmpty, var holder = worker(before.id) else { continue }
      holder.held.removeAll { offsets.contains($0.place.offset) }
      store(holder, continues: true)
      for job in jobs { taken[job.place.offset] = job }
    }
    return taken
  }

  /// The next due job that still waits. Nil also if too many others come first.
  func firstWaiting(onlyRetries: Bool = false) -> WaitingJob? {
    queue.index.schedule.firstWaiting(
      at: clock.earliest, onlyRetries: onlyRetries, removingAtMost: Self.maxRemovals,
      isGone: { isGone($0) }
    )
  }

  /// Drops the next jobs from the schedule that no longer wait. Returns whether more such jobs follow.
  func skipEndedJobs() -> Bool {
    firstWaiting() == nil && queue.index.schedule.first(at: clock.earliest) != nil
  }

  // MARK: Ids

  /// Also removes the last notes whose ids later jobs have taken. Returns whether no duplicate is left.
  mutating func removeDuplicates(atMost limit: Int = maxRemovals) -> Bool {
    let index: QueueIndex = queue.index
    drop(index.duplicates.prefix(limit))
    index.duplicates = index.duplicates.count > limit ? index.duplicates.dropFirst(limit) : []
    // A later duplicate may be one of the job that has taken the id.
    let nextDuplicate: UInt64 = index.duplicates.first?.offset ?? .max
    while let (note, job) = index.superseded.first, job < nextDuplicate {
      remove(note: note)
      index.superseded = index.superseded.count > 1 ? index.superseded.dropFirst() : []
    }
    return index.duplicates.isEmpty
  }

  /// Removes the duplicates, and then the last notes that no longer block their ids. So a new leader judges each job the same way.
  /// - Parameter maxIDs: the window shrinks to so many ids.
  /// - Returns: whether there is more to remove.
  mutating func cleanIDs(maxIDs: Int, _ write: QueueWrite) -> Bool {
    let index: QueueIndex = queue.index
    let limit: Int = write.most(upTo: Self.maxRemovals) { .removal(runs: $0) }
    guard limit > 0 else { return false }
    guard removeDuplicates(atMost: limit) else { return true }
    if index.judgedEnd >= index.nextJudged.end {
      index.judgedTime = index.nextJudged.time
      index.nextJudged = (log.offsets.upperBound, clock.earliest)
    }
    for _ in 0..<limit {
      guard let (end, until) = index.ids.oldestEnd, end.logEnd <= index.judgedEnd else {
        return false
      }
      if end.state != .superseded {
        if until > min(index.judgedTime, clock.earliest) {
          guard index.ids.endCount > maxIDs else { return false }
          if until > clock.earliest { queue.shrunk = (end.time, until) }
        }
        remove(note: end.note)
      }
      index.ids.removeOldestEnd()
    }
    return true
  }
}

extension FoundJob {
  fileprivate init(_ job: TakenJob, _ state: State) {
    self.init(offset: job.place.offset, state: state, note: job.note?.offset)
  }
}
