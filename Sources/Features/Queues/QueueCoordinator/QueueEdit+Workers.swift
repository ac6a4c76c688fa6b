import ClusterProtocol
import CommitLog
import Jobs
import LogState
import Mutants
import Raft
import Replication

/// The workers' requests. Each has the receipt of its worker's last response:
///
/// - The worker's newest receipt: its results count, and it may get new jobs, with a new receipt.
/// - The receipt before that: it is a repeat, and gets the same jobs again.
/// - Any other: it is a late copy, and changes nothing.
extension QueueEdit {
  /// About the size of a worker in an entry.
  static let leaseBytes: UInt64 = 128
  /// The size of a note without its error.
  static let noteBytes: UInt64 = 96
  /// The most that it takes on a full disk, where its error is cut.
  static let shortNoteBytes: UInt64 = 256

  mutating func serveWorkers(
    among arrivals: [(id: UInt64, action: QueueRequest.Action)], _ mark: QueueMark,
    _ write: inout QueueWrite
  ) {
    for (id, action) in arrivals {
      if case .work(let request) = action {
        do throws(CommandRefusal) { try serve(request, id: id, mark: mark, &write) } catch {
          write.refuse(id, error)
        }
        // The builder has to know these ids before it checks those of the next worker.
        if request.outputs?.verdicts.isEmpty == false { flush(to: &write.builder) }
        flushIfLarge(to: &write.builder)
      } else if case .withdraw(let call) = action {
        if let waiter = queue.waiters.remove(call: call) {
          write.answer(waiter.id, .work(waiter.grant))
        }
        write.answer(id, .changed(jobs: 0))
      }
    }
  }

  private mutating func serve(
    _ request: WorkerRequest, id: UInt64, mark: QueueMark, _ write: inout QueueWrite
  ) throws(CommandRefusal) {
    let key: UInt64 = queue.workerID(of: request)
    guard request.purpose != .extend else {
      return write.answer(id, .work(extend(key, request, write)))
    }
    // If the whole has waited in vain, some of its results may still fit.
    let isAdmitted: Bool = write.admit(request.space)
    guard isAdmitted || write.admit(SpaceRequest(.advance, bytes: Self.leaseBytes)) else {
      throw .diskFull
    }
    if let old = worker(key), old.isVoid(in: write.histories.current) {
      expire(old, busy: 0, &write)
    }
    var grant = QueueGrant(receipt: request.receipt, notAccepted: request.results.map(\.offset))
    if let known = worker(key) {
      let isRepeat: Bool = request.receipt == known.previousReceipt
      if request.receipt == known.receipt || isRepeat && Mutant.repeatTakesNewJobs.isOn {
        try settle(known, request, isAdmitted: isAdmitted, &grant, &write)
      } else if isRepeat, request.purpose == .leave {
        // The worker has not seen these jobs.
        for job in known.held { returnToFront(job, mark: known.keptMark) }
      } else {
        // If a late copy has taken the worker's place, the receipt leads the worker to the jobs of that copy.
        grant.receipt = isRepeat || known.jobs.isEmpty ? known.receipt : known.previousReceipt
        if isRepeat { grant.jobs = known.held }
        return write.answer(id, .work(grant))
      }
    } else if write.totals.workers + queue.waiters.count >= write.limits.workers,
      queue.waiters[key] == nil
    {
      throw .queue(.tooManyWorkers(limit: write.limits.workers))
    }
    if let earlier = queue.waiters.remove(key) { write.answer(earlier.id, .work(earlier.grant)) }
    guard request.purpose == .leave else {
      var waiting: WorkerRequest = request
      (waiting.results, waiting.outputs) = ([], nil)
      let deadline: Instant = now + UInt64(request.waitMs) * 1_000_000
      return queue.waiters.add(
        .init(id: id, worker: key, request: waiting, grant: grant, deadline: deadline, mark: mark))
    }
    // It stays for a while, with a receipt that no request on its way has.
    var left = QueueWorker()
    (left.id, left.receipt, left.previousReceipt, grant.receipt) = (
      key, write.newReceipt, write.newReceipt, write.newReceipt
    )
    store(left)
    write.answer(id, .work(grant))
  }

  /// The lease was renewed when the request arrived.
  private mutating func extend(_ key: UInt64, _ request: WorkerRequest, _ write: QueueWrite)
    -> QueueGrant
  {
    guard var known = worker(key), known.receipt == request.receipt, !known.jobs.isEmpty,
      !known.isVoid(in: write.histories.current)
    else { return QueueGrant(receipt: request.receipt, hasLeaseEnded: true) }
    if let lease = request.leaseMs, lease != known.leaseMs, write.storesResults {
      known.leaseMs = lease
      store(known, continues: true)
    }
    return QueueGrant(receipt: request.receipt)
  }

  // MARK: Results

  /// Stores the results, and gives back the worker's other jobs. If it throws, the worker keeps the jobs that have not ended.
  private mutating func settle(
    _ worker: QueueWorker, _ request: WorkerRequest, isAdmitted: Bool, _ grant: inout QueueGrant,
    _ write: inout QueueWrite
  ) throws(CommandRefusal) {
    let appends: [AppendBatch.AtomicRequest] = request.outputs?.requests ?? []
    if Mutant.lostJobKeepsOutputs.isOn, worker.jobs.isEmpty, let owner = request.outputs,
      write.builder.refusal(ofOutputs: appends, by: request.subject, unlimited: [log.id]) == nil
    {
      add(appends, from: owner)
    }
    guard !worker.jobs.isEmpty else { return }
    var held = [UInt64: TakenJob](worker.held.map { ($0.place.offset, $0) }) { first, _ in first }
    var accepted: [JobVerdict] = request.results.filter { held[$0.offset] != nil }
    if write.isDiskFull { accepted = accepted.map(\.withShortError) }
    grant.notAccepted.removeAll { held[$0] != nil }
    var refusal: CommandRefusal? = try refusal(of: accepted, in: request, by: worker.id, &write)
    let storesOutputs: Bool = refusal == nil
    var stored: [AppendBatch.AtomicRequest] = []
    for result in accepted where storesOutputs || !result.needsRoomForRecords {
      guard let job = held[result.offset] else { continue }
      let note: UInt64 = result.noteBytes(hasID: job.id != .missing)
      guard isAdmitted || note == 0 || write.admit(SpaceRequest(.advance, bytes: note)) else {
        refusal = .diskFull
        continue
      }
      held[result.offset] = nil
      stored += appends[result.outputs]
      if store(result.kind, of: job, by: worker, outputs: appends[result.outputs], &write) {
        grant.died.append(result.offset)
      }
    }
    if let owner = request.outputs, !stored.isEmpty { add(stored, from: owner) }
    var rest: QueueWorker = worker
    rest.held = held.values.sorted { $0.place.offset < $1.place.offset }
    if let refusal {
      if rest.jobCount < worker.jobCount { store(rest) }
      throw refusal
    }
    write.take(UInt64(rest.jobCount) * QueueEdit.noteBytes)
    // A worker that never answers a job must not get it again and again, before all others.
    for job in rest.held {
      let mark: Mark = worker.keptMark
      if request.purpose == .leave {
        returnToFront(job, mark: mark)
      } else {
        putBack(job, mark: mark)
      }
    }
    (grant.unanswered, rest.jobs) = (rest.jobCount, [])
    store(rest)
  }

  /// Why the results with outputs must wait. Throws if some are refused for good: the request then comes again as a whole.
  /// - Parameter worker: its id.
  private func refusal(
    of results: [JobVerdict], in request: WorkerRequest, by worker: UInt64,
    _ write: inout QueueWrite
  ) throws(CommandRefusal) -> CommandRefusal? {
    guard results.contains(where: \.needsRoomForRecords) else { return nil }
    guard write.admit(SpaceRequest(.add, bytes: request.outputBytes)) else { return .diskFull }
    let appends: [AppendBatch.AtomicRequest] = request.outputs?.requests ?? []
    var unlimited: Set<UInt64> = [log.id]
    func failure(_ some: [JobVerdict]) -> LogFailure? {
      let outputs: [AppendBatch.AtomicRequest] = some.flatMap { appends[$0.outputs] }
      return outputs.isEmpty
        ? nil : write.builder.refusal(ofOutputs: outputs, by: request.subject, unlimited: unlimited)
    }
    guard failure(results) != nil else { return nil }
    unlimited = write.queues(waitingFor: log.id)
    // If no job is refused alone, each has created its missing logs.
    let refused: [RefusedOutputs] = results.compactMap { result in
      failure([result]).map { RefusedOutputs(offset: result.offset, failure: $0) }
    }
    guard refused.allSatisfy({ $0.fullQueue != nil }) else { throw .queue(.outputs(refused)) }
    let awaited: [UInt64] = refused.compactMap { $0.fullQueue.flatMap(write.builder.find)?.id }
    queue.awaitedQueues[worker] = awaited.isEmpty ? nil : Set(awaited)
    return refused.isEmpty ? nil : .queue(.outputs(refused))
  }

  /// Returns whether the job is dead.
  private mutating func store(
    _ kind: JobVerdict.Kind, of job: TakenJob, by worker: QueueWorker,
    outputs: ArraySlice<AppendBatch.AtomicRequest>, _ write: inout QueueWrite
  ) -> Bool {
    switch kind {
    case .handled:
      let reuses: Bool = job.id != .missing && outputs.contains { has(job.id, $0) }
      end(job, as: .handled, freesID: reuses, write.builder)
    case .retryAfter(let milliseconds, let reason):
      putBack(job, after: UInt64(milliseconds) * 1_000_000, reason)
    case .failed(let error): return fail(job, error)
    case .crashed(let error): return blame(job, of: worker, error, hasDied: true, &write)
    case .rejected(let error): return fail(job, error, isFinal: true)
    }
    return false
  }

  /// Whether an output is a job of this queue with the id.
  private func has(_ id: JobID, _ output: AppendBatch.AtomicRequest) -> Bool {
    guard output.log == log.name else { return false }
    var records: BatchRecords = output.records
    while let record = records.next() {
      if JobHeaders(record.headers).id.map(queue.settings.id) == id { return true }
    }
    return false
  }
}

extension JobVerdict {
  fileprivate var outputs: Range<Int> {
    if case .handled(let outputs) = kind { outputs } else { 0..<0 }
  }

  fileprivate var needsRoomForRecords: Bool { !outputs.isEmpty || Mutant.jobEndNeedsSpace.isOn }

  fileprivate var withShortError: JobVerdict {
    switch kind {
    case .handled: self
    case .failed(let text): JobVerdict(offset, .failed(Self.shortened(text)))
    case .crashed(let text): JobVerdict(offset, .crashed(Self.shortened(text)))
    case .rejected(let text): JobVerdict(offset, .rejected(Self.shortened(text)))
    case .retryAfter(let pause, let text):
      JobVerdict(offset, .retryAfter(milliseconds: pause, Self.shortened(text)))
    }
  }

  private static func shortened(_ error: String) -> String {
    var bytes: UInt64 = QueueEdit.noteBytes
    return String(
      error.prefix { (character: Character) -> Bool in
        bytes += UInt64(character.utf8.count)
        return bytes <= QueueEdit.shortNoteBytes
      })
  }

  /// About the size of the note that it adds.
  func noteBytes(hasID: Bool) -> UInt64 {
    switch kind {
    case .handled: hasID ? QueueEdit.noteBytes : 0
    case .failed(let text), .crashed(let text), .rejected(let text), .retryAfter(_, let text):
      QueueEdit.noteBytes + UInt64(text.utf8.count)
    }
  }
}

extension WorkerRequest {
  /// For its lease and its results, without their outputs. Errors count as cut, since they are if space is short.
  var space: SpaceRequest {
    let bytes: UInt64 = results.reduce(QueueEdit.leaseBytes) {
      $0 + min($1.noteBytes(hasID: true), QueueEdit.shortNoteBytes)
    }
    return SpaceRequest(.advance, bytes: bytes)
  }

  /// About the disk space of its outputs.
  var outputBytes: UInt64 { UInt64(outputs?.batch.maxEntryBytes ?? 0) }
}
