internal import GRPCWire
internal import LogAPI
internal import NIOCore
internal import Protobuf
internal import RPC
internal import Synchronization

/// One ConsumeStream call with a queue of received batches. HTTP/2 flow control bounds the queue: the server may send
/// more only as batches are taken out.
///
/// `@unchecked Sendable`: `shared` is protected by a lock, and all other state is used only on the event loop.
final class ConsumeStream: @unchecked Sendable {
  private typealias Waiter = CheckedContinuation<Void, Never>

  private struct Shared {
    /// Batches not consumed yet. Invariant: their bytes fit in one flow-control window.
    var batches = CircularBuffer<RecordBatch>()
    /// The size of the batches that are consumed, but not given back to flow control yet.
    var consumedBytes: Int = 0
    var waiter: Waiter?
    /// How the call ended; nil while it is open.
    var end: Result<Void, DistlogError>?
    var lastHeard = NIODeadline.now()
    /// When the newest message arrived; nil before the first.
    var lastServed: NIODeadline?
    /// The offset at which to continue after the newest message, which may be a heartbeat without records.
    var position: UInt64 = 0
    var history: UInt64 = 0
  }

  /// Giving bytes back wakes the event loop, so small batches do that together.
  private static let bytesGivenBackAtOnce: Int = 64 << 10

  private let channel: RPCChannel
  private let shared = Mutex(Shared())
  /// How long the server may send nothing, not even a heartbeat, before the call fails.
  private let maxSilence: Duration

  // The properties below are used only on the event loop.
  private var call: ClientCall?
  private var watch: RepeatedTask?
  private var ownFailure: DistlogError?
  /// The call's `receivedBytes` at the last message or check for silence.
  private var checkedBytes = 0
  /// The position in the newest message, if the request is for several logs.
  private var orderPosition: [UInt8]?
  private var transactionWait: TransactionWait

  /// - Parameter maxTransactionWait: how long a read that stops may wait for one transaction; nil for no limit.
  init(
    _ request: ConsumeRequest, on channel: RPCChannel, maxSilence: Duration,
    maxTransactionWait: Duration?, warnings: Warnings
  ) {
    // Only a heartbeat gives the occasion to fail.
    let limit: Duration? = maxTransactionWait.map { $0 - .milliseconds(2 * request.heartbeatMs) }
    transactionWait = TransactionWait(warnings, follows: request.stop == .never, limit: limit)
    self.channel = channel
    self.maxSilence = maxSilence
    orderPosition = request.logs.isEmpty && !request.wholeTopic ? nil : []
    let message = request.serialized()
    channel.eventLoop.execute { self.open(message) }
  }

  // MARK: - On any thread

  /// Returns the next batch; nil after the last. Only one task may wait at a time. Throws CANCELLED if it is cancelled.
  func next(isolation actor: isolated (any Actor)? = #isolation) async throws(DistlogError)
    -> RecordBatch?
  {
    while true {
      if let batch = take(if: { _ in true }) { return batch }
      if let end = shared.withLock({ $0.batches.isEmpty ? $0.end : nil }) {
        try end.get()
        return nil
      }
      await arrival()
    }
  }

  /// The next batch, if it has arrived and is wanted.
  func take(if isWanted: (RecordBatch) -> Bool) -> RecordBatch? {
    let (batch, bytes): (RecordBatch?, Int) = shared.withLock { shared in
      guard shared.batches.first.map(isWanted) == true else { return (nil, 0) }
      let batch: RecordBatch = shared.batches.removeFirst()
      shared.consumedBytes += batch.messageBytes
      guard shared.end == nil,
        shared.batches.isEmpty || shared.consumedBytes >= Self.bytesGivenBackAtOnce
      else { return (batch, 0) }
      return (batch, exchange(&shared.consumedBytes, with: 0))
    }
    if bytes > 0 { channel.eventLoop.execute { self.call?.giveBack(bytes) } }
    return batch
  }

  private func arrival() async {
    await withTaskCancellationHandler {
      await withCheckedContinuation { (continuation: Waiter) in
        let isDue = shared.withLock { shared in
          let isDue = !shared.batches.isEmpty || shared.end != nil
          if !isDue { shared.waiter = continuation }
          return isDue
        }
        if isDue { continuation.resume() }
      }
    } onCancel: {
      cancel()
    }
  }

  /// The offset at which to continue after all batches received so far; nil before the first message.
  var position: (offset: UInt64, history: UInt64)? {
    shared.withLock { $0.lastServed == nil ? nil : ($0.position, $0.history) }
  }

  var lastServed: NIODeadline? { shared.withLock { $0.lastServed } }

  func cancel() {
    channel.eventLoop.execute { self.giveUp(.cancelled) }
  }

  // MARK: - On the event loop

  private func open(_ message: [UInt8]) {
    guard ownFailure == nil else { return }
    shared.withLock { $0.lastHeard = .now() }
    let call = channel.start(LogMethod.consumeStream.path, shape: .serverStreaming, handler: self)
    call.managesFlowControl = true
    self.call = call
    message.withUnsafeBytes { call.send($0) }
    call.halfClose()
    let interval = TimeAmount(maxSilence / 4)
    watch = channel.eventLoop.scheduleRepeatedTask(
      initialDelay: interval, delay: interval
    ) { [weak self] _ in self?.checkSilence() }
  }

  /// Fails the call if a task waits for a batch and the server has sent nothing for `maxSilence`. If no task waits, the
  /// queue may be full, and the server must not send.
  private func checkSilence() {
    // On a slow link, one message may take longer than `maxSilence`.
    let received = call?.receivedBytes ?? 0
    let isInMessage = exchange(&checkedBytes, with: received) != received
    let isStalled = shared.withLock { shared in
      guard shared.waiter != nil, !isInMessage else {
        shared.lastHeard = .now()
        return false
      }
      return NIODeadline.now() - shared.lastHeard > TimeAmount(maxSilence)
    }
    guard isStalled else { return }
    var error = DistlogError.timedOut("the server sent nothing", after: maxSilence)
    error.reason = ErrorReason.streamStalled.name
    giveUp(error)
  }

  private func giveUp(_ error: DistlogError) {
    if ownFailure == nil { ownFailure = error }
    guard let call else { return finish(.failure(error)) }
    call.cancel()
  }

  private func finish(_ end: Result<Void, DistlogError>) {
    watch?.cancel()
    call = nil
    let waiter = shared.withLock { shared in
      if shared.end == nil { shared.end = end }
      return shared.waiter.take()
    }
    waiter?.resume()
  }
}

extension ConsumeStream: ClientCallHandler {
  func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {
    guard ownFailure == nil else { return }
    // The server still searches for the start of a filtered tail, and has no position yet.
    guard !message.isEmpty else { return shared.withLock { $0.lastHeard = .now() } }
    do {
      checkedBytes = call.receivedBytes
      let batch = try RecordBatch(copying: message)
      transactionWait.note(batch.openTransaction)
      if let failure = transactionWait.failure { return giveUp(failure) }
      var isForReader = batch.count > 0 || batch.lostRecords > 0 || batch.isStalled
      if let before = orderPosition {
        if batch.position != before || batch.gap != nil { isForReader = true }
        orderPosition = batch.position
      }
      let waiter = shared.withLock { shared in
        if batch.nextOffset > shared.position { isForReader = true }
        if batch.guard != nil, shared.lastServed == nil { isForReader = true }
        shared.lastHeard = .now()
        shared.lastServed = shared.lastHeard
        shared.position = max(shared.position, batch.nextOffset)
        shared.history = batch.history
        guard isForReader else { return nil as Waiter? }
        shared.batches.append(batch)
        return shared.waiter.take()
      }
      if !isForReader { call.giveBack(message.count) }
      waiter?.resume()
    } catch {
      giveUp(.malformedResponse("log.v1.ConsumeResponse", error))
    }
  }

  func readyToSend(on call: ClientCall) {}

  func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
    if let ownFailure { return finish(.failure(ownFailure)) }
    finish(status == .ok ? .success(()) : .failure(DistlogError(status, of: call)))
  }
}
