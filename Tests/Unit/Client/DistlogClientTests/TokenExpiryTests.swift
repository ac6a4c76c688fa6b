import DistlogClient
import GRPCWire
import LogAPI
import Protobuf
import RPC
import Synchronization
import TestSupport
import Testing

/// Tests what clients do when their access token expires.
@Suite struct TokenExpiryTests {
  private static let expired = Status(
    .unauthenticated, "the access token has expired", reason: "TOKEN_EXPIRED")

  /// Refuses calls with these headers once a stream has ended because of the token.
  private static func getServers(
    refusing tokens: [String?], after ended: Occurrence, _ refused: Occurrence
  ) -> RPCMethod {
    RPCMethod(path: LogMethod.getServers.path, shape: .unary) { call in
      if ended.times > 0, tokens.contains(call.metadata["authorization"]) {
        refused.happened()
        return Ending(expired)
      }
      var alone = Server()
      alone.isLeader = true
      var list = GetServersResponse()
      list.servers = [alone]
      return Ending(.ok, after: list.serialized())
    }
  }

  /// Ends every stream because of the token.
  private static func expiring(_ ended: Occurrence)
    -> @Sendable (ServerCall) -> any ServerCallHandler
  {
    { _ in
      Script { _, _, call in
        ended.happened()
        call.finish(expired)
      }
    }
  }

  /// Runs `body` with a client whose token expires with the first stream, and for which there is no new one. Returns
  /// the error, what the client said that it waits for, and how often the server refused it.
  private func failure(
    timeout: Duration, _ body: @escaping @Sendable (DistlogClient) async throws -> Void
  ) async throws -> (DistlogError?, waits: [ClientConfiguration.Awaited], refusals: Int) {
    let (ended, refused) = (Occurrence(), Occurrence())
    let server = try await ScriptedServer.start([
      Self.getServers(refusing: [nil], after: ended, refused),
      .consumeStream(Self.expiring(ended)), .produceStream(Self.expiring(ended)),
    ])
    let waits = Mutex<[ClientConfiguration.Awaited]>([])
    let client = try ScriptedServer.client(of: [server.port], timeout: timeout) { what, _ in
      waits.withLock { $0.append(what) }
    }
    let error = try await bounded {
      await #expect(throws: DistlogError.self) { try await body(client) }
    }
    await client.close()
    try await server.stop()
    return (error, waits.withLock { $0 }, refused.times)
  }

  @Test func `a reader without a new token asks once a second, and fails with TOKEN_EXPIRED`()
    async throws
  {
    let (error, waits, refusals) = try await failure(timeout: .seconds(3)) { client in
      _ = try await client.consume().first { _ in true }
    }
    #expect(error?.reason == "TOKEN_EXPIRED")
    #expect(error?.message == "the access token has expired")
    #expect(waits == [.accessToken(file: nil)])
    #expect(refusals <= 3)
  }

  @Test func `a producer without a new token asks once a second, and fails with TOKEN_EXPIRED`()
    async throws
  {
    let (error, waits, refusals) = try await failure(timeout: .seconds(4)) { client in
      _ = try await client.producer().send(ClientRecord("one")).offset()
    }
    #expect(error?.reason == "TOKEN_EXPIRED")
    #expect(waits == [.accessToken(file: nil)])
    #expect(refusals <= 4)
  }

  @Test func `a reader goes on when its file has a new token`() async throws {
    let folder = try TemporaryFolder()
    let file = try folder.write("first", to: "token")
    let (ended, refused) = (Occurrence(), Occurrence())
    let server = try await ScriptedServer.start([
      Self.getServers(refusing: ["Bearer first"], after: ended, refused),
      .consumeStream { call in
        guard call.metadata["authorization"] == "Bearer second" else {
          return Self.expiring(ended)(call)
        }
        return Script { _, _, call in
          var response = ConsumeResponse()
          response.records = [LogAPI.Record()]
          (response.nextOffset, response.endOffset) = (1, 1)
          call.send(response)
        }
      },
    ])
    var configuration = try ScriptedServer.client(of: [server.port]).configuration
    configuration.accessToken = .file(file)
    configuration.onWaiting = { what, _ in
      #expect(what == .accessToken(file: file))
      _ = try? folder.write("second", to: "token")
    }
    let client = try DistlogClient(configuration)
    let offset = try await bounded { try await client.consume().first { _ in true }?.offset }
    #expect(offset == 0)
    #expect(refused.times > 0)
    await client.close()
    try await server.stop()
  }
}
