import ClusterProtocol
import CommitLog
import Jobs
import LogState
import Protobuf
import QueueCoordinator

/// The checks of a `QueueChange`. An entry may have the sum of several requests.
extension QueueModel {
  /// What a note may say about a job that goes on.
  private struct Outcome {
    let attempts: UInt32
    var isDead: Bool = false
    /// The least time until the next attempt, in nanoseconds.
    var pause: UInt64 = 0
    var isResult: Bool = false
    var runsAlone: Bool = false
  }

  /// Returns the labels of the outputs of the jobs that the entry ends.
  mutating func apply(_ entry: Entry, _ book: JobBook) throws -> [UInt64] {
    let before: [UInt64: Lease] = leases
    var lastNotes: [UInt64: (note: JobNote, window: IDWindow)] = [:]
    changed = entry.index
    for record in entry.notes {
      let note = try JobNote(serialized: record.value)
      (notes[record.offset], notesEnd) = (note, record.offset + 1)
      let stamp: UInt64 = book.usesTrueTime ? entry.stamp.clusterTime ?? 0 : record.timestamp
      if note.isLast {
        guard stamp >= entry.stamp.clusterTime ?? 0 else {
          throw Breach("early: the window of job \(note.offset) begins before \(entry.stamp)")
        }
        let window = IDWindow(from: stamp, length: windowLength, book)
        lastNotes[note.offset] = (note, window)
        windows[record.offset] = window
      } else {
        try follow(note, in: record, stamp: stamp, entry, book)
      }
    }
    var outputs: [UInt64] = []
    for offset in DeletionVector.offsets(in: entry.change.removedJobs) {
      let last: (note: JobNote, window: IDWindow)? = lastNotes.removeValue(forKey: offset)
      outputs += try end(offset, last?.note, last?.window, entry, book)
    }
    for offset in lastNotes.keys.sorted() {
      guard jobs[offset] == nil, book.freed.contains(labels[Int(offset)]) else {
        throw Breach("no cause: job \(offset) gets a last note, and does not end")
      }
      ids.free(offset, in: entry.index)
    }
    try removeNotes(entry)
    for worker in entry.change.workers { try release(worker, entry, book) }
    for worker in entry.change.workers { try lease(worker, after: before[worker.id], entry) }
    counts.handled += entry.change.handled
    counts.failures += entry.change.failures
    counts.duplicates += entry.change.duplicates
    return outputs
  }

  // MARK: Attempts

  private mutating func follow(
    _ note: JobNote, in record: Record, stamp: UInt64, _ entry: Entry, _ book: JobBook
  ) throws {
    guard var job = jobs[note.offset] else {
      throw Breach("a note for the finished job \(note.offset)")
    }
    // The note's own times show which outcome it has.
    let time: UInt64? = book.usesTrueTime ? record.timestamp : entry.stamp.clusterTime
    let possible: [Outcome] = outcomes(of: job, entry, book)
    guard
      let outcome = possible.first(where: {
        $0.attempts == note.attempts && $0.isDead == (note.fate == .dead)
          && ($0.isDead || $0.pause == 0 || note.until >= (time ?? 0) + $0.pause)
      })
    else {
      throw Breach(
        "no cause: job \(note.offset) with \(job.attempts) attempts gets \(note) at \(time ?? 0), not one of \(possible)"
      )
    }
    if let lease = takeBack(note.offset), outcome.isResult {
      accepted[lease.receipt, default: []].insert(note.offset)
    }
    (job.attempts, job.isDead, job.due) = (note.attempts, outcome.isDead, note.until)
    if book.usesTrueTime { job.due = stamp + outcome.pause - book.tolerance.early }
    job.stamp = stamp
    job.isDoubted = false
    job.note = record.offset
    (job.holder, job.changed, job.runsAlone) = (nil, entry.index, note.runsAlone)
    jobs[note.offset] = job
  }

  private func outcomes(of job: Job, _ entry: Entry, _ book: JobBook) -> [Outcome] {
    guard let lease = job.holder.flatMap({ leases[$0] }) else {
      let isNamed: Bool = (job.isDead ? book.redriven : book.retried).contains(job.sent.label)
      return isNamed ? [Outcome(attempts: job.isDead ? 0 : job.attempts)] : []
    }
    let limits: QueueSettings = settings.effective
    let failure = Outcome(
      attempts: job.attempts + 1, isDead: job.attempts + 1 >= limits.maxAttempts)
    var all: [Outcome] = results(for: job, book).compactMap { result in
      var outcome: Outcome = failure
      switch result.kind {
      case .handled: return nil
      case .failed, .crashed: outcome.pause = UInt64(limits.retryDelayMs) * 750_000 << job.attempts
      case .rejected: outcome.isDead = true
      case .retryAfter(let milliseconds, _):
        outcome = Outcome(attempts: job.attempts, pause: UInt64(milliseconds) * 1_000_000)
      }
      outcome.isResult = true
      return outcome
    }
    let hasExpired: Bool = !lease.isVoid && hasExpired(lease, entry, book)
    // The same entry may cancel the lease's other jobs first.
    let removed: Set<UInt64> = Set(DeletionVector.offsets(in: entry.change.removedJobs))
    let held: Int = lease.offsets.count { !removed.contains($0) }
    if hasExpired, held == 1 || lease.size == 1 { all.append(failure) }
    if hasExpired && lease.size > 1 || isGivenUp(lease, book) {
      all.append(Outcome(attempts: job.attempts))
    }
    return all
  }

  /// What the job's holder has sent with its current receipt.
  private func results(for job: Job, _ book: JobBook) -> [JobBook.Result] {
    guard let lease = job.holder.flatMap({ leases[$0] }), !lease.isVoid else { return [] }
    return book.results[lease.receipt]?.filter { $0.label == job.sent.label } ?? []
  }

  private func isGivenUp(_ lease: Lease, _ book: JobBook) -> Bool {
    lease.isVoid || book.results[lease.receipt] != nil || book.left.contains(lease.receipt.instance)
  }

  /// A new leader gives each lease its full time again.
  private func hasExpired(_ lease: Lease, _ entry: Entry, _ book: JobBook) -> Bool {
    let began: UInt64 = max(lease.began, entry.termBegan)
    var renewed: UInt64 = began
    if let last = book.renewals[lease.receipt], last.term == entry.term,
      last.time < entry.stamp.time
    {
      renewed = max(began, last.time)
    }
    return entry.stamp.time
      >= min(
        renewed + UInt64(JobBook.leaseMs) * 1_000_000,
        began + UInt64(JobBook.processingLimitMs) * 1_000_000)
  }

  private mutating func takeBack(_ offset: UInt64) -> Lease? {
    guard let worker = jobs[offset]?.holder else { return nil }
    jobs[offset]?.holder = nil
    leases[worker]?.offsets.removeAll { $0 == offset }
    return leases[worker]
  }

  // MARK: Ends

  /// Returns the labels of the job's outputs.
  private mutating func end(
    _ offset: UInt64, _ note: JobNote?, _ window: IDWindow?, _ entry: Entry, _ book: JobBook
  ) throws -> [UInt64] {
    guard let job = jobs[offset] else { throw Breach("job \(offset) ends twice") }
    let (label, verdict): (UInt64, IDModel.Verdict) = (
      job.sent.label, ids.verdict(offset, job.sent.id)
    )
    let complete: [JobBook.Result] = results(for: job, book).filter {
      $0.isHandled && entry.labels.isSuperset(of: $0.outputs)
    }
    let outputs: [UInt64] = complete.map(\.outputs).first { !$0.isEmpty } ?? []
    var fates: [JobNote.Fate] = complete.isEmpty ? [] : [.handled]
    if outputs.isEmpty, book.cancelled.contains(label) { fates.append(.cancelled) }
    if job.isDead, book.discarded.contains(label) { fates.append(.discarded) }
    if let note { fates.removeAll { $0 != note.fate } }
    let states: Set<JobChangeStep.Selection> =
      job.isDead
      ? [.all, .dead]
      : job.holder != nil
        ? [.all, .running]
        : job.note != nil ? [.all, .ready, .retrying] : [.all, .ready, .delayed]
    let isPurged: Bool =
      note == nil && outputs.isEmpty && book.purged[label]?.isDisjoint(with: states) == false
    guard !fates.isEmpty || isPurged || note == nil && verdict != .kept else {
      throw Breach(
        "lost: job \(offset) (id \(job.sent.id ?? "none")) is removed without an outcome or a command"
      )
    }
    if let lease = takeBack(offset), !complete.isEmpty {
      accepted[lease.receipt, default: []].insert(offset)
    }
    jobs[offset] = nil
    guard !isPurged else {
      ids.purge(offset, job.sent.id)
      return []
    }
    let heir: UInt64? = outputs.first {
      book.sent[Int($0)].log == name && book.sent[Int($0)].id == job.sent.id
    }
    let frees: Bool? = fates.contains(.cancelled) ? (fates.count == 1 ? true : nil) : heir != nil
    let end = IDModel.End(index: entry.index, window: window, freesID: frees, heir: heir)
    ids.decide(offset, job.sent.id, fates.isEmpty ? .dropped : verdict, end: end)
    return outputs
  }

  private mutating func removeNotes(_ entry: Entry) throws {
    var endsWindow: Bool = false
    for offset in DeletionVector.offsets(in: entry.change.removedNotes) {
      guard let note = notes.removeValue(forKey: offset), jobs[note.offset]?.note != offset else {
        throw Breach("note \(offset) is removed twice, or while its job needs it")
      }
      guard let until = windows.removeValue(forKey: offset)?.earliestEnd else { continue }
      endsWindow = true
      if until > max(lastWritten, entry.stamp.clusterTime ?? .max) {
        throw Breach("early: the window of job \(note.offset) ends at \(entry.stamp), not \(until)")
      }
    }
    if endsWindow { ids.pass(entry.stamp.clusterTime ?? .max) }
    if let offset = notes.filter({ !$1.isLast && jobs[$1.offset]?.note != $0 }).keys.min() {
      throw Breach("the outdated note \(offset) stays")
    }
  }

  // MARK: Leases

  /// Checks the jobs that a worker loses without a note.
  private mutating func release(_ worker: QueueWorker, _ entry: Entry, _ book: JobBook) throws {
    guard let old = leases[worker.id] else { return }
    let kept: [UInt64] = worker.receipt == old.receipt.number ? worker.held.map(\.place.offset) : []
    for offset in old.offsets where !kept.contains(offset) {
      guard isGivenUp(old, book) else {
        throw Breach("no cause: \(worker.name) loses the running job \(offset)")
      }
      _ = takeBack(offset)
      jobs[offset]?.changed = entry.index
    }
    if worker.receipt != old.receipt.number { leases[worker.id] = nil }
  }

  private mutating func lease(_ worker: QueueWorker, after old: Lease?, _ entry: Entry) throws {
    let held: [TakenJob] = worker.held
    guard worker.receipt != 0, let instance = UInt64(worker.name) else { return }
    let receipt = JobBook.Receipt(instance: instance, number: worker.receipt)
    if let lease = leases[worker.id], old?.receipt == receipt, granted[receipt]?.isEmpty == false {
      guard lease.offsets.sorted() == held.map(\.place.offset).sorted() else {
        throw Breach("the receipt \(receipt) has \(held), not \(lease.offsets)")
      }
      return
    }
    guard granted[receipt]?.isEmpty != false else { throw Breach("\(receipt) is used again") }
    for taken in held { try begin(taken, among: held.count, by: worker.id, entry) }
    granted[receipt] = held
    leases[worker.id] = Lease(
      receipt: receipt, offsets: held.map(\.place.offset), size: held.count, began: entry.stamp.time
    )
  }

  private mutating func begin(
    _ taken: TakenJob, among count: Int, by worker: UInt64, _ entry: Entry
  )
    throws
  {
    let offset: UInt64 = taken.place.offset
    guard let job = jobs[offset], !job.isDead, offset < stableEnd, !settings.isPaused else {
      throw Breach("job \(offset) begins, but is finished, dead, behind a transaction or paused")
    }
    guard job.holder == nil else { throw Breach("two workers: job \(offset) is running") }
    guard job.isDoubted || job.due <= entry.stamp.clusterTime ?? 0 else {
      throw Breach("early: job \(offset) is due at \(job.due), and begins at \(entry.stamp)")
    }
    guard ids.verdict(offset, job.sent.id) != .dropped else {
      throw Breach("not dropped: job \(offset) repeats the id \(job.sent.id ?? "")")
    }
    guard taken.attempts == job.attempts, taken.note?.offset == job.note,
      count == 1 || !job.runsAlone
    else { throw Breach("\(taken) begins in a batch of \(count), but it is \(job)") }
    ids.decide(offset, job.sent.id, .kept)
    jobs[offset]?.holder = worker
    jobs[offset]?.changed = entry.index
  }
}
