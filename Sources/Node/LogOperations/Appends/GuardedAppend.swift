import ClusterProtocol
import CommitLog
import Indexing
import LogAPI
import LogState
import NIOCore
import ReplicaAccess
import Replication
import Synchronization

/// A write with guards or ids, from its arrival to its outcome. It has a batch to itself, which it gives a verdict and
/// submits until the leader accepts that verdict: see `WriteCheck`. Confined to its event loop.
final class GuardedAppend: TailWaiter {
  private typealias Step = Result<(VerdictSearch, VerdictSearch.Progress), OperationError>

  /// After this time without a verdict that holds, the client is told to try again.
  private static let maxWait: TimeAmount = .seconds(10)
  /// After this time, it has the other writers of indexed logs slowed down, each time for as long again.
  private static let patience: TimeAmount = .milliseconds(250)

  let batch: AppendBatch
  /// Approximate memory, in bytes.
  var cost: Int { 2 * batch.cost + 4_096 }
  private let loop: ServiceLoop
  let subject: String
  private let deadline: NIODeadline = .now() + maxWait
  /// The last search, if the conflict that it has found may be a repeat.
  private var doubtful: VerdictSearch?
  /// As in `VerdictSearch`; nil until the queues were asked.
  private var knownJobs: [Int: [UInt64]]?
  /// Set while it waits in `LogWaiters`.
  private var waiting: (log: UInt64, timer: Scheduled<Void>)?

  init(_ batch: AppendBatch, by subject: String, on loop: ServiceLoop) {
    (self.batch, self.subject, self.loop) = (batch, subject, loop)
  }

  func start() { search() }

  /// Handles the batch's return. Returns false if that has the write's outcome.
  func goesOn() -> Bool {
    guard case .guarded(let why)? = batch.failure(of: 0) else { return false }
    if why.kind == .idConflict, let doubtful { return resolveDoubt(of: doubtful, why) }
    guard why.kind == .searchAgain else { return false }
    batch.reopen()
    slowDownOthers()
    wait(for: LogWaiters.anyLog, past: why.number, else: Self.lagging)
    return true
  }

  /// A job leaves its queue when it has run, but the queue remembers its id for a while. If it remembers all of the write's, the
  /// next search takes those jobs as found. Returns whether the write goes on.
  private func resolveDoubt(of last: VerdictSearch, _ conflict: GuardRefusal) -> Bool {
    let jobs: [(request: Int, queue: String, ids: [[UInt8]])] = last.jobs(of: batch)
    let refusal: LogFailure = .guarded(GuardRefusal(.idExists, of: conflict.log, conflict.numbers))
    batch.reopen()
    guard knownJobs == nil, !jobs.isEmpty else {
      batch.refuse(refusal)
      return false
    }
    loop.eventLoop.makeFutureWithTask { [core = loop.core, subject] in
      try await core.offsets(of: jobs, for: subject)
    }.assumeIsolated().whenComplete { [self] result in
      switch result {
      case .success(let offsets?):
        knownJobs = offsets
        search()
      case .success(nil): fail(refusal)
      case .failure: fail(.unsearched("the queue could not be asked for the ids of the jobs"))
      }
    }
    return true
  }

  private static let lagging: LogFailure = .unsearched(
    "this server's index has not reached the end of the log")

  private func search() {
    let state: CommittedLogs = loop.core.runner.logs
    let search: VerdictSearch = VerdictSearch(
      batch, in: state.named, history: state.histories.current, entry: state.index,
      knownJobs: knownJobs ?? [:])
    proceed(after: Self.step(search, loop.core.indexes, loop.logReader, .memory), in: state)
  }

  private static func step(
    _ search: consuming VerdictSearch, _ indexes: TermIndexes<LinuxDisk>,
    _ reader: LogReader<LinuxDisk>,
    _ reach: Reach
  ) -> Step {
    do throws(CommitLogError) {
      let progress: VerdictSearch.Progress = try search.step(indexes, reader, reach: reach)
      return .success((search, progress))
    } catch {
      return .failure(OperationError(error))
    }
  }

  private func proceed(after step: Step, in state: CommittedLogs) {
    switch step {
    case .success((let search, .finished)):
      search.attach(to: batch)
      doubtful = search.mayBeRepeat ? search : nil
      loop.appender.submit(batch)
    case .success((let search, .unfinished)): stepOffLoop(search, in: state)
    case .success((_, .open(let offset, let log))):
      guard let open = KeyWait(for: offset, in: log, of: state.named),
        let event = open.event(after: loop.core.runner.logs)
      else { return search() }
      // Without the transaction's name, since a writer of ids may not be allowed to read the log.
      let failure: LogFailure = .unsearched("one of them has a record in an open transaction")
      wait(for: event.log, past: event.offset, else: failure)
    case .failure(.offsetTruncated) where loop.core.runner.logs.index > state.index: search()
    case .failure(let error): fail(.unsearched(error.message))
    }
  }

  private func stepOffLoop(_ search: VerdictSearch, in state: CommittedLogs) {
    guard !loop.isDraining else { return fail(.draining) }
    guard NIODeadline.now() < deadline else { return fail(Self.lagging) }
    slowDownOthers()
    _ = loop.core.scans.run(for: subject, on: loop.eventLoop) { [indexes = loop.core.indexes] in
      Self.step(search, indexes, $0.readers.logReader, $0.reach)
    } then: {
      self.proceed(after: $0, in: state)
    }
  }

  private func slowDownOthers() {
    guard case let now = NIODeadline.now(), now > deadline - Self.maxWait + Self.patience else {
      return
    }
    loop.core.guardsWaitUntil.store((now + Self.patience).uptimeNanoseconds, ordering: .relaxed)
  }

  private func wait(for log: UInt64, past offset: UInt64, else failure: LogFailure) {
    guard !loop.isDraining else { return fail(.draining) }
    guard NIODeadline.now() < deadline else { return fail(failure) }
    let timer: Scheduled<Void> = loop.eventLoop.assumeIsolated().scheduleTask(deadline: deadline) {
      if self.stopWaiting() { self.fail(failure) }
    }
    waiting = (log, timer)
    loop.opened(self)
    loop.logWaiters.wait(self, for: log, past: offset)
  }

  /// Returns whether it was waiting.
  private func stopWaiting() -> Bool {
    guard let (log, timer) = waiting.take() else { return false }
    timer.cancel()
    loop.logWaiters.stopWaiting(self, for: log)
    loop.closed(self)
    return true
  }

  func recordsCommitted() { if stopWaiting() { search() } }

  /// Not at once: the caller may still be handing the write over.
  private func fail(_ failure: LogFailure) {
    batch.refuse(failure)
    loop.eventLoop.execute { [batch] in batch.giveBack(term: 0) }
  }
}

extension GuardedAppend: OpenCall {
  func drain() { if stopWaiting() { fail(.draining) } }

  func check(_ now: NIODeadline) {}
}

extension LogServiceCore {
  /// By request, the offsets of the jobs with these ids; nil if a queue does not know one of them.
  fileprivate func offsets(
    of jobs: [(request: Int, queue: String, ids: [[UInt8]])], for subject: String
  ) async throws(OperationError) -> [Int: [UInt64]]? {
    // The writer learns no more than a repeated job would show it.
    let caller = Requester(subject, at: nil, permits: { _, _ in true })
    var offsets: [Int: [UInt64]] = [:]
    for (number, queue, ids) in jobs {
      for id in ids {
        var request = JobRequest()
        request.queue = queue
        request.id = String(decoding: id, as: UTF8.self)
        do throws(OperationError) {
          let job: JobInfo = try await dispatcher.run(.getJob, request, by: caller).decoded()
          offsets[number, default: []].append(job.offset)
        } catch {
          guard error.reason == .jobNotFound || error.reason == .aclDenied else { throw error }
          return nil
        }
      }
    }
    return offsets
  }
}
