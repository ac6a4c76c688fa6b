import DistlogClient
import GRPCWire
import LogAPI
import NIOCore
import Protobuf
import RPC
import Synchronization
import Testing

/// Tests that a reader goes on while there is a server, and that each of its waits ends.
@Suite struct ReaderWaitTests {
  private static func batch(_ offset: UInt64) -> ConsumeResponse {
    var record = LogAPI.Record()
    record.value = Array("record \(offset)".utf8)
    record.offset = offset
    var response = ConsumeResponse()
    response.records = [record]
    response.nextOffset = offset + 1
    response.endOffset = offset + 1
    return response
  }

  private static func heartbeat(_ next: UInt64) -> ConsumeResponse {
    var response = ConsumeResponse()
    response.nextOffset = next
    response.endOffset = next
    response.heartbeat = true
    return response
  }

  /// Sends heartbeats only, like a server at the log's end.
  private static func idle(_ call: ServerCall) {
    let beat = TimeAmount.milliseconds(100)
    call.eventLoop.assumeIsolated().scheduleTask(in: beat) {
      guard call.isOpen else { return }
      call.send(heartbeat(0))
      idle(call)
    }
  }

  @Test
  func `an idle reader goes on after two lost connections, more than a timeout apart`()
    async throws
  {
    let calls = Occurrence()
    let server = try await ScriptedServer.start([
      .consumeStream { call in
        let number = calls.happened()
        return Script { _, _, call in
          if number < 3 { Self.idle(call) } else { call.send(Self.batch(0)) }
        }
      }
    ])
    let proxy = try await CuttingProxy(to: server.port)
    let timeout = Duration.seconds(3)
    let client = try ScriptedServer.client(of: [proxy.port], timeout: timeout)
    let offset = try await bounded {
      let reader = Task { try await client.consume().first { _ in true }?.offset }
      await calls.wait(times: 1)
      await proxy.cut()
      await calls.wait(times: 2)
      // The time between the two losses must be longer than the timeout.
      try await Task.sleep(for: timeout * 1.2)
      await proxy.cut()
      return try await reader.value
    }
    #expect(offset == 0)
    await client.close()
    try await proxy.stop()
    try await server.stop()
  }

  @Test func `closing the client ends a reader`() async throws {
    let opened = Occurrence()
    let stream = RPCMethod.consumeStream { _ in
      Script { _, _, call in
        Self.idle(call)
        opened.happened()
      }
    }
    let error = try await ScriptedServer.with([stream]) { client in
      let reader = Task { try await client.consume().first { _ in true } }
      await opened.wait()
      await client.close()
      return await #expect(throws: DistlogError.self) { try await reader.value }
    }
    #expect(error?.reason == "CLOSED")
  }

  /// If a reader does not read, it may get a stream reset instead of the
  /// status. This is the last case.
  @Test(arguments: [
    Status(
      .aborted, "nothing was read", reason: "CONSUMER_STALLED", metadata: [("next_offset", "1")]),
    Status(.resourceExhausted, "no memory", reason: "RATE_LIMITED"),
    Status(.unauthenticated, "renew the token", reason: "TOKEN_EXPIRED"),
    Status(.unavailable, "a proxy says so"),
    Status(.cancelled, "the peer reset the stream"),
  ])
  func `a reader goes on at its next offset if the server ends the stream`(_ status: Status)
    async throws
  {
    let stream = RPCMethod.consumeStream { _ in
      Script { message, _, call in
        let offset = (try? ConsumeRequest(serialized: message))?.offset ?? 0
        call.send(Self.batch(offset))
        guard offset == 0 else { return }
        call.finish(status)
      }
    }
    let offsets = try await ScriptedServer.with([stream]) { client in
      var offsets: [UInt64] = []
      for try await record in client.consume() {
        offsets.append(record.offset)
        if offsets.count == 2 { break }
      }
      return offsets
    }
    #expect(offsets == [0, 1])
  }

  @Test func `a reader leaves a server that hangs, even if the server has two addresses`()
    async throws
  {
    let isHanging = Atomic(false)
    let calls = Occurrence()
    func server(hangs: Bool) async throws -> ScriptedServer {
      try await ScriptedServer.start([
        RPCMethod(path: LogMethod.getServers.path, shape: .unary) { _ in
          guard hangs, isHanging.load(ordering: .relaxed) else {
            var list = GetServersResponse()
            list.servers = [Server()]
            return Ending(.ok, after: list.serialized())
          }
          return Script { _, _, _ in }
        },
        // The client sends this request to all servers, and so opens a connection to each address.
        RPCMethod(path: LogMethod.findOffset.path, shape: .unary) { _ in
          calls.happened()
          return Ending(Status(.unavailable, "ask another"))
        },
        .consumeStream { _ in
          Script { _, _, call in
            if !hangs { return call.send(Self.batch(0)) }
            isHanging.store(true, ordering: .relaxed)
          }
        },
      ])
    }
    let (hanging, healthy) = (try await server(hangs: true), try await server(hangs: false))
    let proxies = [
      try await CuttingProxy(to: hanging.port), try await CuttingProxy(to: hanging.port),
    ]
    let client = try ScriptedServer.client(
      of: proxies.map(\.port) + [healthy.port], timeout: .seconds(2))
    let offset = try await bounded {
      await #expect(throws: DistlogError.self) { try await client.findOffset(at: 0) }
      #expect(calls.times == 3)
      return try await client.consume().first { _ in true }?.offset
    }
    #expect(offset == 0)
    await client.close()
    for proxy in proxies { try await proxy.stop() }
    try await hanging.stop()
    try await healthy.stop()
  }

  @Test func `if two servers hang, a reader still has time for the third`()
    async throws
  {
    let timeout = Duration.seconds(2)
    func server(hangs: Bool) async throws -> ScriptedServer {
      try await ScriptedServer.start([
        .consumeStream { _ in
          Script { _, _, call in if !hangs { call.send(Self.batch(0)) } }
        }
      ])
    }
    let servers = [
      try await server(hangs: true), try await server(hangs: true),
      try await server(hangs: false),
    ]
    let client = try ScriptedServer.client(of: servers.map(\.port), timeout: timeout)
    let offset = try await bounded { try await client.consume().first { _ in true }?.offset }
    #expect(offset == 0)
    await client.close()
    for server in servers { try await server.stop() }
  }

  @Test func `a read that no server answers fails at its timeout`() async throws {
    let stream = RPCMethod.consumeStream { _ in Script { _, _, _ in } }
    let error = try await ScriptedServer.with([stream], timeout: .seconds(6)) { client in
      await #expect(throws: DistlogError.self) { try await client.consume().first { _ in true } }
    }
    #expect(error?.reason == "STREAM_STALLED")
  }
}
