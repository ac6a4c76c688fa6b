internal import GRPCWire
internal import NIOCore
internal import TLS

/// Opening and replacing a channel's connection.
extension ChannelCore {
  private static let maxLookUps = 2

  func startDial() {
    if case .closed = state { return }
    let dial = Dial(for: self)
    state = .dialling(dial)
    dial.start()
  }

  func dialIfIdle() {
    if case .idle = state { startDial() }
  }

  /// Whether another name resolution may start; if so, counts it. Each one blocks a thread, so at most two may run.
  func beginLookUp() -> Bool {
    guard unfinishedLookUps < Self.maxLookUps else { return false }
    unfinishedLookUps += 1
    return true
  }

  func endLookUp() { unfinishedLookUps -= 1 }

  func dialEnded(_ dial: Dial, _ result: Result<ClientConnection, RPCError>) {
    guard case .dialling(let current) = state, current === dial else { return }
    switch result {
    case .success(let connection):
      backoff.reset()
      state = .ready(connection)
      finishConnecting(nil)
      serveWaiting()
      if !draining.isEmpty { onReplaced?() }
    case .failure(let error):
      let wait = TimeAmount(backoff.next(random: .random(in: 0..<1)))
      state = .backingOff(until: .now() + wait, error)
      failWaiting(error)
      finishConnecting(error)
    }
  }

  func replaceTLS(_ context: TLSContext) {
    renewedTLS = context
    switch state {
    case .ready(let connection): connection.startDraining()
    case .dialling(let dial):
      dial.abandon()
      startDial()
    case .idle, .backingOff, .closed: break
    }
    for connection in draining {
      if let reason = connection.tls?.recheckPeer(by: context) {
        connection.fail(.tls, connection.lostText("\(reason)"))
      }
    }
  }

  // MARK: - Called by connections

  func connectionReady(_ connection: ClientConnection) {
    guard case .dialling(let dial) = state else { return connection.close() }
    dial.ready(connection)
  }

  /// Called when `connection` accepts no more calls. Later calls, and calls that still wait, use a new connection.
  func connectionDrains(_ connection: ClientConnection) {
    guard case .ready(let current) = state, current === connection else { return }
    draining.append(connection)
    state = .idle
    if hasWaiting { startDial() }
  }

  /// Called when `connection` has ended. `error` is nil if the connection had been ready for calls.
  func connectionEnded(_ connection: ClientConnection, _ error: RPCError?) {
    draining.removeAll { $0 === connection }
    if case .dialling(let dial) = state, let error { return dial.failed(connection, error) }
    guard case .ready(let current) = state, current === connection else { return }
    state = .idle
    if hasWaiting { startDial() }
  }

  /// Called when `connection` can open another stream: a call has ended, or the server allows more open calls.
  func capacityFreed() { if hasWaiting { serveWaiting() } }
}

/// A task that waits in `RPCChannel.connect`. Used on the event loop only.
final class ConnectWaiter: @unchecked Sendable {
  private var continuation: CheckedContinuation<RPCError?, Never>?
  private var isOver = false

  /// Starts the wait. Returns false and resumes the task at once if the task is already cancelled.
  func begin(_ continuation: CheckedContinuation<RPCError?, Never>) -> Bool {
    if isOver {
      continuation.resume(returning: .cancelled)
    } else {
      self.continuation = continuation
    }
    return !isOver
  }

  /// Resumes the waiting task, with `error` if there is no connection. Has no effect if the task was resumed before.
  func finish(_ error: RPCError?) {
    isOver = true
    continuation?.resume(returning: error)
    continuation = nil
  }
}

// MARK: - Opening and closing

extension ChannelCore {
  func add(_ waiter: ConnectWaiter) {
    switch state {
    case .ready: return waiter.finish(nil)
    case .closed: return waiter.finish(closedError)
    case .dialling: break
    case .idle: startDial()
    case .backingOff(let until, _):
      guard connectWaiters.isEmpty else { break }
      retryTimer = eventLoop.assumeIsolated().scheduleTask(deadline: until) {
        if case .backingOff = self.state { self.startDial() }
      }
    }
    connectWaiters.append(waiter)
  }

  func close() {
    if case .closed = state { return }
    var connections = draining
    if case .ready(let connection) = state { connections.append(connection) }
    if case .dialling(let dial) = state { dial.abandon() }
    stopTimers()
    state = .closed
    failWaiting(closedError)
    finishConnecting(closedError)
    for connection in connections { connection.shutDown(closedError.description) }
  }
}
