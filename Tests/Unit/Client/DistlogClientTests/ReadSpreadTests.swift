import GRPCWire
import LogAPI
import Protobuf
import RPC
import Synchronization
import Testing

@testable import DistlogClient

@Suite struct ReadSpreadTests {
  @Test func `the other servers share the reads of an ejected one evenly, until it is back`() {
    let servers = (1...3).map { ServerAddress(host: "a", port: $0) }
    let now = ContinuousClock.now
    var picker = Picker()
    picker.eject(servers[1], at: now)
    let during = (0..<6).map { _ in picker.next(of: servers, at: now).map(\.port) }
    #expect(during.map { $0[0] }.sorted() == [1, 1, 1, 3, 3, 3])
    #expect(during.allSatisfy { $0.last == 2 })
    let after = (0..<3).map { _ in picker.next(of: servers, at: now + Picker.ejection)[0].port }
    #expect(after.sorted() == [1, 2, 3])
  }

  @Test func `a read that skips goes on if it is overtaken before its first record`() async throws {
    let calls = Atomic(0)
    let method = RPCMethod.consumeStream { _ in
      let isFirst = calls.add(1, ordering: .relaxed).oldValue == 0
      return Ending(isFirst ? Status(.outOfRange, "", reason: "OFFSET_TRUNCATED") : .ok)
    }
    try await ScriptedServer.with([method]) { client in
      var options = ConsumeOptions()
      options.lost = .skip
      for try await record in client.consume(options) { Issue.record("\(record)") }
    }
  }

  @Test func `a client that knows several servers reads from each in turn`() async throws {
    var member = Server()
    member.id = "node1"
    var list = GetServersResponse()
    list.servers = [member]
    let answer = list.serialized()
    let methods = [
      RPCMethod(path: LogMethod.getServers.path, shape: .unary) { _ in Ending(.ok, after: answer) },
      .consumeStream { _ in Ending(.ok) },
    ]
    var servers: [ScriptedServer] = []
    for _ in 0..<3 { servers.append(try await ScriptedServer.start(methods)) }
    let client = try ScriptedServer.client(of: servers.map(\.port))
    try await bounded {
      for _ in 0..<9 {
        for try await record in client.consume() { Issue.record("\(record)") }
      }
    }
    #expect(await client.readsByServer().values.sorted() == [3, 3, 3])
    await client.close()
    for server in servers { try await server.stop() }
  }
}
