import NIOCore
import RPC
import Testing

/// A host name with several addresses. The first one to finish its handshake is used (RFC 8305).
@Suite(.timeLimit(.minutes(1))) struct ManyAddressesTests {
  private func channel(
    _ server: TestServer, to ports: [Int],
    _ change: @escaping (inout RPCChannelConfiguration) -> Void = { _ in }
  ) throws -> RPCChannel {
    let addresses = try ports.map { try SocketAddress(ipAddress: "127.0.0.1", port: $0) }
    return try server.channel(host: "localhost") {
      $0.lookUp = { _, _ in addresses }
      change(&$0)
    }
  }

  @Test func `an address that accepts but does not answer delays no call`() async throws {
    try await withServer { server in
      let silent = try await TestProxy([.hold], to: server.server.port)
      let channel = try channel(server, to: [silent.port, server.server.port])
      #expect(try await channel.unary("/test.Echo/Unary", [7]) == [7])
      await silent.seen.wait(for: "closed 1")
      await channel.close()
      try await silent.stop()
    }
  }

  @Test
  func `the first address to finish its handshake is used, and closing the others is harmless`()
    async throws
  {
    try await withServer { server in
      let slow = try await TestProxy([.hold], to: server.server.port)
      let silent = try await TestProxy([.hold], to: server.server.port)
      let channel = try channel(server, to: [slow.port, silent.port])
      async let answer = channel.unary("/test.Echo/Unary", [7])
      await silent.seen.wait(for: "accepted 1")
      try await slow.release()
      #expect(try await answer == [7])
      await silent.seen.wait(for: "closed 1")
      #expect(try await channel.unary("/test.Echo/Unary", [8]) == [8])
      #expect(slow.seen.all == ["accepted 1"])
      await channel.close()
      try await slow.stop()
      try await silent.stop()
    }
  }

  @Test func `one timeout applies to all addresses together, and closes their connections`()
    async throws
  {
    try await withServer { server in
      let silent = try await TestProxy([.hold, .hold], to: server.server.port)
      let channel = try channel(server, to: [silent.port, silent.port]) {
        $0.connectTimeout = .milliseconds(600)
      }
      let text = await errorText { () async throws(RPCError) in try await channel.connect() }
      #expect(
        text
          == "localhost:\(server.server.port) did not answer within 600 ms (waiting for TLS handshake)"
      )
      await silent.seen.wait(for: "closed 1")
      await channel.close()
      try await silent.stop()
    }
  }

  @Test func `if an address refuses the connection, the next one is tried at once`() async throws {
    try await withServer { server in
      let refusing = try await TestProxy([], to: server.server.port)
      let port = refusing.port
      try await refusing.stop()
      let channel = try channel(server, to: [port, server.server.port]) {
        $0.attemptDelay = .seconds(600)
      }
      #expect(try await channel.unary("/test.Echo/Unary", [7]) == [7])
      await channel.close()
    }
  }
}
