package import Logging
package import NIOCore
import NIOHTTP1
package import NIOPosix
package import RPC
package import TLS

/// An HTTP/1.1 server on one port, with or without TLS. It holds each request in memory.
package final class HTTPServer: Sendable {
  package struct Configuration: Sendable {
    let host: String
    /// Port to listen on. 0: any free port.
    let port: Int
    /// TLS configuration. nil: plain HTTP.
    let tls: TLSContext?
    /// Limits the memory for requests and responses. Servers on other ports may share this budget.
    let memory: MemoryBudget
    /// Maximum number of connections on each event loop.
    let connectionsPerLoop: Int
    let logger: Logger
    /// Nil admits clients from all addresses.
    package var filter: PlaintextFilter?

    package init(
      host: String, port: Int, tls: TLSContext?, memory: MemoryBudget, connectionsPerLoop: Int,
      logger: Logger
    ) {
      self.host = host
      self.port = port
      self.tls = tls
      self.memory = memory
      self.connectionsPerLoop = connectionsPerLoop
      self.logger = logger
    }
  }

  /// What responds to requests. Called on the event loop of the connection.
  package struct Handlers: Sendable {
    /// Called before the body of a request is read, if it has one. Calls `admit()`, or responds with a refusal.
    let admit: @Sendable (HTTPExchange) -> Void
    /// Called with each whole request. May respond later.
    let serve: @Sendable (HTTPExchange) -> Void
    /// The response to a request whose body exceeds the limit; nil for the reason as plain text.
    let refuseBody: @Sendable (HTTPRequest, _ reason: String) -> HTTPResponse?

    package init(
      admit: @escaping @Sendable (HTTPExchange) -> Void,
      serve: @escaping @Sendable (HTTPExchange) -> Void,
      refuseBody: @escaping @Sendable (HTTPRequest, String) -> HTTPResponse? = { _, _ in nil }
    ) {
      self.admit = admit
      self.serve = serve
      self.refuseBody = refuseBody
    }
  }

  /// The port that the server listens on, also if the configured port is 0.
  package let port: Int
  private let listener: any Channel
  private let loops: [NIOLoopBound<HTTPLoop>]

  private init(_ port: Int, _ listener: any Channel, _ loops: [NIOLoopBound<HTTPLoop>]) {
    self.port = port
    self.listener = listener
    self.loops = loops
  }

  package static func start(
    _ configuration: Configuration, group: MultiThreadedEventLoopGroup, _ handlers: Handlers
  ) async throws -> HTTPServer {
    var loops: [NIOLoopBound<HTTPLoop>] = []
    for eventLoop in group.makeIterator() {
      loops.append(
        try await eventLoop.submit {
          NIOLoopBound(HTTPLoop(eventLoop, configuration, handlers), eventLoop: eventLoop)
        }.get())
    }
    for loop in loops {
      try await loop.eventLoop.flatSubmit { loop.value.turns.start() }.get()
      try await loop.eventLoop.flatSubmit { loop.value.followers.start() }.get()
    }
    let all = loops
    let listener = try await ServerBootstrap(group: group)
      .serverChannelOption(.backlog, value: 1024)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .serverChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(AcceptPause(configuration.logger))
        }
      }
      .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
      .childChannelOption(.allowRemoteHalfClosure, value: true)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try configuration.filter?.admit(channel)
          try add(to: channel, all)
        }
      }
      .listen(host: configuration.host, port: configuration.port).get()
    return HTTPServer(listener.localAddress?.port ?? configuration.port, listener, all)
  }

  private static func add(to channel: any Channel, _ loops: [NIOLoopBound<HTTPLoop>]) throws {
    guard let loop = loops.first(where: { $0.eventLoop === channel.eventLoop })?.value else {
      preconditionFailure("connection on an event loop outside the server's group")
    }
    let address = ServerConnectionInfo.address(of: channel)
    let pipeline = channel.pipeline.syncOperations
    let session = try loop.tls.map { try TLSSession($0, role: .server, peer: address) }
    let connection = HTTPConnection(loop, session, address: address)
    if session != nil { try pipeline.addHandler(FairInput(connection, isBeforeDecoder: false)) }
    if let session {
      let onRefusal = { loop.logRefusal(address, $0) }
      try pipeline.addHandler(TLSHandler(session, scratch: loop.scratch, onRefusal: onRefusal))
    }
    let input = FairInput(connection, isBeforeDecoder: true)
    connection.input = input
    try pipeline.addHandler(input)
    var limits = NIOHTTPDecoderLimitConfiguration()
    limits.maxHeaderFieldSize = HTTPLimits.headerBytes
    limits.maxHeaderListSize = 32 << 10
    limits.maxHeaderFieldCount = 100
    let decoder = HTTPRequestDecoder(leftOverBytesStrategy: .dropBytes, limitConfiguration: limits)
    try pipeline.addHandler(ByteToMessageHandler(decoder))
    try pipeline.addHandler(connection)
  }

  /// Uses `context` for new connections. Closes open connections if `context` rejects their client's certificate.
  package func replaceTLS(_ context: TLSContext) async {
    for loop in loops {
      // `submit` fails only if the event loop is shut down. Then it has no connections.
      try? await loop.eventLoop.submit { loop.value.replaceTLS(context) }.get()
    }
  }

  /// Stops listening and waits up to `timeout` for responses. Then closes the remaining connections.
  package func drain(timeout: TimeAmount) async {
    // `close` fails only if the listening socket is already closed.
    try? await listener.close().get()
    await withTaskGroup(of: Void.self) { group in
      for loop in loops {
        group.addTask {
          let drained = loop.eventLoop.flatSubmit {
            let timer = loop.eventLoop.assumeIsolated().scheduleTask(in: timeout) {
              loop.value.closeAll()
            }
            return loop.value.drain().always { _ in timer.cancel() }
          }
          // Fails only if the event loop is shut down. Then it has no connections.
          try? await drained.get()
        }
      }
    }
  }
}
