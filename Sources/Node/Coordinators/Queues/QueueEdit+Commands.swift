import ClusterProtocol
import CommitLog
import Jobs
import LogState
import Raft
import Replication

/// The requests of operators, and the end of the ids' windows. Commands wait until the index has what was written before them.
extension QueueEdit {
  /// An entry removes at most so many duplicates, and so many notes of ids.
  private static let maxRemovals: Int = 16_384

  /// Must come before the workers' turns, while the leases are those of `state`.
  mutating func runCommands(at clock: UInt64, _ write: inout QueueWrite) {
    for command in exchange(&queue.commands, with: []) {
      let isScanned: Bool = queue.index.hasScanned(command.mark)
      do throws(CommandRefusal) {
        if isScanned, let outcome = try run(command.action, at: clock, &write) {
          write.answer(command.id, outcome)
        } else if command.deadline > now {
          queue.commands.append(command)
        } else {
          guard case .count = command.action else { throw .queue(.notReady) }
          write.answer(command.id, .counts(counts(at: clock, isCounting: true)))
        }
      } catch {
        write.refuse(command.id, error)
      }
      flushIfLarge(to: &write.builder)
    }
  }

  /// Returns nil if a note that it needs is not scanned yet.
  private mutating func run(
    _ action: QueueRequest.Action, at clock: UInt64, _ write: inout QueueWrite
  ) throws(CommandRefusal) -> QueueOutcome? {
    switch action {
    case .work, .withdraw: preconditionFailure("\(action) is no command of an operator")
    case .count: return .counts(counts(at: clock, isCounting: false))
    case .find(let names): return find(names, at: clock).map(QueueOutcome.found)
    case .list(let list, let from, let limit):
      return .found(jobs(list, from: from, limit: limit, at: clock))
    case .cancel(let job):
      guard write.takesCommands else { throw .diskFull }
      guard !queue.index.awaitingNotes.contains(job.place.offset) else { return nil }
      return .changed(jobs: cancel(job, write.builder) ? 1 : 0)
    case .redrive(let offsets, let discards):
      guard write.takesCommands, discards || write.admit(records: 128 * UInt64(offsets.count))
      else { throw .diskFull }
      return .changed(jobs: offsets.count { redrive($0, discards: discards, write.builder) })
    }
  }

  // MARK: Looking

  private func counts(at clock: UInt64, isCounting: Bool) -> QueueCounts {
    let index: QueueIndex = queue.index
    var counts = QueueCounts()
    counts.delayed = UInt64(index.schedule.delayedCount(at: clock))
    (counts.running, counts.dead) = (UInt64(state.running), UInt64(index.dead.count))
    // Jobs that have come after the request may be delayed.
    let end: UInt64 = isCounting ? log.stableEnd : max(index.judgedEnd, index.plainFrom)
    let known: UInt64 = log.removed.keptCount(in: 0..<end)
    let others: UInt64 =
      counts.delayed + counts.running + counts.dead
      + UInt64(index.awaitingNotes.count + index.duplicates.count)
    counts.ready = known - min(known, others)
    counts.oldestWait = firstDue(at: clock).map { clock - min(clock, $0.due) } ?? 0
    counts.workers = queue.waiters.count + state.workers.count { !$0.jobs.isEmpty }
    (counts.handled, counts.failures) = (state.handled, state.failures)
    counts.duplicates = state.duplicates + UInt64(index.duplicates.count)
    (counts.isCounting, counts.hasShrunkWindow) = (isCounting, clock < queue.shrunkUntil)
    return counts
  }

  private func find(_ names: [JobName], at clock: UInt64) -> [FoundJob]? {
    let index: QueueIndex = queue.index
    var found: [FoundJob] = []
    // The places in `found` of the jobs that may be running, by offset.
    var unsure: [UInt64: [Int]] = [:]
    for name in names {
      let offset: UInt64
      switch name {
      case .offset(let named):
        guard named < log.stableEnd else { continue }
        offset = named
      case .id(let id):
        guard let holder = index.ids[id] else { continue }
        switch holder {
        case .ended(let end):
          found.append(FoundJob(offset: nil, state: .finished, note: end.note.offset))
          continue
        case .unfinished(let held):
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
    guard let first = unsure.keys.min(), let last = unsure.keys.max() else { return found }
    for job in runningJobs(in: first..<last + 1) {
      for place in job.offset.flatMap({ unsure[$0] }) ?? [] { found[place] = job }
    }
    return found
  }

  private func jobs(_ list: JobList, from offset: UInt64, limit: Int, at clock: UInt64)
    -> [FoundJob]
  {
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
    let (index, offset): (QueueIndex, UInt64) = (queue.index, waiting.place.offset)
    guard offset < index.judgedEnd, !hasEnded(offset) else { return false }
    var job = TakenJob(waiting.place, id: waiting.id)
    if let dead = index.dead[offset] {
      (job, index.dead[offset]) = (dead, nil)
    } else if let retry = index.retries[offset] {
      (job, index.retries[offset]) = (retry.job, nil)
      index.schedule.withdraw(offset, due: retry.due)
    } else if let leased = takeFromWorker(offset) {
      job = leased
    } else if !waiting.isImmediate {
      index.schedule.withdraw(offset, due: waiting.due)
    }
    end(job, as: .cancelled, freesID: true, builder)
    return true
  }

  private mutating func takeFromWorker(_ offset: UInt64) -> TakenJob? {
    for before in state.workers {
      guard let job = before.held(in: offset..<offset + 1).first, var holder = worker(before.id)
      else { continue }
      holder.held.removeAll { $0 == job }
      store(holder, continues: true)
      return job
    }
    return nil
  }

  private mutating func redrive(_ offset: UInt64, discards: Bool, _ builder: borrowing EntryBuilder)
    -> Bool
  {
    guard var job = queue.index.dead[offset] else { return false }
    queue.index.dead[offset] = nil
    if discards {
      end(job, as: .discarded, freesID: false, builder)
    } else {
      job.attempts = 0
      putBack(job)
    }
    return true
  }

  // MARK: Ids

  /// Removes the duplicates, and then the last notes whose windows have ended. So a new leader judges each job the same way.
  /// - Parameter maxIDs: the window shrinks to so many ids.
  /// - Returns: whether there is more to remove.
  mutating func cleanIDs(at clock: UInt64, maxIDs: Int) -> Bool {
    let index: QueueIndex = queue.index
    drop(index.duplicates.prefix(Self.maxRemovals))
    index.duplicates =
      index.duplicates.count > Self.maxRemovals ? index.duplicates.dropFirst(Self.maxRemovals) : []
    guard index.duplicates.isEmpty else { return true }
    if index.judgedEnd >= queue.nextJudged.end {
      queue.judgedTime = queue.nextJudged.time
      queue.nextJudged = (log.offsets.upperBound, clock)
    }
    for _ in 0..<Self.maxRemovals {
      guard let end = index.ids.oldestEnd, end.logEnd <= index.judgedEnd else { return false }
      if end.until > min(queue.judgedTime, clock) {
        guard index.ids.endCount > maxIDs else { return false }
        if end.until > clock { queue.shrunkUntil = end.until }
      }
      index.ids.removeOldestEnd()
      remove(note: end.note)
    }
    return true
  }
}

extension FoundJob {
  fileprivate init(_ job: TakenJob, _ state: State) {
    self.init(offset: job.place.offset, state: state, note: job.note?.offset)
  }
}
