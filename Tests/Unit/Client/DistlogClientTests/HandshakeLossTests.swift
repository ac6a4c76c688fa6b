import DistlogClient
import NIOCore
import NIOPosix
import TestSupport
import Testing

extension RealServerTests {
  @Suite(.timeLimit(.minutes(1))) struct HandshakeLossTests {
    @Test func `a reader goes on after its next connection is closed during the TLS handshake`()
      async throws
    {
      let server = try await RealServer()
      let port = try ServerAddress(server.process.address).port
      let reader = try server.client(timeout: .seconds(30))
      let session = reader.session(ConsumeOptions())
      let writer = try server.client()
      try await writer.produce([ClientRecord("before")])
      #expect(try await session.next()?.records().map(\.offset) == [0])
      async let returned: Void = {
        try await blocking { server.process.kill() }
        try await Self.closeOneConnection(at: port)
        try await blocking { try server.process.start() }
        try await writer.produce([ClientRecord("after")])
      }()
      #expect(try await session.next()?.records().map(\.offset) == [1])
      try await returned
      await reader.close()
      await writer.close()
    }

    /// Accepts one connection at the server's port and closes it,
    /// like a proxy whose server is down.
    private static func closeOneConnection(at port: Int) async throws {
      let (closed, closing) = AsyncStream.makeStream(of: Void.self)
      let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
        .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
        .childChannelInitializer { channel in
          channel.closeFuture.whenComplete { _ in closing.yield() }
          return channel.pipeline.addHandler(Closer())
        }
        .bind(host: "127.0.0.1", port: port).get()
      _ = await closed.first { true }
      try await listener.close().get()
    }
  }
}

/// Closes a connection after the first bytes. If it closed earlier, the kernel would
/// reset the connection instead.
private final class Closer: ChannelInboundHandler, Sendable {
  typealias InboundIn = ByteBuffer

  func channelRead(context: ChannelHandlerContext, data: NIOAny) { context.close(promise: nil) }
}
