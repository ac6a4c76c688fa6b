package import GRPCWire
internal import LogAPI
internal import NIOCore
internal import Protobuf
package import RPC

/// Sends batches to the leader, several at a time. Acknowledgements arrive in the order of the batches.
///
/// After a lost connection or a leader change, the stream sends the unacknowledged batches again, unchanged. With a
/// producer id, servers drop duplicates, so each batch is written once. Without an id, or if the servers have forgotten
/// it, the stream fails if an unacknowledged batch may be in the log. Otherwise it continues, and requests a new id for
/// a forgotten one. A producer with a name always fails if its id is forgotten.
///
/// The only time limit is `timeout`, the maximum time between two acknowledgements while batches are pending.
/// Reconnecting does not extend it.
///
/// `@unchecked Sendable`: `shared` is protected by a lock, and all other state is used only on the event loop.
package final class ProduceStream: @unchecked Sendable {
  package typealias Completion = @Sendable (Result<Acknowledgement, DistlogError>) -> Void

  /// A batch without an acknowledgement.
  private struct Pending: Sendable {
    let batch: ProduceBatch
    let done: Completion
    /// Whether the batch may be in the log: a call that sent it ended without a definite answer.
    var isInDoubt = false
  }

  private struct Shared: Sendable {
    /// Submitted batches that the event loop has not picked up yet.
    var submitted: [Pending] = []
    var isTurnScheduled = false
    /// Number of submitted batches whose completion was not called yet.
    var unacknowledged = 0
    /// The error for batches submitted from now on; nil while the stream accepts batches.
    var refusal: DistlogError?
    var isFinishing = false
    var retries = 0
    var end: Result<Void, DistlogError>?
    var onFailure: (@Sendable () -> Void)?

    /// Whether a batch may be submitted: success, the error that prevents it, or nil if the caller must wait.
    func admission(upTo limit: Int) -> Result<Void, DistlogError>? {
      if let refusal { return .failure(refusal) }
      return unacknowledged < limit ? .success(()) : nil
    }
  }

  /// The id and epoch of an idempotent producer, by which servers recognize duplicate batches.
  package struct Identity: Sendable {
    let id: UInt64
    let epoch: UInt32
  }

  /// Requests a new producer id from the leader.
  package typealias NewIdentity =
    @Sendable (_ limit: ContinuousClock.Instant) async throws(DistlogError) -> Identity

  private static let minTimeout = TimeAmount.milliseconds(200)
  /// How long a request waits before `ClientConfiguration.onWaiting` is called.
  static let waitNoticeDelay = Duration.seconds(2)

  /// Maximum number of unacknowledged batches with a producer id: servers detect duplicates only among the latest 64.
  static let maxRepeatable = 64
  /// The same for batches with a partitioner, of which servers remember fewer.
  static let maxRepeatableKeyed: Int = 32

  private let resolver: Resolver
  private let eventLoop: any EventLoop
  private let newIdentity: NewIdentity?
  private let maxInFlight: Int
  private let timeout: TimeAmount
  private let shared = Monitor(Shared())

  // The properties below are used only on the event loop.
  /// Unacknowledged batches in order. Invariant: the first `sent` of them were sent in the current call.
  private var pending = CircularBuffer<Pending>()
  private var sent = 0
  private var call: ClientCall?
  private var channel: RPCChannel?
  /// The error that ended the previous call; nil as soon as the next call is open.
  private var lastFailure: DistlogError?
  private var identity: Identity?
  /// Whether the servers no longer know the producer id.
  private var isIdentityUnknown = false
  private var nextSequence: UInt64 = 0
  /// Offset of the last record of the default log that the current call has acknowledged. Other offsets may go back: a
  /// named log can be created again, and a cluster can be restored between two calls.
  private var lastOffset: UInt64?
  /// When the wait for the next acknowledgement started; nil if no batch is pending.
  private var dueSince: NIODeadline?
  private var isConnecting = false
  private var isProbing = false
  /// If the leader sends nothing for this long, ask other servers for a newer leader. A hung leader reports no error.
  private var hedgeDelay = minTimeout
  /// Whether the wait for the next acknowledgement was reported.
  private var hasReported = false
  private var hasEnded = false
  private var watch: RepeatedTask?

  /// - Parameters:
  ///   - identity: the producer id; nil if batches that may be in the log must not be sent again.
  ///   - newIdentity: requests a new producer id if the servers have forgotten `identity`; nil to fail instead.
  ///   - timeout: the maximum wait for the next acknowledgement while batches are pending.
  init(
    _ resolver: Resolver, on eventLoop: any EventLoop, as identity: Identity?,
    orAs newIdentity: NewIdentity? = nil, maxInFlight: Int, timeout: Duration
  ) {
    self.resolver = resolver
    self.eventLoop = eventLoop
    self.identity = identity
    self.newIdentity = newIdentity
    self.maxInFlight = max(1, identity == nil ? maxInFlight : min(maxInFlight, Self.maxRepeatable))
    self.timeout = TimeAmount(timeout)
    let interval = TimeAmount(min(timeout / 4, .milliseconds(100)))
    eventLoop.execute {
      self.watch = eventLoop.scheduleRepeatedTask(initialDelay: interval, delay: interval) {
        [weak self] task in
        if let self { self.checkProgress() } else { task.cancel() }
      }
    }
  }

  // MARK: - On any thread

  /// Submits a batch. Waits while too many batches are unacknowledged. `done` is called once with the result, unless
  /// this method throws; then the batch was not written.
  package func submit(
    _ batch: ProduceBatch, done: @escaping Completion
  ) async throws(DistlogError) {
    try await waitForCapacity()
    enqueue(batch, done: done)
  }

  /// Whether a batch can be submitted without waiting.
  var hasCapacity: Bool {
    if case .success = shared.read({ $0.admission(upTo: maxInFlight) }) { true } else { false }
  }

  /// Whether any submitted batch is unacknowledged.
  package var isWaiting: Bool { shared.read { $0.unacknowledged > 0 } }

  /// Number of batches that were sent in a call that ended without acknowledging them, and are to be sent again.
  package var retries: Int { shared.read { $0.retries } }

  /// Waits until a batch can be submitted; throws if the stream accepts no more batches.
  package func waitForCapacity() async throws(DistlogError) {
    let admission = await shared.wait { [maxInFlight] in $0.admission(upTo: maxInFlight) }
    guard let admission else { throw .cancelled }
    try admission.get()
  }

  /// Submits a batch without waiting. If too many batches are unacknowledged, this one is sent later.
  package func enqueue(_ batch: ProduceBatch, done: @escaping Completion) {
    let refusal = shared.read { shared -> DistlogError? in
      if let refusal = shared.refusal { return refusal }
      shared.unacknowledged += 1
      shared.submitted.append(Pending(batch: batch, done: done))
      return nil
    }
    if let refusal { done(.failure(refusal)) } else { scheduleTurn() }
  }

  /// Closes the stream for new batches and waits for the last acknowledgement.
  package func finish() async throws(DistlogError) {
    release()
    guard let end = await shared.wait(for: { $0.end }) else {
      throw .cancelled(inDoubt: shared.read { $0.unacknowledged > 0 })
    }
    try end.get()
  }

  /// Closes the stream for new batches, without waiting. Submitted batches are still written.
  func release() {
    shared.change { shared in
      shared.isFinishing = true
      if shared.refusal == nil { shared.refusal = .closed }
    }
    scheduleTurn()
  }

  /// The error that ended the stream; nil while it is open or after a normal end.
  package var failure: DistlogError? {
    if case .failure(let error) = shared.read({ $0.end }) { error } else { nil }
  }

  /// Sets a function to call once if the stream fails, even if no batch is pending. It may run on any thread.
  package func onFailure(_ body: @escaping @Sendable () -> Void) {
    let hasFailed = shared.read { shared in
      shared.onFailure = body
      if case .failure = shared.end { return true }
      return false
    }
    if hasFailed { body() }
  }

  private func scheduleTurn() {
    let isScheduled = shared.read { shared in
      defer { shared.isTurnScheduled = true }
      return shared.isTurnScheduled
    }
    if !isScheduled { eventLoop.execute { self.advance() } }
  }
}

// MARK: - On the event loop

extension ProduceStream {
  /// Takes over submitted batches. Then sends them, connects to the leader if there is no call, or ends the stream.
  private func advance() {
    let (submitted, isFinishing) = shared.read { shared in
      defer { shared.submitted = [] }
      shared.isTurnScheduled = false
      return (shared.submitted, shared.isFinishing)
    }
    for next in submitted {
      number(next.batch)
      pending.append(next)
    }
    guard !hasEnded else { return }
    guard !pending.isEmpty else {
      dueSince = nil
      return isFinishing ? end(nil) : ()
    }
    if dueSince == nil { dueSince = .now() }
    guard let call else { return connect() }
    while sent < min(pending.count, maxInFlight) {
      pending[pending.index(pending.startIndex, offsetBy: sent)].batch
        .withUnsafeBytes { call.send($0) }
      sent += 1
    }
  }

  private func number(_ batch: ProduceBatch) {
    batch.complete(as: identity, sequence: nextSequence)
    nextSequence += UInt64(batch.count)
  }

  private func complete(_ pending: Pending, _ result: Result<Acknowledgement, DistlogError>) {
    pending.done(result)
    shared.change { $0.unacknowledged -= 1 }
  }

  /// Gives up the current call. Its unacknowledged batches stay pending: they are sent again in a new call, or fail.
  @discardableResult
  private func detachCall(_ outcome: Outcome) -> ClientCall? {
    if outcome == .inDoubt {
      for index in pending.indices.prefix(sent) { pending[index].isInDoubt = true }
    }
    sent = 0
    lastOffset = nil
    return call.take()
  }

  /// Ends the stream and completes all pending batches, with an error that says whether each may be in the log.
  private func end(_ failure: DistlogError?) {
    guard !hasEnded else { return }
    hasEnded = true
    watch?.cancel()
    let lastCall = detachCall(.inDoubt)
    if failure == nil { close(lastCall) } else { lastCall?.cancel() }
    var failure = failure
    failure?.setOutcome(isUnknown: pending.contains { $0.isInDoubt })
    // Reject new batches first, so that none is added after the pending ones are completed.
    let submitted = shared.change { shared in
      defer { shared.submitted = [] }
      shared.refusal = failure?.notWritten ?? .closed
      return shared.submitted
    }
    while let next = pending.popFirst() {
      var own = failure ?? .closed
      own.setOutcome(isUnknown: next.isInDoubt)
      complete(next, .failure(own))
    }
    for next in submitted { complete(next, .failure((failure ?? .closed).notWritten)) }
    let observer = shared.change { [failure] shared in
      shared.end = failure.map { .failure($0) } ?? .success(())
      return failure == nil ? nil : shared.onFailure
    }
    observer?()
  }

  /// Ends a call that has no pending batches. Cancels it if the server does not end it, too, within `timeout`.
  private func close(_ call: ClientCall?) {
    guard let call else { return }
    call.halfClose()
    eventLoop.assumeIsolated().scheduleTask(in: timeout) { call.cancel() }
  }

  /// Called periodically. If no acknowledgement arrives, first looks for a newer leader, then fails after `timeout`.
  private func checkProgress() {
    guard let dueSince else { return }
    let silence = NIODeadline.now() - dueSince
    if !hasReported, silence > TimeAmount(Self.waitNoticeDelay) {
      hasReported = true
      let longest = Duration.nanoseconds((timeout - silence).nanoseconds)
      Task { [resolver] in await resolver.reportWait(upTo: longest) }
    }
    // While connecting, wait for the result: the attempt has the same time limit, and its error says more.
    if silence > timeout, !isConnecting {
      end(
        .timedOut(
          "the server did not acknowledge the records", after: .nanoseconds(timeout.nanoseconds)))
    } else if silence > hedgeDelay {
      probe()
    }
  }
}

extension ProduceStream: ClientCallHandler {
  package func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {
    guard call === self.call else { return }
    guard sent > 0, let next = pending.first else {
      return end(.unexpectedResponse("an answer without a request"))
    }
    do {
      let acknowledgement = try Acknowledgement(
        ProduceResponse(reading: message), to: next.batch, after: lastOffset)
      let isOrdered: Bool = next.batch.isForDefaultLog && acknowledgement.places.first != .unknown
      lastOffset = isOrdered ? acknowledgement.offsets.upperBound : nil
      dueSince = .now()
      hasReported = false
      hedgeDelay = Self.minTimeout
      sent -= 1
      pending.removeFirst()
      complete(next, .success(acknowledgement))
      advance()
    } catch {
      end(error as? DistlogError ?? .unexpectedResponse("an invalid ProduceResponse (\(error))"))
    }
  }

  package func readyToSend(on call: ClientCall) {}

  package func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
    guard call === self.call else { return }
    let missing = sent
    detachCall(Outcome(ofUnansweredBy: status, wasProcessed: !call.wasNotProcessed))
    if status == .ok {
      guard missing > 0 else { return advance() }
      return end(.unexpectedResponse("the end of the stream; missing answers: \(missing)"))
    }
    let failure = DistlogError(status, of: call)
    let isInDoubt = pending.contains { $0.isInDoubt }
    isIdentityUnknown = failure.reason == .producerUnknown && newIdentity != nil && !isInDoubt
    let mayRepeat = failure.isTransient || failure.isTokenExpired
    guard isIdentityUnknown || mayRepeat && (identity != nil || !isInDoubt) else {
      return end(failure)
    }
    if pending.isEmpty, let channel {
      Task { [resolver] in await resolver.recordFailure(failure, from: channel) }
    } else {
      lastFailure = failure
    }
    shared.read { $0.retries += missing }
    advance()
  }
}

// MARK: - Leader changes

extension ProduceStream {
  /// Finds the leader and opens a call to it. First requests a new producer id if the servers have forgotten this one.
  private func connect() {
    guard !isConnecting, let dueSince else { return }
    isConnecting = true
    let timeLeft = timeout - (.now() - dueSince)
    let limit = ContinuousClock.now + .nanoseconds(timeLeft.nanoseconds)
    let newIdentity = isIdentityUnknown ? newIdentity : nil
    Task { [resolver, eventLoop, channel, lastFailure] in
      let found: Result<(RPCChannel, Identity?), DistlogError>
      do throws(DistlogError) {
        if let lastFailure, let channel { await resolver.recordFailure(lastFailure, from: channel) }
        let identity = try await newIdentity?(limit)
        found = .success((try await resolver.leader(before: limit, retries: true), identity))
      } catch {
        found = .failure(error)
      }
      eventLoop.execute { self.connected(found) }
    }
  }

  private func connected(_ found: Result<(RPCChannel, Identity?), DistlogError>) {
    isConnecting = false
    guard !hasEnded else { return }
    switch found {
    case .success((let channel, let identity)):
      if isIdentityUnknown {
        self.identity = identity
        isIdentityUnknown = false
        nextSequence = 0
        for next in pending { number(next.batch) }
      }
      lastFailure = nil
      self.channel = channel
      call = channel.start(LogMethod.produceStream.path, handler: self)
      advance()
    case .failure(let error): end(error)
    }
  }

  /// Asks other servers whether there is a newer leader than the silent one. If so, sends the batches to the new one.
  private func probe() {
    guard identity != nil, let channel, call != nil, !isProbing else { return }
    isProbing = true
    Task { [resolver, eventLoop] in
      let isElsewhere = await resolver.leadsElsewhere(than: channel)
      eventLoop.execute {
        self.isProbing = false
        guard isElsewhere, self.channel === channel, self.call != nil else { return }
        self.shared.read { $0.retries += self.sent }
        self.detachCall(.inDoubt)?.cancel()
        // Wait longer before the next probe: the report may be wrong, and the silent server still the leader.
        self.hedgeDelay = self.hedgeDelay * 2
        self.advance()
      }
    }
  }
}

extension DistlogError {
  /// A copy of this error that says that nothing was written: `isOutcomeUnknown` is false.
  var notWritten: DistlogError {
    var error = self
    error.setOutcome(isUnknown: false)
    return error
  }

  static func unexpectedResponse(_ what: String) -> DistlogError {
    DistlogError(
      .protocolViolation, reason: .malformedAnswer, "the server sent \(what)")
  }
}
