import NIOCore
import NIOPosix
import RPC
import Testing

@Suite(.timeLimit(.minutes(1))) struct BearerTokenTests {
  /// Makes calls with and without a deadline, on two connections. Replaces `token` after half of them.
  private func authorizations(_ token: BearerToken?) async throws -> [String?] {
    let server = try await ScriptedServer([.answer, .answer, .answerAndGoAway])
    var configuration = RPCChannelConfiguration(host: "127.0.0.1", port: server.port)
    configuration.token = token
    let channel = RPCChannel(configuration, on: MultiThreadedEventLoopGroup.singleton.next())
    for half in 0..<2 {
      if half == 1 { token?.replace("second") }
      for timeout in [nil, nil, Duration.seconds(30)] {
        _ = try await channel.unary("/a/B", [1], timeout: timeout)
      }
    }
    await channel.close()
    try await server.stop()
    return server.authorizations
  }

  @Test func `every call carries the access token, and later calls the one that replaced it`()
    async throws
  {
    let (old, new): (String?, String?) = ("Bearer first", "Bearer second")
    let found = try await authorizations(BearerToken("first"))
    #expect(found == [old, old, old, new, new, new])
  }

  @Test func `without an access token, calls have no authorization header`() async throws {
    let found = try await authorizations(nil)
    #expect(found == [nil, nil, nil, nil, nil, nil])
  }
}
