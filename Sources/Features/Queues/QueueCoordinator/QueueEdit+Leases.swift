import ClusterProtocol
import Jobs
import LogState
import Raft
import Replication

/// The beginning of leases, and their end without a result.
extension QueueEdit {
  /// A grant has no further job once it has so many bytes.
  private static let maxGrantBytes: Int = 2 << 20
  /// A write ends no further leases once they have had so many jobs.
  private static let maxExpiredJobs: Int = 10_000

  mutating func expireLeases(_ write: inout QueueWrite) {
    if write.limits.isCrowded(workers: write.totals.workers) { queue.leases.makeRoom(at: now) }
    var jobs: Int = 0
    for (id, busy) in queue.leases.expired(at: now) {
      guard jobs < Self.maxExpiredJobs, write.storesResults else {
        return queue.leases.end(id)
      }
      guard let worker = worker(id) else { continue }
      jobs += 1 + worker.jobCount
      write.take(Self.leaseBytes + UInt64(worker.jobCount) * 2 * Self.noteBytes)
      expire(worker, busy: busy, &write)
      flushIfLarge(to: &write.builder)
    }
  }

  mutating func expire(_ worker: QueueWorker, busy: UInt64, _ write: inout QueueWrite) {
    let isVoid: Bool = worker.isVoid(in: write.histories.current)
    let isOverdue: Bool = busy >= UInt64(queue.settings.processingLimitMs) * 1_000_000
    let cause: String =
      isOverdue
      ? "took longer than the processing limit of \(queue.settings.processingLimitMs) ms"
      : "was silent for longer than its lease of \(worker.leaseMs) ms"
    let error: String = "the worker \"\(worker.name)\" \(cause)"
    for job in worker.held {
      if isVoid {
        returnToFront(job)
      } else {
        _ = blame(job, of: worker, error, hasDied: !isOverdue, &write)
      }
    }
    var rest: QueueWorker = worker
    if isVoid || worker.jobs.isEmpty { rest.receipt = 0 }
    rest.jobs = []
    store(rest)
  }

  /// Gives the due jobs to the workers that wait.
  /// - Parameter newNoteBytes: by how much the queue's notes have grown since the disks are full.
  mutating func grantJobs(newNoteBytes: UInt64, _ write: inout QueueWrite) {
    var firstAttempts: Int = .max
    if write.isDiskFull {
      // A retry's note replaces an earlier one, but each first attempt may add one.
      let others: Int = running
      firstAttempts = write.most(upTo: write.limits.runningJobs) { (count: Int) -> SpaceRequest in
        var request: SpaceRequest = .init(.advance)
        request.notes = newNoteBytes + UInt64(others + count - 1) * Self.shortNoteBytes
        return request
      }
    }
    var mustSuspectsWait: Bool = false
    while !queue.waiters.isEmpty, write.totals.running < write.limits.runningJobs,
      write.storesResults
    {
      let hasOthers: Bool = firstDue(onlyRetries: firstAttempts == 0) != nil
      let suspect = mustSuspectsWait || queue.index.suspects.isEmpty ? nil : takeSuspect(write)
      mustSuspectsWait = suspect == nil && !queue.index.suspects.isEmpty
      guard let waiter = suspect?.waiter ?? (hasOthers ? queue.waiters.removeFirst() : nil) else {
        break
      }
      var grant: QueueGrant = waiter.grant
      grant.receipt = write.newReceipt
      grant.jobs = suspect.map { [$0.job] } ?? take(waiter.request.maxJobs, &firstAttempts)
      var new = QueueWorker()
      new.holdsSuspect = suspect != nil
      (new.id, new.name, new.held) = (waiter.worker, waiter.request.name, grant.jobs)
      (new.receipt, new.previousReceipt) = (grant.receipt, waiter.request.receipt)
      let kept: UInt32 = waiter.request.leaseMs ?? worker(waiter.worker)?.leaseMs ?? 0
      new.leaseMs = kept > 0 ? kept : WorkerRequest.defaultLeaseMs
      store(new)
      // The numbers of a lease are varints.
      write.take(6 * UInt64(new.jobs.count))
      write.totals.running += grant.jobs.count
      write.grants += 1
      write.answer(waiter.id, .work(grant))
      flushIfLarge(to: &write.builder)
    }
    lacksRoom = firstAttempts == 0 && firstDue() != nil
  }

  /// Moves the suspects before that job to their own line.
  func firstDue(onlyRetries: Bool = false) -> WaitingJob? {
    while let job = firstWaiting(onlyRetries: onlyRetries) {
      let offset: UInt64 = job.place.offset
      // An unreadable job is set aside in the next write.
      guard offset >= queue.index.scanner.unreadableEnd else { return nil }
      guard job.kind == .retry, queue.index.retries[offset]?.isSuspect == true else { return job }
      queue.index.suspects.append(offset)
      queue.index.schedule.removeFirst(job)
    }
    return nil
  }

  /// - Parameter firstAttempts: how many of the jobs may be others than retries.
  private func take(_ count: Int, _ firstAttempts: inout Int) -> [TakenJob] {
    let index: QueueIndex = queue.index
    var (jobs, bytes): ([TakenJob], Int) = ([], 0)
    while jobs.count < max(1, count), let next = firstDue(onlyRetries: firstAttempts == 0) {
      let retry: JobRetry? = next.kind == .retry ? index.retries[next.place.offset] : nil
      bytes += Int(next.place.bytes)
      guard jobs.isEmpty || retry?.runsAlone != true && bytes <= Self.maxGrantBytes else { break }
      index.schedule.removeFirst(next)
      jobs.append(retry?.job ?? TakenJob(next.place, id: next.id))
      if next.kind != .retry { firstAttempts -= 1 }
      guard let retry else { continue }
      index.retries[next.place.offset] = nil
      if retry.runsAlone { break }
    }
    return jobs
  }
}
