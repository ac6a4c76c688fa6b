package import GRPCWire
package import NIOCore
internal import Synchronization
package import TLS

/// A gRPC client for one server. It has one connection, opened when needed and reopened after a loss.
///
/// A call started without a connection waits for the connection attempt, and fails if the attempt fails. During the
/// backoff after a failed attempt, calls fail at once with the same error, while `connect` waits for the next attempt.
/// Releasing the channel closes it.
package final class RPCChannel: Sendable {
  package let configuration: RPCChannelConfiguration
  package let eventLoop: any EventLoop
  private let core: ChannelCore

  package init(_ configuration: RPCChannelConfiguration, on eventLoop: any EventLoop) {
    self.configuration = configuration
    self.eventLoop = eventLoop
    core = ChannelCore(configuration, on: eventLoop)
  }

  deinit {
    _ = core.gate.close { [core] in core.close() }
  }

  /// Starts a call. Only allowed on the channel's event loop. Retains `handler` until the call ends, and never calls it
  /// before this method returns.
  package func start(
    _ path: String, shape: StreamingShape = .bidirectional, metadata: [(String, String)] = [],
    timeout: Duration? = nil, handler: any ClientCallHandler
  ) -> ClientCall {
    eventLoop.preconditionInEventLoop()
    return core.start(path, shape: shape, metadata: metadata, timeout: timeout, handler: handler)
  }

  /// Identifies the connection that new calls use; 0 if there is none. Each new connection has a different number, and
  /// may lead to a different server. Safe to read from any thread.
  package var connection: Int { core.currentConnection.load(ordering: .acquiring) }

  /// Waits until calls can be sent. Opens a connection if needed, after any backoff.
  package func connect() async throws(RPCError) {
    let waiter = ConnectWaiter()
    let error = await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isOpen = run { [core] in
          if waiter.begin(continuation) { core.add(waiter) }
        }
        if !isOpen { continuation.resume(returning: closedError) }
      }
    } onCancel: {
      _ = run { waiter.finish(.cancelled) }
    }
    if let error { throw error }
  }

  /// Has later calls use a new connection with `context`. Open calls go on, unless `context` rejects their server's
  /// certificate. Only allowed on the channel's event loop.
  package func replaceTLS(_ context: TLSContext) {
    eventLoop.preconditionInEventLoop()
    core.replaceTLS(context)
  }

  /// With a handler, a connection that the server drains under open calls is replaced at once. The handler runs when the
  /// new one is ready, so it does not run for a server that stops. Only allowed on the channel's event loop.
  package func whenConnectionIsReplaced(_ handler: (() -> Void)?) {
    eventLoop.preconditionInEventLoop()
    core.onReplaced = handler
  }

  /// Ends all calls, sends pending output and closes the connection. Then the event loop may be shut down.
  package func close() async {
    await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
      let isFirst = core.gate.close { [core] in
        core.close()
        continuation.resume()
      }
      if !isFirst { continuation.resume() }
    }
  }

  /// Runs `task` on the event loop. Returns false, without running `task`, if the channel is closed.
  func run(_ task: @escaping @Sendable () -> Void) -> Bool { core.gate.run(task) }

  var closedError: RPCError { core.closedError }
}
