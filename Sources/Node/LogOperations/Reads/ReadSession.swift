import ReplicaAccess
import LogAPI
package import NIOCore

package enum ReadEvent {
  /// `read` may be called: the start is known, or what the session has waited for has happened.
  case ready
  /// Comes once a second after `ServiceLoop.blocked`. `isStalled`: this server gets no new records, although others may.
  case tick(NIODeadline, isStalled: Bool)
  /// The session has ended.
  case failed(OperationError)
}

package enum ReadProgress {
  /// `read` may be called again.
  case more
  /// Nothing can be read before the next event.
  case pending
  /// There are no more records now, or an open transaction holds them back. The owner may call `wait`.
  case atEnd
  /// The read has reached its stop, or the end of closed logs.
  case finished
}

/// The state machine of every read, whatever its protocol and its source. Confined to one event loop.
///
///     opening -> ready <-> busy (disk, scan thread)
///                ready <-> waiting (commit)             any -> over
///
/// The owner pulls: nothing is read before it calls `read`, so a client that does not read occupies the memory of one batch.
/// The owner must call `close`.
package final class ReadSession<Source: ReadSource>: TailWaiter, OpenCall {
  private enum Phase { case opening, ready, busy, waiting, over }

  package let source: Source
  private let loop: ServiceLoop
  private var phase = Phase.opening
  private var onEvent: ((ReadEvent) -> Void)?
  private var job: ReaderThread.Job?
  /// By the id of the log.
  private var uses: [UInt64: ReadReports.Use] = [:]
  /// Whether the start is known. Before, the source's position has no meaning.
  package private(set) var hasBegun = false

  package init(_ source: Source) {
    self.source = source
    loop = source.context.loop
  }

  package var isReady: Bool { phase == .ready }
  package var isWaiting: Bool { phase == .waiting }
  /// Whether another thread is searching for the start.
  package var isSeeking: Bool { !hasBegun && job != nil }
  package var awaitsBucket: Bool { job?.needsBucket ?? false }
  /// Whether the session waits on a server that gets no new records.
  package var isStalled: Bool { isWaiting && loop.core.runner.status.isStalled }

  /// Finds the start. The first event is `ready` or `failed`, and may come before this returns.
  package func open(_ onEvent: @escaping (ReadEvent) -> Void) {
    guard phase == .opening else { return }
    self.onEvent = onEvent
    loop.barrier.beginRead()
    if let refusal = loop.core.memberRefusal { return fail(refusal) }
    let need = source.catchUp
    guard need != .needless else {
      if loop.barrier.admitRead() { return begin(doubt: nil) }
      return loop.barrier.awaitWaivedCommit { [weak self] in
        guard let self else { return }
        source.context.runFairly { self.begin(doubt: nil) }
      }
    }
    // Weak, so that the memory of a cancelled request is freed at once.
    loop.catchUp { [weak self] refusal in
      guard let self else { return }
      source.context.runFairly {
        if let refusal, need == .required { self.fail(refusal) } else { self.begin(doubt: refusal) }
      }
    }
  }

  /// Makes the session end when the server stops or leaves the cluster. For reads that may wait.
  package func stayOpen() {
    if phase != .over { loop.opened(self) }
  }

  /// Passes the next batches to `deliver`. Borrowed bytes are valid until it returns.
  package func read(_ deliver: (Source.Batch) -> Void) throws(OperationError) -> ReadProgress {
    guard phase == .ready else { return .pending }
    return follow(try source.read(deliver))
  }

  /// Asks for the event `ready` when there may be more to read.
  package func wait() {
    guard phase == .ready else { return }
    phase = .waiting
    source.wait(self)
  }

  /// Brings the source's position up to date, for a response without records.
  package func refresh() throws(OperationError) {
    guard hasBegun, phase != .over, try source.refresh(), phase == .waiting else { return }
    source.stopWaiting(self)
    loop.eventLoop.assumeIsolated().execute { self.recordsCommitted() }
  }

  /// Ends all work and events.
  package func close() {
    guard phase != .over else { return }
    if hasBegun { source.stopWaiting(self) }
    source.close()
    if onEvent != nil { loop.barrier.endRead() }
    (phase, onEvent, uses) = (.over, nil, [:])
    job.take()?.cancel()
    loop.closed(self)
  }

  private func begin(doubt: OperationError?) {
    resume { () throws(OperationError) in try source.begin(doubt: doubt) }
  }

  private func follow(_ step: ReadStep) -> ReadProgress {
    guard phase != .over else { return .pending }
    switch step {
    case .more: return .more
    case .atEnd: return .atEnd
    case .finished: return .finished
    case .later(let start):
      if hasBegun { phase = .busy }
      job = start { [weak self] rest in self?.resume(rest) }
      return .pending
    }
  }

  private func resume(_ rest: ReadStep.Rest) {
    guard phase != .over else { return }
    job = nil
    do throws(OperationError) {
      let step = try rest()
      if !hasBegun { keep() }
      guard follow(step) != .pending else { return }
    } catch {
      return fail(error)
    }
    (phase, hasBegun) = (.ready, true)
    onEvent?(.ready)
  }

  private func keep() {
    guard phase != .over, source.context.isForClient else { return }
    for id in source.keptLogs {
      loop.readReports.keep(
        loop.core.runner.log(id: id), with: &uses[id], by: source.context.subject)
    }
  }

  private func fail(_ error: OperationError) {
    let notify = onEvent
    close()
    notify?(.failed(error))
  }

  // MARK: Called by the event loop's service

  package func recordsCommitted() {
    source.context.runFairly { [self] in
      guard phase == .waiting else { return }
      phase = .ready
      onEvent?(.ready)
    }
  }

  package func keepLogs() { source.context.runFairly(keep) }

  package func drain() { fail(.stopping) }

  package func check(_ now: NIODeadline) {
    if let refusal = loop.core.memberRefusal { return fail(refusal) }
    onEvent?(.tick(now, isStalled: loop.isStalled))
  }
}

extension OperationError {
  package static let stalled = OperationError(
    reason: .stalled,
    "this server gets no new records: it knows no leader, or its disk is full or hangs",
    retryAfter: .seconds(1))
}
