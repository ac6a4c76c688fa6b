import ClusterProtocol
import CommitLog
import Jobs
import QueueCoordinator
import Raft
import Replication

/// One loop of a queue's worker. It is less careful than the libraries: it works on after its lease, and forgets results.
struct JobWorker {
  private struct OpenRequest {
    var purpose: WorkerRequest.Purpose
    var results: [JobBook.Result]
    let waitMs: UInt32
    /// When it is sent again.
    var timeout: UInt64 = 0
    /// `WorkerRequest.call` of its last copy.
    var call: UInt64?
  }

  private static let renewalInterval: UInt64 = 150_000_000

  let instance: UInt64
  let queue: UInt64
  var frozenUntil: UInt64 = 0
  var wantsToLeave: Bool = false
  private(set) var hasEnded: Bool = false
  private let book: JobBook
  private let maxJobs: Int
  private var random: SeededRandom
  private var receipt: UInt64 = 0
  private var running: [(job: QueueModel.Job, attempts: UInt32)] = []
  private var busyUntil: UInt64 = 0
  private var nextRenewal: UInt64 = 0
  private var open: OpenRequest?
  private var requestCount: Int = 0
  private var calls: UInt64 = 0

  init(_ instance: UInt64, of queue: UInt64, _ book: JobBook, random: SeededRandom) {
    var random: SeededRandom = random
    maxJobs = [1, 1, 3, 8][random.below(4)]
    (self.instance, self.queue, self.book, self.random) = (instance, queue, book, random)
  }

  /// - Parameter time: the cluster's.
  mutating func act(at now: UInt64, time: UInt64, hasFaults: Bool) -> [QueueCall] {
    if now < busyUntil, hasFaults {
      guard now >= nextRenewal else { return [] }
      nextRenewal = now + Self.renewalInterval
      return [call(OpenRequest(purpose: .extend, results: [], waitMs: 0), number: 0)]
    }
    if open == nil || wantsToLeave && open?.purpose == .next {
      let results: [JobBook.Result] = open?.results ?? finishJobs(at: time, hasFaults: hasFaults)
      let wait: UInt32 = [0, 100, AnswerChecker.longWaitMs, AnswerChecker.longWaitMs][
        random.below(4)]
      open = OpenRequest(
        purpose: wantsToLeave ? .leave : .next, results: results, waitMs: wantsToLeave ? 0 : wait)
      requestCount += 1
    }
    guard !hasEnded, let sent = open, now >= sent.timeout else { return [] }
    let withdrawn: UInt64? = random.oneIn(2) ? sent.call : nil
    let copy: QueueCall = call(sent, number: requestCount)
    // Some repeats come while the first copy waits.
    open?.timeout = now + UInt64(random.oneIn(8) ? 50 : sent.waitMs + 150) * 1_000_000
    open?.call = copy.work?.call
    return (withdrawn.map { [QueueCall(QueueRequest(queue, .withdraw(call: $0)))] } ?? []) + [copy]
  }

  mutating func answered(_ call: QueueCall, _ model: QueueModel?, at now: UInt64, hasFaults: Bool) {
    guard call.number == requestCount, let sent = open else { return }
    switch (call.answer, call.refusal) {
    case (.work(let grant)?, _):
      (open, receipt, hasEnded) = (nil, grant.receipt, sent.purpose == .leave)
      // An answer from before a restore has jobs that the model may not know.
      let leased: [TakenJob] =
        model?.granted[.init(instance: instance, number: grant.receipt)] ?? []
      running = grant.jobs.filter(leased.contains).compactMap { taken in
        model?.jobs[taken.place.offset].map { ($0, taken.attempts) }
      }
      let most: UInt64 = running.isEmpty ? 0 : random.oneIn(20) ? 1_500 : 30
      (busyUntil, nextRenewal) = (
        now + random.below(most + 1) * 1_000_000, now + Self.renewalInterval
      )
    case (_, .notFound?): hasEnded = true
    case (_, .outputs(let refused)?):
      // As `LeaderWork` does: only a full queue is worth waiting for.
      let failed: [UInt64] = refused.filter { $0.fullQueue == nil }.map(\.offset)
      guard !failed.isEmpty else { return }
      change(at: now) { result in
        guard failed.contains(result.offset) else { return }
        result.kind = .failed("its output is refused")
        result.outputs = []
      }
    default:
      guard call.outcome == .refused(.diskFull), !hasFaults || random.oneIn(4) else { return }
      change(at: now) { $0.outputs = [] }
    }
  }

  /// Changes results that the servers do not take.
  private mutating func change(at now: UInt64, _ body: (inout JobBook.Result) -> Void) {
    guard var sent = open else { return }
    for place in sent.results.indices { body(&sent.results[place]) }
    sent.timeout = now
    open = sent
  }

  /// A job's label says what it does to a worker.
  private mutating func finishJobs(at time: UInt64, hasFaults: Bool) -> [JobBook.Result] {
    var results: [JobBook.Result] = []
    for (job, attempts) in exchange(&running, with: []) where !hasFaults || !random.oneIn(15) {
      let label: UInt64 = job.sent.label
      var result = JobBook.Result(
        offset: job.stored.record.offset, label: label, kind: .handled(outputs: 0..<0))
      if label % 97 == 40, hasFaults { hasEnded = true }
      if label % 37 == 11 || label % 7 == 5 && attempts == 0 {
        result.kind = .failed("it fails")
      } else if label % 41 == 3 {
        result.kind = .rejected("it is invalid")
      } else if book.profile == .drain, label % book.postponedEvery == 0, job.note == nil {
        result.kind = Backlog.postponement
      } else if hasFaults, random.oneIn(12) {
        result.kind = .retryAfter(milliseconds: 1 + UInt32(random.below(800)), "later")
      } else if !random.oneIn(3) {
        result.outputs = outputs(of: job.sent, at: time, addsJobs: hasFaults)
      }
      results.append(result)
    }
    return hasEnded ? [] : results
  }

  private mutating func outputs(of job: JobBook.Sent, at time: UInt64, addsJobs: Bool) -> [UInt64] {
    var labels: [UInt64] = [book.newRecord(for: JobBook.results).label]
    if book.profile == .queues, job.label % 23 == 7 {
      labels.append(book.newRecord(for: JobBook.missing).label)
    }
    if addsJobs, random.oneIn(3) {
      let queue: String = random.oneIn(3) ? JobBook.queues[random.below(2)] : job.log
      labels.append(book.newJob(for: queue, at: time, &random).label)
      if job.id != nil, !random.oneIn(3) { book.sent[book.sent.count - 1].id = job.id }
    }
    for label in labels { book.sent[Int(label)].isOutput = true }
    return labels
  }

  private mutating func call(_ sent: OpenRequest, number: Int) -> QueueCall {
    calls += 1
    var request = WorkerRequest(subject: "", name: "\(instance)", instance: instance)
    (request.receipt, request.purpose, request.call) = (
      receipt, sent.purpose, instance << 32 | calls
    )
    (request.maxJobs, request.waitMs, request.leaseMs) = (maxJobs, sent.waitMs, JobBook.leaseMs)
    if sent.results.contains(where: { !$0.outputs.isEmpty }) { request.outputs = GroupOutputs() }
    request.results = sent.results.map { result in
      guard let outputs = request.outputs, result.isHandled else {
        return JobVerdict(result.offset, result.kind)
      }
      let first: Int = outputs.batch.count
      for sent in result.outputs.map({ book.sent[Int($0)] }) {
        outputs.add([sent.record], log: sent.log)
      }
      return JobVerdict(result.offset, .handled(outputs: first..<outputs.batch.count))
    }
    if sent.purpose != .extend {
      book.results[.init(instance: instance, number: receipt), default: []] += sent.results
    }
    if sent.purpose == .leave { book.left.insert(instance) }
    let call = QueueCall(QueueRequest(queue, .work(request)))
    call.number = number
    return call
  }
}
