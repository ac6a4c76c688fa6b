import GRPCWire
import NIOCore
import NIOPosix
import RPC
import Testing

/// Tests what a channel does if a server refuses calls, sends GOAWAY, or hangs.
@Suite(.timeLimit(.minutes(1))) struct ChannelRetryTests {
  private func channel(
    _ server: ScriptedServer, _ change: (inout RPCChannelConfiguration) -> Void = { _ in }
  ) -> RPCChannel {
    var configuration = RPCChannelConfiguration(host: "127.0.0.1", port: server.port)
    change(&configuration)
    return RPCChannel(configuration, on: MultiThreadedEventLoopGroup.singleton.next())
  }

  private func errorOfCall(_ channel: RPCChannel) async -> String {
    await errorText { () async throws(RPCError) in _ = try await channel.unary("/a/B", [1]) }
  }

  @Test func `a call is repeated if the server refused it without processing it`() async throws {
    let server = try await ScriptedServer([.refuse, .refuse, .answer])
    let channel = channel(server)
    #expect(try await channel.unary("/a/B", [1]).text == "ok")
    await channel.close()
    try await server.stop()
  }

  @Test func `a call is attempted three times at most`() async throws {
    let server = try await ScriptedServer([.refuse, .refuse, .refuse])
    let channel = channel(server)
    #expect(await errorOfCall(channel).hasPrefix("UNAVAILABLE"))
    #expect(try await channel.unary("/a/B", [1]).text == "ok")
    await channel.close()
    try await server.stop()
  }

  @Test func `after GOAWAY, the next call opens a new connection`() async throws {
    let server = try await ScriptedServer([.answerAndGoAway, .answerAndGoAway])
    let channel = channel(server)
    for _ in 0..<3 { #expect(try await channel.unary("/a/B", [1]).text == "ok") }
    #expect(server.connections == 3)
    await channel.close()
    try await server.stop()
  }

  @Test func `a call that GOAWAY reports as not processed is repeated on the next connection`()
    async throws
  {
    let server = try await ScriptedServer([.disown, .answer])
    let channel = channel(server)
    #expect(try await channel.unary("/a/B", [1]).text == "ok")
    #expect(server.connections == 2)
    await channel.close()
    try await server.stop()
  }

  @Test func `a call that may have been processed before GOAWAY is not repeated`() async throws {
    // GOAWAY names this call as the last one, so it may have been processed.
    let server = try await ScriptedServer([.goAwayBefore])
    let channel = channel(server)
    #expect(await errorOfCall(channel) != "no error")
    #expect(server.connections == 1)
    #expect(try await channel.unary("/a/B", [1]).text == "ok")
    await channel.close()
    try await server.stop()
  }

  @Test func `a connection is given up if a PING is not answered`() async throws {
    let server = try await ScriptedServer([.fallSilent])
    let channel = channel(server) {
      $0.keepaliveInterval = .milliseconds(20)
      $0.keepaliveTimeout = .milliseconds(50)
    }
    #expect(
      await errorOfCall(channel)
        == "UNAVAILABLE: the connection to 127.0.0.1:\(server.port) was lost "
        + "(no answer to a PING within 50 ms)")
    // On a slow machine, a later connection may miss its PING, too.
    var next = await errorOfCall(channel)
    while next.hasSuffix("PING within 50 ms)") { next = await errorOfCall(channel) }
    #expect(next == "no error")
    await channel.close()
    try await server.stop()
  }

  @Test func `many calls share one connection`() async throws {
    let server = try await ScriptedServer([])
    let channel = channel(server)
    await withTaskGroup(of: String?.self) { group in
      for _ in 0..<500 {
        group.addTask { try? await channel.unary("/a/B", [1]).text }
      }
      for await text in group { #expect(text == "ok") }
    }
    #expect(server.connections == 1)
    await channel.close()
    try await server.stop()
  }

  @Test func `calls are refused if too many are waiting for a connection`() async throws {
    let server = try await ScriptedServer([], accepts: false)
    let channel = channel(server) { $0.maxWaitingCalls = 10 }
    try await withThrowingTaskGroup(of: String.self) { group in
      for _ in 0..<11 { group.addTask { await self.errorOfCall(channel) } }
      let first = try await group.next()
      #expect(
        first == "RESOURCE_EXHAUSTED: 10 calls are already waiting for 127.0.0.1:\(server.port)")
      try await server.startAccepting()
      for try await text in group { #expect(text == "no error") }
    }
    await channel.close()
    try await server.stop()
  }
}
