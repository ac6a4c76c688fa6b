package import AccessGate
package import LogOperations
package import Logging
package import NIOCore
package import NIOPosix
package import RPC
package import TLS

/// The port for Kafka's clients, with or without TLS.
package final class KafkaServer: Sendable {
  package struct Configuration: Sendable {
    let host: String
    /// 0: any free port.
    let port: Int
    let gate: AccessGate
    let slot: LogServiceSlot
    /// Shared with the other ports.
    let memory: MemoryBudget
    let logger: Logger
    /// The address that clients are sent to. Port 0 stands for the one that the server listens on.
    package var advertised: (host: String, port: Int)
    package var connectionsPerLoop = 1024
    /// Nil admits clients from all addresses.
    package var filter: PlaintextFilter?
    /// Whether Metadata creates missing topics.
    package var createsTopics = false
    package var defaultPartitions: Int32 = 1
    package var readsFromFollowers: Bool = false
    /// The longest timeout that a transactional producer may ask for.
    package var maxTransactionTimeout: TimeAmount = .hours(1)
    /// The session of a member with `group.protocol=consumer`.
    package var sessionMs: UInt32 = 45_000
    /// For how long a client may leave a response unread.
    package var responseStall = TimeAmount.minutes(10)
    /// These two are only reported to clients.
    package var dataFolder: String = ""
    package var offsetRetention: TimeAmount = .zero

    package init(
      host: String, port: Int, _ gate: AccessGate, _ slot: LogServiceSlot, _ memory: MemoryBudget,
      _ logger: Logger
    ) {
      self.host = host
      self.port = port
      self.gate = gate
      self.slot = slot
      self.memory = memory
      self.logger = logger
      advertised = (host, port)
    }
  }

  /// The port that the server listens on, also if the configured one is 0.
  package let port: Int
  private let listener: any Channel
  private let loops: [NIOLoopBound<PortLoop>]
  private let log: PortLog

  /// Opens the port. It closes all connections at once until `configuration.slot` is filled.
  package init(
    _ configuration: Configuration, tls: TLSContext?, on group: MultiThreadedEventLoopGroup
  ) async throws {
    let log = PortLog(configuration.logger)
    let awaited = AwaitedOffsets()
    var loops: [NIOLoopBound<PortLoop>] = []
    for eventLoop in group.makeIterator() {
      let loop = try await eventLoop.submit {
        NIOLoopBound(PortLoop(eventLoop, configuration, tls, log, awaited), eventLoop: eventLoop)
      }.get()
      try await eventLoop.flatSubmit { loop.value.turns.start() }.get()
      loops.append(loop)
    }
    listener = try await ServerBootstrap(group: group)
      .serverChannelOption(.backlog, value: 1024)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .serverChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(AcceptPause(configuration.logger))
        }
      }
      .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
      .childChannelOption(.socketOption(.so_keepalive), value: 1)
      .childChannelOption(.allowRemoteHalfClosure, value: true)
      .childChannelInitializer { [loops] channel in
        channel.eventLoop.makeCompletedFuture {
          try configuration.filter?.admit(channel)
          guard let loop = loops.first(where: { $0.eventLoop === channel.eventLoop }) else {
            preconditionFailure("connection on an event loop outside the server's group")
          }
          try channel.pipeline.syncOperations.addHandler(KafkaConnection(channel, loop.value))
        }
      }
      .listen(host: configuration.host, port: configuration.port).get()
    port = listener.localAddress?.port ?? configuration.port
    self.loops = loops
    self.log = log
  }

  /// In the text format of Prometheus.
  package var metrics: String { log.metrics }

  /// Uses `context` for new connections. Closes open ones if it rejects their client's certificate.
  package func replaceTLS(_ context: TLSContext) async { await onLoops { $0.replaceTLS(context) } }

  /// Closes the connections whose access token is no longer valid.
  package func recheckRights() async { await onLoops { $0.checkConnections() } }

  /// Stops listening, starts no more requests, and waits up to `timeout` for the open ones.
  package func drain(timeout: TimeAmount) async {
    // These fail only if the socket is closed, or the event loop is shut down.
    try? await listener.close().get()
    let all = loops.map { loop in loop.eventLoop.flatSubmit { loop.value.drain(within: timeout) } }
    for drained in all { try? await drained.get() }
  }

  private func onLoops(_ body: @escaping @Sendable (PortLoop) -> Void) async {
    // `submit` fails only if the event loop is shut down. Then it has no connections.
    for loop in loops { try? await loop.eventLoop.submit { body(loop.value) }.get() }
  }
}
