import DistlogClient
import GRPCWire
import LogAPI
import NIOCore
import Protobuf
import RPC
import Synchronization
import Testing

/// Tests a client with servers that belong to another cluster, or are no longer members.
@Suite struct ClusterIdentityTests {
  private static func getServers(
    cluster: String, leader: String, _ server: Server
  ) -> RPCMethod {
    RPCMethod(path: LogMethod.getServers.path, shape: .unary) { _ in
      var list = GetServersResponse()
      list.servers = [server]
      list.clusterId = cluster
      list.leaderId = leader
      return Ending(.ok, after: list.serialized())
    }
  }

  private static let leader: Server = {
    var server = Server()
    server.id = "node1"
    server.isLeader = true
    return server
  }()

  @Test func `a client that knows its cluster sends no records to another cluster`() async throws {
    let written = Occurrence()
    let methods = [
      RPCMethod.produce { _ in
        written.happened()
        return Ending(.ok, after: ProduceResponse().serialized())
      },
      RPCMethod(path: LogMethod.findOffset.path, shape: .unary) { _ in
        Ending(.ok, after: FindOffsetResponse().serialized())
      },
    ]
    var servers: [ScriptedServer] = []
    for cluster in ["one", "two"] {
      // With a leader in both, the client would use neither.
      let list = Self.getServers(
        cluster: cluster, leader: cluster == "one" ? "node1" : "", Self.leader)
      servers.append(try await ScriptedServer.start(methods + [list]))
    }
    let client = try ScriptedServer.client(of: servers.map(\.port), timeout: .seconds(2))
    try await bounded { _ = try await client.produce([ClientRecord("in the first")]) }
    try await servers[0].stop()
    let errors = try await bounded {
      [
        await #expect(throws: DistlogError.self) {
          try await client.produce([ClientRecord("not in the second")])
        },
        await #expect(throws: DistlogError.self) { try await client.findOffset(at: 0) },
      ]
    }
    for error in errors {
      #expect(error?.reason == "CLUSTER_MISMATCH")
      #expect(error?.metadata == ["found": "two", "expected": "one"])
      #expect(error?.isOutcomeUnknown == false)
    }
    #expect(written.times == 1)
    await client.close()
    try await servers[1].stop()
  }

  @Test func `a reader that finds only another cluster fails with CLUSTER_MISMATCH`() async throws {
    var servers: [ScriptedServer] = []
    let isServed = Occurrence()
    for cluster in ["one", "two"] {
      servers.append(
        try await ScriptedServer.start([
          Self.getServers(cluster: cluster, leader: cluster == "one" ? "node1" : "", Self.leader),
          .consumeStream { _ in Script { _, _, _ in isServed.happened() } },
        ]))
    }
    let client = try ScriptedServer.client(of: servers.map(\.port), timeout: .seconds(2))
    let error = try await bounded { [first = servers[0]] in
      let reader = Task { try await client.consume().first { _ in true } }
      await isServed.wait()
      try await first.stop()
      return await #expect(throws: DistlogError.self) { try await reader.value }
    }
    #expect(error?.reason == "CLUSTER_MISMATCH")
    #expect(isServed.times == 1)
    await client.close()
    try await servers[1].stop()
  }

  @Test func `a request is repeated on the next server if the first one hangs`() async throws {
    let hanging = try await ScriptedServer.start([
      RPCMethod(path: LogMethod.findOffset.path, shape: .unary) { _ in Script { _, _, _ in } }
    ])
    let healthy = try await ScriptedServer.start([
      RPCMethod(path: LogMethod.findOffset.path, shape: .unary) { _ in
        var found = FindOffsetResponse()
        found.offset = 7
        return Ending(.ok, after: found.serialized())
      }
    ])
    let client = try ScriptedServer.client(
      of: [hanging.port, healthy.port], timeout: .seconds(2))
    let found = try await bounded { try await client.findOffset(at: 0).offset }
    #expect(found == 7)
    await client.close()
    try await hanging.stop()
    try await healthy.stop()
  }

  @Test func `status queries go to members, and to a non-member only if there is no other server`()
    async throws
  {
    func getStatus(_ state: String) -> RPCMethod {
      RPCMethod(path: LogMethod.getStatus.path, shape: .unary) { _ in
        var status = StatusResponse()
        status.raftState = state
        return Ending(.ok, after: status.serialized())
      }
    }
    let removed = try await ScriptedServer.start([
      Self.getServers(cluster: "one", leader: "", Server()), getStatus("none"),
    ])
    let member = try await ScriptedServer.start([
      Self.getServers(cluster: "one", leader: "node1", Self.leader), getStatus("follower"),
    ])
    for (ports, state, leader) in [
      ([removed.port, member.port], "follower", "node1"), ([removed.port], "none", ""),
    ] {
      let client = try ScriptedServer.client(of: ports)
      let found = try await bounded {
        (try await client.clusterStatus().state, try await client.servers().leaderID)
      }
      #expect(found == (state, leader))
      await client.close()
    }
    try await removed.stop()
    try await member.stop()
  }

  @Test func `a backup is taken from the next server if the first one refuses it`() async throws {
    func backup(_ handler: @escaping @Sendable () -> any ServerCallHandler) -> RPCMethod {
      RPCMethod(path: LogMethod.backup.path, shape: .serverStreaming) { _ in handler() }
    }
    let removed = try await ScriptedServer.start([
      backup { Ending(Status(.unavailable, "no member", reason: "NOT_MEMBER")) }
    ])
    let member = try await ScriptedServer.start([
      backup {
        var chunk = BackupChunk()
        chunk.data = [1, 2, 3]
        return Ending(.ok, after: chunk.serialized())
      }
    ])
    let client = try ScriptedServer.client(of: [removed.port, member.port])
    let bytes = try await bounded {
      var bytes: [UInt8] = []
      try await client.backup { bytes += $0 }
      return bytes
    }
    #expect(bytes == [1, 2, 3])
    await client.close()
    try await removed.stop()
    try await member.stop()
  }

  @Test func `a backup fails if the server stops sending`() async throws {
    let method = RPCMethod(path: LogMethod.backup.path, shape: .serverStreaming) { _ in
      Script { _, _, call in
        var chunk = BackupChunk()
        chunk.data = [1]
        call.send(chunk)
      }
    }
    let error = try await ScriptedServer.with([method], timeout: .seconds(1)) { client in
      await #expect(throws: DistlogError.self) { try await client.backup { _ in } }
    }
    #expect(error?.code == "DEADLINE_EXCEEDED")
    #expect(error?.origin == .client)
  }

  @Test func `a client reports once that it is waiting for a leader`() async throws {
    let later = Status(.unavailable, "no server leads", reason: "NO_LEADER")
    let server = try await ScriptedServer.start([
      RPCMethod(path: LogMethod.initProducer.path, shape: .unary) { _ in Ending(later) }
    ])
    let longest = Mutex<[Duration]>([])
    let client = try ScriptedServer.client(of: [server.port], timeout: .seconds(4)) {
      what, time in
      #expect(what == .leader)
      longest.withLock { $0.append(time) }
    }
    let error = try await bounded {
      await #expect(throws: DistlogError.self) { try await client.producer() }
    }
    #expect(error?.reason == "NO_LEADER")
    let told = longest.withLock { $0 }
    #expect(told.count == 1 && told[0] <= .seconds(2))
    await client.close()
    try await server.stop()
  }
}
