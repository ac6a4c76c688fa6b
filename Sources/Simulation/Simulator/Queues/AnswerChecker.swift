import ClusterProtocol
import CommitLog
import Jobs
import QueueCoordinator
import Raft
import Replication
import SimulatedDisk

/// Compares the answers to a client of the queues with the committed entries.
struct AnswerChecker {
  /// A worker that has waited for so long gets a job if one is ready. A new leader has read the queue by then.
  static let longWaitMs: UInt32 = 400

  let checker: QueueChecker
  let book: JobBook
  let now: UInt64
  /// Until when a fault may have kept a leader from reading its queues, or from writing.
  let troubledUntil: UInt64

  func check(_ call: QueueCall) throws {
    try checkAppend(call)
    guard let asked = call.asked, let queue = checker.queues[asked.queue],
      let arrival = call.arrival
    else { return }
    switch (asked.action, call.answer) {
    case (.work(let request), .work(let grant)?):
      try check(grant, for: request, queue, arrival)
      // Other answers come at once, and only wait for a commit.
      if !call.isReplaced, grant.receipt == request.receipt {
        try checkWait(grant, request, queue, arrival)
      }
    case (.work(let request), nil): try checkRefusal(call, of: request, queue)
    case (.count, .counts(let counts)?): try check(counts, queue, arrival)
    case (.find(let names), .found(let found)?): try check(found, for: names, queue, arrival)
    case (.list(let list, let from, let limit), .found(let found)?) where isQuiet(queue, arrival):
      let expected: [UInt64] = queue.jobs.filter { $0 >= from && Self.list(of: $1) == list }.keys
        .sorted()
      guard found.map(\.offset) == Array(expected.prefix(limit)) else {
        throw Breach("\(queue.name) lists \(found) as \(list), not \(expected)")
      }
    case (.cancel(let job), .changed?) where queue.jobs[job.place.offset] != nil:
      throw Breach("job \(job.place.offset) of \(queue.name) is cancelled, and stays")
    case (.change(let step), .changed?) where !step.isDryRun:
      guard case .purge(.all, _) = step.kind,
        let job = step.candidates.first(where: { queue.jobs[$0.offset] != nil })
      else { break }
      throw Breach("job \(job.offset) of \(queue.name) is purged, and stays")
    default: break
    }
  }

  private static func list(of job: QueueModel.Job) -> JobList? {
    job.isDead ? .dead : job.holder != nil ? .running : job.note != nil ? .retrying : nil
  }

  private func checkAppend(_ call: QueueCall) throws {
    for (label, offset) in zip(call.firstLabels, call.offsets) where checker.places[label] != offset
    {
      throw Breach("record \(label) is acknowledged at offset \(offset), where it is not")
    }
    guard call.failure?.isNotWritten == true else { return }
    for label in call.labels {
      book.sent[Int(label)].isRefused = true
      if checker.places[label] != nil { throw Breach("the refused record \(label) is stored") }
    }
  }

  // MARK: Workers

  private func check(
    _ grant: QueueGrant, for request: WorkerRequest, _ queue: QueueModel,
    _ arrival: QueueCall.Arrival
  ) throws {
    let receipt = JobBook.Receipt(instance: request.instance, number: request.receipt)
    guard request.purpose != .extend else {
      if !grant.hasLeaseEnded { book.renewals[receipt] = (arrival.time, arrival.term) }
      return
    }
    for result in request.results
    where !grant.notAccepted.contains(result.offset)
      && queue.accepted[receipt]?.contains(result.offset) != true
    {
      throw Breach("the result of \(receipt) for job \(result.offset) is accepted, but not stored")
    }
    let leased: [TakenJob] =
      queue.granted[.init(instance: request.instance, number: grant.receipt)] ?? []
    guard grant.jobs.allSatisfy(leased.contains), grant.jobs.count <= request.maxJobs else {
      throw Breach("\(receipt) gets \(grant), but the committed lease has \(leased)")
    }
  }

  private func checkWait(
    _ grant: QueueGrant, _ request: WorkerRequest, _ queue: QueueModel, _ arrival: QueueCall.Arrival
  ) throws {
    let receipt = JobBook.Receipt(instance: request.instance, number: request.receipt)
    guard grant.jobs.isEmpty, request.purpose == .next, arrival.time > troubledUntil,
      now >= arrival.time + UInt64(Self.longWaitMs) * 1_000_000, request.waitMs >= Self.longWaitMs,
      let times = times(since: arrival), let server = arrival.server,
      checker.isCurrent(queue, on: server),
      queue.leases.values.allSatisfy({
        $0.receipt.instance != request.instance || $0.receipt == receipt
      }),
      let offset = queue.ready(at: times.lowerBound, since: arrival.applied).first
    else { return }
    throw Breach("left waiting: job \(offset) of \(queue.name) is ready, and \(receipt) gets none")
  }

  private func checkRefusal(_ call: QueueCall, of request: WorkerRequest, _ queue: QueueModel)
    throws
  {
    if case .outputs(let refused)? = call.refusal,
      refused.contains(where: { $0.fullQueue == queue.name })
    {
      throw Breach("\(queue.name) refuses a job of its own worker: \(refused)")
    }
    let receipt = JobBook.Receipt(instance: request.instance, number: request.receipt)
    let held: [UInt64] = queue.leases.values.first { $0.receipt == receipt }?.offsets ?? []
    let waiting: [JobVerdict] = request.results.filter { result in
      if case .handled(let outputs) = result.kind, !outputs.isEmpty { return false }
      return held.contains(result.offset)
    }
    // After a lasting refusal, the request comes again at once.
    if case .outputs(let refused)? = call.refusal, refused.allSatisfy({ $0.fullQueue != nil }),
      let result = waiting.first
    {
      throw Breach("behind outputs: the result of \(receipt) for job \(result.offset) waits")
    }
    guard call.outcome == .refused(.diskFull), let arrival = call.arrival, arrival.hadRoom,
      request.outputs == nil || !waiting.isEmpty
    else { return }
    // The room may have gone for a moment between the arrival and the write.
    // Copies of a request that wait together meet the same moment, and count once.
    let earlier: (count: Int, time: UInt64) = book.refusals[receipt] ?? (0, 0)
    guard arrival.time >= earlier.time else { return }
    book.refusals[receipt] = (earlier.count + 1, now)
    if earlier.count == 2 {
      throw Breach("no space: a full disk refuses \(receipt) more than its outputs")
    }
  }

  // MARK: The operator

  /// Whether the queue has not changed since the call has arrived.
  private func isQuiet(_ queue: QueueModel, _ arrival: QueueCall.Arrival) -> Bool {
    arrival.wasCurrent && queue.changed <= arrival.applied
      && arrival.server.map { checker.isCurrent(queue, on: $0) } == true
  }

  /// The cluster's times of the call; nil if the clock has jumped.
  private func times(since arrival: QueueCall.Arrival) -> ClosedRange<UInt64>? {
    guard let first = arrival.clusterTime,
      let last = arrival.server?.time(at: Instant(nanoseconds: now + Plan.second)),
      abs(Int64(last) - Int64(first + now - arrival.time)) < Self.jitter
    else { return nil }
    return first - UInt64(Self.jitter)...last + UInt64(Self.jitter)
  }

  private static let jitter: Int64 = 20_000_000

  private func check(_ counts: QueueCounts, _ queue: QueueModel, _ arrival: QueueCall.Arrival)
    throws
  {
    guard isQuiet(queue, arrival), !counts.isCounting, queue.open.isEmpty,
      !queue.jobs.values.contains(where: \.isDoubted), let times = times(since: arrival)
    else { return }
    let waiting: [QueueModel.Job] = queue.jobs.values.filter { !$0.isDead && $0.holder == nil }
    let unsure: Int = waiting.count {
      queue.ids.verdict($0.stored.record.offset, $0.sent.id) != .kept
    }
    let most: Int = waiting.count { $0.due > times.lowerBound }
    let least: Int = waiting.count { $0.due > times.upperBound } - unsure
    // A full disk keeps the leader from removing the duplicates that it has found.
    let found: Int = waiting.count - Int(counts.ready + counts.delayed)
    book.comparisons += 1
    guard counts.dead == queue.jobs.values.count(where: \.isDead),
      counts.running == queue.jobs.values.count(where: { $0.holder != nil }),
      (0...unsure).contains(found),
      (least...most).contains(Int(counts.delayed)), counts.handled == queue.counts.handled,
      counts.failures == queue.counts.failures,
      counts.duplicates == queue.counts.duplicates + UInt64(found)
    else {
      throw Breach(
        "\(queue.name) counts \(counts), but of \(queue.jobs.count) jobs, \(waiting.count) wait, and \(least) to \(most) are delayed"
      )
    }
  }

  private func check(
    _ found: [FoundJob], for names: [JobName], _ queue: QueueModel, _ arrival: QueueCall.Arrival
  ) throws {
    guard isQuiet(queue, arrival), queue.open.isEmpty else { return }
    let offset: UInt64? =
      switch names[0] {
      case .offset(let offset): offset
      case .id(let id):
        queue.jobs.filter { $1.stored.job?.id == id && queue.ids.verdict($0, $1.sent.id) == .kept }
          .keys.min()
      }
    guard let offset, offset < queue.labels.count else { return }
    let job: QueueModel.Job? = queue.jobs[offset]
    guard queue.ids.verdict(offset, job?.sent.id) == .kept else { return }
    book.comparisons += 1
    let isRight: Bool =
      switch found.first?.state {
      case .waiting?: job?.holder == nil && job?.isDead == false
      case .running(let name)?:
        job?.holder.flatMap { queue.leases[$0]?.receipt.instance } == UInt64(name)
      case .dead?: job?.isDead == true
      case .finished?: job == nil
      case nil: false
      }
    guard isRight, job == nil || found[0].offset == offset && found[0].note == job?.note else {
      throw Breach("\(queue.name) finds \(found) for job \(offset), which is \(job as Any)")
    }
  }
}
