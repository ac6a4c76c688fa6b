import CommitLog
import ReplicaAccess
package import LogAPI
import LogState
package import NIOCore

/// One linearizable request for a key's latest record. Confined to its event loop.
///
/// With an index that is nearly up to date, it stays there. Otherwise its steps take turns with the scans of other clients.
package final class KeyLookup: TailWaiter, OpenCall {
  package typealias Answer = (Result<GetLatestResponse, OperationError>) -> Void
  private typealias Step = Result<GetLatestResponse?, OperationError>

  private let loop: ServiceLoop
  private let subject: String
  private let onWait: () -> Void
  private let waitEnd: NIODeadline
  /// Set while it waits for a transaction.
  private var waiting: (log: UInt64, timer: Scheduled<Void>)?
  /// Nil once the caller has its answer, or has left.
  private var done: Answer?
  /// Nil unless it is under way.
  private var search: KeySearch?
  private var job: ReaderThread.Job?

  /// Starts the look-up. The caller checks the access rules.
  /// - Parameter maxWait: how long it may wait for an open transaction that has the key's last record.
  /// - Parameter onWait: called when it begins to.
  package init(
    _ request: GetLatestRequest, for subject: String, on loop: ServiceLoop, maxWait: TimeAmount,
    onWait: @escaping () -> Void, then done: @escaping Answer
  ) {
    self.loop = loop
    self.subject = subject
    self.done = done
    self.onWait = onWait
    let asked: TimeAmount = request.waitMs == 0 ? maxWait : .milliseconds(Int64(request.waitMs))
    waitEnd = .now() + min(asked, maxWait, TimeAmount(loop.core.limits.maxWait))
    guard !request.key.isEmpty else {
      finish(.failure(.invalid("key", "must not be empty")))
      return
    }
    loop.catchUp { refusal in
      guard self.done != nil else { return }
      if let refusal { return self.finish(.failure(refusal)) }
      self.begin(request)
    }
  }

  /// Call when the caller has left.
  package func cancel() {
    stopWaiting()
    job?.cancel()
    done = nil
    search = nil
  }

  private func begin(_ request: GetLatestRequest) {
    do throws(OperationError) {
      let search: KeySearch = try KeySearch(request, loop.core)
      self.search = search
      var use: ReadReports.Use?
      loop.readReports.keep(loop.core.runner.log(id: search.log), with: &use, by: subject)
      stepOnLoop()
    } catch {
      finish(.failure(error))
    }
  }

  private func stepOnLoop() {
    guard let search else { return }
    proceed(
      after: Step { () throws(OperationError) -> GetLatestResponse? in
        try search.step(loop.logReader, reach: .memory)
      })
  }

  private func proceed(after step: Step) {
    switch step {
    case .failure(let error): finish(.failure(error))
    case .success(let response?): finish(.success(response))
    case .success(nil):
      if let open = search?.wait { return wait(for: open) }
      stepOffLoop()
    }
  }

  private func stepOffLoop() {
    guard let search else { return }
    guard !loop.isDraining else { return drain() }
    job = loop.core.scans.run(for: subject, on: loop.eventLoop) { attempt in
      Step { () throws(OperationError) -> GetLatestResponse? in
        try search.step(attempt.readers.logReader, reach: attempt.reach)
      }
    } then: {
      self.proceed(after: $0)
    }
  }

  private func finish(_ result: Result<GetLatestResponse, OperationError>) {
    stopWaiting()
    search = nil
    done.take()?(result)
  }

  // MARK: Waiting for transactions

  private func wait(for open: KeyWait) {
    guard !loop.isDraining else { return drain() }
    guard let (log, offset) = open.event(after: loop.core.runner.logs) else { return stepOffLoop() }
    let timer: Scheduled<Void> = loop.eventLoop.assumeIsolated().scheduleTask(deadline: waitEnd) {
      if self.waiting != nil { self.finish(.failure(open.error)) }
    }
    waiting = (log, timer)
    loop.opened(self)
    loop.blocked(self)
    loop.logWaiters.wait(self, for: log, past: offset)
    onWait()
  }

  /// Returns whether it was waiting.
  @discardableResult
  private func stopWaiting() -> Bool {
    guard let (log, timer) = waiting.take() else { return false }
    timer.cancel()
    loop.logWaiters.stopWaiting(self, for: log)
    loop.closed(self)
    return true
  }

  package func recordsCommitted() {
    guard let (log, _) = waiting else { return }
    if let next = search?.wait?.event(after: loop.core.runner.logs) {
      loop.logWaiters.stopWaiting(self, for: log)
      waiting?.log = next.log
      return loop.logWaiters.wait(self, for: next.log, past: next.offset)
    }
    stopWaiting()
    stepOnLoop()
  }

  package func drain() { finish(.failure(.stopping)) }

  package func check(_ now: NIODeadline) {
    if let refusal = loop.core.memberRefusal { return finish(.failure(refusal)) }
    if loop.isStalled { finish(.failure(.stalled)) }
  }
}
