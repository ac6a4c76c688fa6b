import NIOCore
import NIOPosix
import RPC
import TestSupport
import Testing

/// Tests that `close()` ends all calls and waits.
@Suite(.timeLimit(.minutes(1))) struct ChannelCloseTests {
  @Test func `closing a channel ends every call and every wait`() async throws {
    try await withServer { server in
      let channel = try server.channel()
      try await channel.connect()
      async let unary = errorText { () async throws(RPCError) in
        _ = try await channel.unary("/test.Echo/Silence", [])
      }
      async let reader = errorText { () async throws(RPCError) in
        for try await _ in channel.serverStream("/test.Echo/Silence", [1]) {}
      }
      let blocks = Array(repeating: [UInt8](repeating: 1, count: 100_000), count: 100)
      async let sender = errorText { () async throws(RPCError) in
        if let error = await StreamingCall.run("/test.Echo/Hold", blocks, on: channel).error {
          throw error
        }
      }
      // These calls must end, whether they have started yet or not.
      await channel.close()
      for text in await [unary, reader, sender] {
        #expect(text.hasSuffix("the channel to 127.0.0.1:\(server.server.port) was closed"))
      }
    }
  }

  @Test func `closing a channel ends the wait for a connection`() async throws {
    try await withServer { server in
      let proxy = try await TestProxy([.hold], to: server.server.port)
      let channel = try server.channel(port: proxy.port) { $0.connectTimeout = .seconds(600) }
      async let connecting = errorText { () async throws(RPCError) in try await channel.connect() }
      await proxy.seen.wait(for: "accepted 1")
      await channel.close()
      #expect(await connecting == "the channel to 127.0.0.1:\(proxy.port) was closed")
      await proxy.seen.wait(for: "closed 1")
      try await proxy.stop()
    }
  }

  @Test func `calls on a closed channel fail even if its event loop has stopped`() async throws {
    try await withServer { server in
      let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
      let channel = RPCChannel(try server.channel().configuration, on: group.next())
      #expect(try await channel.unary("/test.Echo/Unary", [1]) == [1])
      await channel.close()
      try await group.shutdownGracefully()
      let texts = [
        await errorText { () async throws(RPCError) in try await channel.connect() },
        await errorText { () async throws(RPCError) in
          _ = try await channel.unary("/test.Echo/Unary", [1])
        },
        await errorText { () async throws(RPCError) in
          for try await _ in channel.serverStream("/test.Echo/Silence", [1]) {}
        },
      ]
      for text in texts {
        #expect(text.hasSuffix("the channel to 127.0.0.1:\(server.server.port) was closed"))
      }
      await channel.close()
    }
  }
}
