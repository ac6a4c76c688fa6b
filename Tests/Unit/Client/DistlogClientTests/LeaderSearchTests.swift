import DistlogClient
import GRPCWire
import LogAPI
import NIOCore
import Protobuf
import RPC
import Synchronization
import Testing

/// Tests how requests that need the leader find it, and when they give up.
@Suite struct LeaderSearchTests {
  /// Never answers.
  private static let silence: @Sendable (ServerCall) -> any ServerCallHandler = { _ in
    Script { _, _, _ in }
  }

  @Test func `after a leader has hung, the next request goes to the new leader`()
    async throws
  {
    let leader = Mutex(0)
    let ports = Mutex<[Int]>([])
    let list: @Sendable () -> [Server] = {
      let leads = leader.withLock { $0 }
      return ports.withLock { $0 }.enumerated().map { index, port in
        var server = Server()
        server.id = "node\(index)"
        server.rpcAddr = "127.0.0.1:\(port)"
        server.isLeader = index == leads
        return server
      }
    }
    let frozen = try await ScriptedServer.start(
      [
        .produce(Self.silence),
        RPCMethod(path: LogMethod.getServers.path, shape: .unary) { _ in
          Script { _, _, call in
            // Does not answer any more once the other server leads.
            guard leader.withLock({ $0 }) == 0 else { return }
            var response = GetServersResponse()
            response.servers = list()
            call.send(response)
            call.finish(.ok)
          }
        },
      ])
    let other = try await ScriptedServer.start(
      [.produce { _ in Ending(.ok, after: ProduceResponse().serialized()) }], servers: list)
    ports.withLock { $0 = [frozen.port, other.port] }
    let client = try ScriptedServer.client(
      of: [frozen.port, other.port], timeout: .seconds(3))
    try await bounded {
      let error = await #expect(throws: DistlogError.self) {
        try await client.produce([ClientRecord("taken by the frozen leader")])
      }
      #expect(error?.isOutcomeUnknown == true)
      leader.withLock { $0 = 1 }
      let written = try await client.produce([ClientRecord("taken by its successor")])
      #expect(written.offsets == 0...0)
    }
    await client.close()
    try await frozen.stop()
    try await other.stop()
  }

  private static func initProducer(_ answer: @escaping @Sendable () -> Status) -> RPCMethod {
    RPCMethod(path: LogMethod.initProducer.path, shape: .unary) { _ in
      Ending(answer(), after: InitProducerResponse(producerID: 1, producerEpoch: 0).serialized())
    }
  }

  @Test func `a request for a producer id is repeated if its outcome is unknown`() async throws {
    let asked = Occurrence()
    let lost = Status(.aborted, "leadership was lost", reason: "OUTCOME_UNKNOWN")
    let method = Self.initProducer { asked.happened() == 1 ? lost : .ok }
    try await ScriptedServer.with([method]) { client in _ = try await client.producer() }
    #expect(asked.times == 2)
  }

  @Test func `a server that sends a retry delay is not asked again before the delay is over`()
    async throws
  {
    let asked = Occurrence()
    let later = Status(
      .unavailable, "no server leads", reason: "NO_LEADER", retryAfter: .seconds(600))
    let method = Self.initProducer {
      asked.happened()
      return later
    }
    let error = try await ScriptedServer.with([method], timeout: .seconds(1)) { client in
      await #expect(throws: DistlogError.self) { try await client.producer() }
    }
    #expect(error?.reason == "NO_LEADER")
    #expect(asked.times == 1)
  }

  @Test func `the retry delay for an election ends when a leader is elected`() async throws {
    let asked = Occurrence()
    let list = RPCMethod(path: LogMethod.getServers.path, shape: .unary) { _ in
      var list = GetServersResponse()
      list.servers = [Server()]
      list.servers[0].isLeader = asked.times > 0
      list.term = 2
      return Ending(.ok, after: list.serialized())
    }
    let method = Self.initProducer {
      asked.happened()
      return asked.times == 1
        ? Status(.unavailable, "", reason: "NO_LEADER", retryAfter: .seconds(600))
        : Status(.permissionDenied, "", reason: "ACL_DENIED")
    }
    let server = try await ScriptedServer.start([list, method])
    let client = try ScriptedServer.client(of: [server.port])
    let error = await #expect(throws: DistlogError.self) { try await client.producer() }
    #expect(error?.reason == "ACL_DENIED")
    await client.close()
    try await server.stop()
  }

  @Test func `without a leader, idempotent and other producers fail with NO_LEADER`()
    async throws
  {
    let two = ["one", "two"].map { name in
      var server = Server()
      (server.id, server.rpcAddr) = (name, "127.0.0.1:1")
      return server
    }
    let none = Self.initProducer { Status(.unavailable, "no server leads", reason: "NO_LEADER") }
    try await ScriptedServer.with([none], timeout: .seconds(1), servers: { two }) { client in
      for isIdempotent in [true, false] {
        var options = ProducerOptions()
        options.isIdempotent = isIdempotent
        let error = await #expect(throws: DistlogError.self) {
          try await client.producer(options)
        }
        #expect(error?.reason == "NO_LEADER")
        #expect(error?.isOutcomeUnknown == false)
      }
    }
  }

  @Test func `if the time is up before a server has answered, its earlier NO_LEADER is reported`()
    async throws
  {
    let asked = Occurrence()
    let server = try await ScriptedServer.start([
      Self.initProducer {
        asked.happened()
        return Status(.unavailable, "no server leads", reason: "NO_LEADER")
      },
      RPCMethod(path: LogMethod.getServers.path, shape: .unary) { call in
        // Hangs as soon as it has reported that there is no leader.
        guard asked.times == 0 else { return Self.silence(call) }
        var list = GetServersResponse()
        list.servers = [Server(), Server()]
        return Ending(.ok, after: list.serialized())
      },
    ])
    let down = try await ScriptedServer.start([])
    try await down.stop()
    let client = try ScriptedServer.client(
      of: [server.port, down.port], timeout: .seconds(2))
    let error = try await bounded {
      await #expect(throws: DistlogError.self) { try await client.producer() }
    }
    #expect(error?.reason == "NO_LEADER")
    await client.close()
    try await server.stop()
  }

  @Test func `a server that is down is reported as UNREACHABLE, even if another name is unknown`()
    async throws
  {
    let free = try await ScriptedServer.start([])
    try await free.stop()
    var configuration = try ScriptedServer.client(of: [free.port]).configuration
    configuration.servers.append(ServerAddress(host: "no-such-name.invalid", port: 9))
    configuration.timeout = .milliseconds(600)
    for _ in 0..<2 {
      configuration.servers.reverse()
      let client = try DistlogClient(configuration)
      let error = await #expect(throws: DistlogError.self) { try await client.producer() }
      #expect(error?.reason == "UNREACHABLE", "\(configuration.servers)")
      await client.close()
    }
  }

  @Test func `a server without a cluster is reported as NOT_MEMBER`() async throws {
    let error = try await ScriptedServer.with([], servers: { [] }) { client in
      await #expect(throws: DistlogError.self) { try await client.produce([ClientRecord("one")]) }
    }
    #expect(error?.reason == "NOT_MEMBER")
    #expect(error?.isOutcomeUnknown == false)
  }

  @Test func `a slow leader gets a record even if another server claims to lead`()
    async throws
  {
    let log = FakeLog()
    let ports = Mutex<[Int]>([])
    /// A list in which the server number `own` leads.
    func list(_ own: Int) -> @Sendable () -> [Server] {
      {
        ports.withLock { $0 }.enumerated().map { index, port in
          var server = Server()
          server.rpcAddr = "127.0.0.1:\(port)"
          server.isLeader = index == own
          return server
        }
      }
    }
    let slow = RPCMethod.produceStream { _ in
      Script { message, _, call in
        let answer = log.write(message)
        call.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(700)) {
          answer.map { call.send($0) }
        }
      }
    }
    let liar = RPCMethod.produceStream { _ in
      let address = "127.0.0.1:\(ports.withLock { $0 }[0])"
      return Ending(
        Status(.unavailable, "not me", reason: "NOT_LEADER", metadata: [("leader_addr", address)]))
    }
    let servers = [
      try await ScriptedServer.start([slow], servers: list(0)),
      try await ScriptedServer.start([liar], servers: list(1)),
    ]
    ports.withLock { $0 = servers.map(\.port) }
    let client = try ScriptedServer.client(of: servers.map(\.port), timeout: .seconds(15))
    let offset = try await bounded {
      try await client.producer().send(ClientRecord("one")).offset()
    }
    #expect(offset == 0)
    #expect(log.values == ["one"])
    await client.close()
    for server in servers { try await server.stop() }
  }

  @Test func `if two servers name each other as leader, a request ends at its timeout`()
    async throws
  {
    let ports = Mutex<[Int]>([])
    func pointing(to index: Int) -> RPCMethod {
      .produce { _ in
        let address = "127.0.0.1:\(ports.withLock { $0 }[index])"
        return Ending(
          Status(
            .unavailable, "not me", reason: "NOT_LEADER", metadata: [("leader_addr", address)]))
      }
    }
    let servers = [
      try await ScriptedServer.start([pointing(to: 1)]),
      try await ScriptedServer.start([pointing(to: 0)]),
    ]
    ports.withLock { $0 = servers.map(\.port) }
    let client = try ScriptedServer.client(of: servers.map(\.port), timeout: .seconds(1))
    let error = try await bounded {
      await #expect(throws: DistlogError.self) { try await client.produce([ClientRecord("one")]) }
    }
    // Both are correct: on a slow machine, the last attempt may get no answer.
    #expect(error?.reason == "NOT_LEADER" || error?.isOutcomeUnknown == true)
    await client.close()
    for server in servers { try await server.stop() }
  }
}
