import ClusterProtocol
import CommitLog
import Indexing
import LogAPI
import LogState
import NIOCore
import ReplicaAccess
import Replication

/// A write with guards or ids, from its arrival to its outcome. It has a batch to itself, which it gives a verdict and
/// submits until the leader accepts that verdict: see `WriteCheck`. Confined to its event loop.
final class GuardedAppend: TailWaiter {
  private typealias Step = Result<(VerdictSearch, VerdictSearch.Progress), OperationError>

  /// After this time without a verdict that holds, the client is told to try again.
  private static let maxWait: TimeAmount = .seconds(10)

  let batch: AppendBatch
  /// Approximate memory, in bytes.
  var cost: Int { 2 * batch.cost + 4_096 }
  private let loop: ServiceLoop
  let subject: String
  private let deadline: NIODeadline = .now() + maxWait
  /// Set while it waits in `LogWaiters`.
  private var waiting: (log: UInt64, timer: Scheduled<Void>)?

  init(_ batch: AppendBatch, by subject: String, on loop: ServiceLoop) {
    (self.batch, self.subject, self.loop) = (batch, subject, loop)
  }

  func start() { search() }

  /// Handles the batch's return. Returns false if that has the write's outcome.
  func goesOn() -> Bool {
    guard case .guarded(let why)? = batch.failure(of: 0), why.kind == .searchAgain else {
      return false
    }
    batch.reopen()
    wait(for: LogWaiters.anyLog, past: why.number, else: Self.lagging)
    return true
  }

  private static let lagging: LogFailure = .unsearched(
    "this server's index has not reached the end of the log")

  private func search() {
    let state: CommittedLogs = loop.core.runner.logs
    let search: VerdictSearch = VerdictSearch(
      batch, in: state.named, history: state.histories.current, entry: state.index)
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
    _ = loop.core.scans.run(for: subject, on: loop.eventLoop) { [indexes = loop.core.indexes] in
      Self.step(search, indexes, $0.readers.logReader, $0.reach)
    } then: {
      self.proceed(after: $0, in: state)
    }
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
