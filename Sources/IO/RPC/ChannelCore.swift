internal import GRPCWire
internal import NIOCore
internal import Synchronization
internal import TLS

/// A channel's state on its event loop: the connection, and the calls that wait for one. No code may hold a weak
/// reference to this class, because Swift would then retain and release it more slowly.
final class ChannelCore: @unchecked Sendable {  // used on `eventLoop` only
  enum State {
    case idle
    case dialling(Dial)
    case ready(ClientConnection)
    case backingOff(until: NIODeadline, RPCError)
    case closed
  }

  let configuration: RPCChannelConfiguration
  let eventLoop: any EventLoop
  /// Runs tasks from other threads on the event loop.
  let gate: LoopGate
  var state = State.idle {
    didSet {
      if case .ready = state { connections += 1 }
      let number = if case .ready = state { connections } else { 0 }
      currentConnection.store(number, ordering: .releasing)
    }
  }
  private var connections = 0
  /// Identifies the current connection; 0 if there is none. Safe to read from any thread.
  let currentConnection = Atomic(0)
  /// Replaces `configuration.tls`.
  var renewedTLS: TLSContext?
  var backoff: Backoff
  var unfinishedLookUps = 0
  /// Timer that starts the next connection attempt after the backoff. Set only if tasks wait in `connect`.
  var retryTimer: Scheduled<Void>?
  /// Connections that accept no new calls but still have open ones.
  var draining: [ClientConnection] = []
  var onReplaced: (() -> Void)?
  /// Calls that wait for an HTTP/2 stream, oldest first.
  private var waiting = CircularBuffer<ClientCall>()
  /// Tasks that wait in `RPCChannel.connect`.
  var connectWaiters: [ConnectWaiter] = []
  private var deadlineTimer: Scheduled<Void>?
  private var nextDeadline: NIODeadline?

  init(_ configuration: RPCChannelConfiguration, on eventLoop: any EventLoop) {
    self.configuration = configuration
    self.eventLoop = eventLoop
    gate = LoopGate(to: eventLoop)
    backoff = configuration.backoff
  }

  func start(
    _ path: String, shape: StreamingShape, metadata: [(String, String)], timeout: Duration?,
    handler: any ClientCallHandler
  ) -> ClientCall {
    let deadline = timeout.map { NIODeadline.now() + TimeAmount($0) }
    let call = ClientCall(
      path: path, shape: shape, metadata: metadata, deadline: deadline,
      maxMessageBytes: configuration.maxMessageBytes, handler: handler, on: eventLoop)
    if let deadline { watch(deadline) }
    place(call)
    return call
  }

  // MARK: - Calls

  private func place(_ call: ClientCall) {
    switch state {
    case .ready(let connection) where connection.hasCapacity && waiting.isEmpty:
      if connection.open(call) { return }
      wait(call)
      dialIfIdle()
    case .ready, .dialling: wait(call)
    case .idle:
      wait(call)
      startDial()
    case .backingOff(let until, let error):
      if NIODeadline.now() < until {
        failSoon(call, error)
      } else {
        wait(call)
        startDial()
      }
    case .closed: failSoon(call, closedError)
    }
  }

  private func wait(_ call: ClientCall) {
    // Cancelled calls stay in the queue until it is full, because removing each one at once would cost a search.
    if waiting.count >= configuration.maxWaitingCalls { waiting.removeAll { !$0.isOpen } }
    guard waiting.count < configuration.maxWaitingCalls else {
      let text = "\(waiting.count) calls are already waiting for \(configuration.authority)"
      return eventLoop.assumeIsolated().execute {
        call.refused(Status(.resourceExhausted, text))
      }
    }
    waiting.append(call)
  }

  func stopTimers() {
    retryTimer?.cancel()
    deadlineTimer?.cancel()
  }

  /// Fails the call in a later task, because the caller of `start` does not have the call object yet.
  private func failSoon(_ call: ClientCall, _ error: RPCError) {
    eventLoop.assumeIsolated().execute { call.failed(error) }
  }

  var closedError: RPCError {
    configuration.connectError(.closed, "the channel to \(configuration.authority) was closed")
  }

  /// Opens streams for waiting calls, oldest first.
  func serveWaiting() {
    guard case .ready(let connection) = state else { return }
    while !waiting.isEmpty, connection.hasCapacity {
      let call = waiting.removeFirst()
      guard call.isOpen, !connection.open(call) else { continue }
      waiting.prepend(call)
      return dialIfIdle()
    }
  }

  var hasWaiting: Bool { !waiting.isEmpty }

  func failWaiting(_ error: RPCError) {
    let failed = waiting
    waiting = CircularBuffer()
    for call in failed { call.failed(error) }
  }

  func finishConnecting(_ error: RPCError?) {
    let waiters = connectWaiters
    connectWaiters = []
    for waiter in waiters { waiter.finish(error) }
  }

  // MARK: - Deadlines

  /// Sets the timer to `deadline`, unless it fires earlier already. One timer serves the deadlines of all calls.
  private func watch(_ deadline: NIODeadline) {
    if let nextDeadline, nextDeadline <= deadline { return }
    deadlineTimer?.cancel()
    nextDeadline = deadline
    deadlineTimer = eventLoop.assumeIsolated().scheduleTask(deadline: deadline) {
      self.deadlinePassed()
    }
  }

  private func deadlinePassed() {
    nextDeadline = nil
    let now = NIODeadline.now()
    var earliest: NIODeadline?
    func look(_ call: ClientCall) {
      call.checkDeadline(now)
      guard call.isOpen, let deadline = call.deadline else { return }
      earliest = min(earliest ?? deadline, deadline)
    }
    for call in waiting { look(call) }
    waiting.removeAll { !$0.isOpen }
    if case .ready(let connection) = state { connection.forEachCall(look) }
    for connection in draining { connection.forEachCall(look) }
    if let earliest { watch(earliest) }
  }
}
