import GRPCWire
import Logging
package import NIOCore
package import NIOPosix
import Synchronization
package import TLS

/// A gRPC server that offers a set of methods on one port.
package final class RPCServer: Sendable {
  /// The port that the server listens on, also if the configured port is 0.
  package let port: Int
  /// Limits the memory that the server uses for its clients. The HTTP port shares this limit.
  package let memory: MemoryBudget
  private let listener: any Channel
  let loops: [NIOLoopBound<ServerLoop>]
  let router: ServiceRouter
  let limit: ConnectionLimit
  private let expiry: Mutex<Int64?>

  private init(
    port: Int, listener: any Channel, loops: [NIOLoopBound<ServerLoop>], _ router: ServiceRouter,
    _ limit: ConnectionLimit, _ memory: MemoryBudget, certificateEnd: Int64?
  ) {
    expiry = Mutex(certificateEnd)
    self.router = router
    self.limit = limit
    self.memory = memory
    self.port = port
    self.listener = listener
    self.loops = loops
  }

  package static func start(
    _ configuration: RPCServerConfiguration, methods: [RPCMethod],
    group: MultiThreadedEventLoopGroup
  ) async throws -> RPCServer {
    let router = ServiceRouter(methods, maxMessageBytes: configuration.maxMessageBytes)
    let limit = ConnectionLimit(
      configuration.maxConnections, spare: configuration.spareConnections)
    let budget = MemoryBudget(limit: configuration.memoryBytes)
    var loops: [NIOLoopBound<ServerLoop>] = []
    let eventLoops = Array(group.makeIterator())
    for eventLoop in eventLoops {
      let loop = try await eventLoop.submit {
        NIOLoopBound(
          ServerLoop(eventLoop, configuration, router, limit, budget, eventLoops: eventLoops.count),
          eventLoop: eventLoop)
      }.get()
      try await eventLoop.flatSubmit {
        loop.value.turns.start()
      }.get()
      loops.append(loop)
    }
    let all = loops
    let logger = configuration.logger
    let listener = try await ServerBootstrap(group: group)
      .serverChannelOption(.backlog, value: 1024)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .serverChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(AcceptPause(logger))
        }
      }
      .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
      .childChannelOption(.maxMessagesPerRead, value: 4)
      // With these limits, a socket counts as writable only when it has accepted all data. Then more output is created.
      .childChannelOption(.writeBufferWaterMark, value: .init(low: 1, high: 2))
      .childChannelOption(
        .recvAllocator,
        value: AdaptiveRecvByteBufferAllocator(minimum: 1024, initial: 2048, maximum: 65536)
      )
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try add(to: channel, all)
        }
      }
      .listen(host: configuration.host, port: configuration.port).get()
    return RPCServer(
      port: listener.localAddress?.port ?? configuration.port, listener: listener, loops: loops,
      router, limit, budget, certificateEnd: configuration.tls?.certificate?.notAfter)
  }

  private static func add(to channel: any Channel, _ loops: [NIOLoopBound<ServerLoop>]) throws {
    guard let bound = loops.first(where: { $0.eventLoop === channel.eventLoop }) else {
      preconditionFailure("connection on an event loop outside the server's group")
    }
    let address = ServerConnectionInfo.address(of: channel)
    let connection = try ServerConnection(bound.value, remoteAddress: address)
    try channel.pipeline.syncOperations.addHandler(connection)
  }

  /// When the current certificate expires, in seconds since 1970; nil without TLS.
  package var certificateEnd: Int64? { expiry.withLock { $0 } }

  /// Uses `context` for new connections. Closes open connections if `context` rejects their client's certificate, and
  /// returns when that is done.
  package func replaceTLS(_ context: TLSContext) async {
    expiry.withLock { $0 = context.certificate?.notAfter }
    await onEachLoop { $0.replaceTLS(context) }
  }

  /// Checks the authorization of all open calls, after the access rules have changed. Returns when this is done.
  package func recheckRights() async {
    router.rightsChanged()
    await onEachLoop { $0.recheckCalls() }
  }

  private func onEachLoop(_ body: @escaping @Sendable (ServerLoop) -> Void) async {
    for bound in loops {
      // `submit` fails only if the event loop is shut down. Then it has no connections.
      try? await bound.eventLoop.submit { body(bound.value) }.get()
    }
  }

  /// Stops listening and waits up to `timeout` for open calls to end. Then ends the remaining calls, which takes at
  /// most one more second.
  package func drain(timeout: TimeAmount = .seconds(10)) async {
    // `close` fails only if the listening socket is already closed.
    try? await listener.close().get()
    await withTaskGroup(of: Void.self) { group in
      for bound in loops {
        group.addTask { await Self.drain(bound, timeout) }
      }
    }
  }

  private static func drain(_ bound: NIOLoopBound<ServerLoop>, _ timeout: TimeAmount) async {
    let drained = bound.eventLoop.flatSubmit {
      let timer = bound.eventLoop.assumeIsolated().scheduleTask(in: timeout) {
        bound.value.stopAll()
      }
      return bound.value.drain().always { _ in timer.cancel() }
    }
    // `drained` fails only if the event loop is shut down. Then it has no connections.
    try? await drained.get()
  }
}
