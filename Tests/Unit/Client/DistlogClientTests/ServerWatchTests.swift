import DistlogClient
import GRPCWire
import LogAPI
import Protobuf
import RPC
import Testing

@Suite struct ServerWatchTests {
  private static func list(term: UInt64, leader: String) -> GetServersResponse {
    var list = GetServersResponse()
    list.term = term
    list.leaderId = leader
    return list
  }

  @Test func `watching goes on after a failure, and lists older than the last are ignored`()
    async throws
  {
    let calls = Occurrence()
    let method = RPCMethod(path: LogMethod.watchServers.path, shape: .serverStreaming) { _ in
      let isFirst = calls.happened() == 1
      return Script { _, _, call in
        guard !isFirst else {
          call.send(Self.list(term: 2, leader: "node1"))
          return call.finish(Status(.unavailable, "the connection is closed"))
        }
        call.send(Self.list(term: 1, leader: "node3"))
        call.send(Self.list(term: 3, leader: "node2"))
      }
    }
    try await ScriptedServer.with([method]) { client in
      for try await list in client.watchServers() {
        #expect(list.leaderID != "node3")
        if list.leaderID == "node2" { break }
      }
    }
    // The client may watch the servers for itself, too.
    #expect(calls.times >= 2)
  }

  @Test(arguments: [("b", 199_999), ("a", 100_000)] as [(String, UInt64)])
  func `a restored copy with a lower term is followed once it has a leader`(
    instance: String, term: UInt64
  )
    async throws
  {
    let method = RPCMethod(path: LogMethod.watchServers.path, shape: .serverStreaming) { _ in
      Script { _, _, call in
        for (instance, term, leader) in [
          ("a", 200_000, "old"), (instance, term, ""), (instance, term, "new"),
          ("a", 200_001, ""),  // a server that is left over
        ] {
          var list = Self.list(term: term, leader: leader)
          list.instanceId = instance
          call.send(list)
        }
        call.finish(Status(.ok, ""))
      }
    }
    try await ScriptedServer.with([method]) { client in
      var leaders: [String] = []
      for try await list in client.watchServers() { leaders.append(list.leaderID) }
      #expect(leaders.last == "new" && !leaders.contains(""))
    }
  }

  @Test func `a server of a version without WatchServers is reported`() async throws {
    let error = try await ScriptedServer.with([]) { client in
      await #expect(throws: DistlogError.self) {
        for try await list in client.watchServers() { Issue.record("\(list)") }
      }
    }
    #expect(error?.code == "UNIMPLEMENTED")
  }
}
