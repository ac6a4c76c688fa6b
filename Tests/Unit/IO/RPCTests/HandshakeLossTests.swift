import RPC
import Testing

/// Connections that close before they can be used, as behind a proxy while its server restarts.
@Suite(.timeLimit(.minutes(1))) struct HandshakeLossTests {
  /// 0: closes at once. 1 to 3: closes instead of forwarding the first TLS messages of the client,
  /// those of the server, or the next ones of the client.
  @Test(arguments: 0...3)
  func `a connection that closes during the handshake is reported as lost, not as refused`(
    piece: Int
  ) async throws {
    try await withServer { server in
      let proxy = try await TestProxy([.close(at: piece)], to: server.server.port)
      let channel = try server.channel(port: proxy.port)
      do throws(RPCError) {
        try await channel.connect()
        Issue.record("no error")
      } catch {
        guard case .connect(_, _, let failure, let reason) = error else {
          Issue.record("\(error)")
          return
        }
        #expect(failure == .tcp, "\(reason)")
      }
      try await channel.connect()
      #expect(try await channel.unary("/test.Echo/Unary", [7]) == [7])
      await channel.close()
      try await proxy.stop()
    }
  }
}
