import GRPCWire
import NIOCore
import RPC
import Testing

/// Tests the limits on what one client can use.
@Suite(.timeLimit(.minutes(1))) struct LimitTests {
  @Test func `a call that exceeds its connection's limit for unfinished messages is ended`()
    async throws
  {
    try await PlainServer.with { configuration in
      configuration.maxMessageBytes = 256 << 10
      configuration.maxHeldBytes = 512 << 10
    } _: { server in
      let client = try await WireClient(port: server.server.port)
      // After this call, the client knows the flow-control window of the connection.
      _ = try await client.call("/test.Wire/Unary", body: [WireClient.framed("a")])
      // Two of these fit into the limit, three do not.
      let part =
        Array(WireClient.framed("", length: 256 << 10)) + [UInt8](repeating: 1, count: 200_000)
      let open = (0..<3).map { _ in
        Task { try await client.call("/test.Wire/Collect", body: [part], end: false) }
      }
      await server.seen.wait(for: "failed RESOURCE_EXHAUSTED")
      // The ended call has released its memory, so there is space for another one.
      let text = String(repeating: "x", count: 100_000)
      let next = try await client.call("/test.Wire/Unary", body: [WireClient.framed(text)])
      #expect(next.status == "0")
      #expect(next.body == WireClient.framed(text))
      #expect(server.seen.all.filter { $0.hasPrefix("failed") }.count == 1)
      try await client.close()
      var refused: [Status] = []
      for task in open {
        guard let answer = try? await task.value else { continue }
        let trailers = Metadata(answer.headers.map { ($0.key, $0.value) })
        refused.append(try #require(Status(trailers: trailers)))
      }
      #expect(refused.map(\.code) == [.resourceExhausted])
      #expect(refused.first?.errorInfo()?.reason == "RATE_LIMITED")
      #expect(refused.first?.retryDelay() == .seconds(1))
    }
  }

  @Test(arguments: [
    (reason: "MESSAGE_TOO_LARGE", length: (256 << 10) + 1), ("RATE_LIMITED", 256 << 10),
  ])
  func `requests before one that exceeds a limit can still be answered`(
    reason: String, length: Int
  ) async throws {
    try await PlainServer.with { configuration in
      configuration.maxMessageBytes = 256 << 10
      configuration.maxHeldBytes = 256 << 10
    } _: { server in
      let client = try await WireClient(port: server.server.port)
      // After this call, the client knows the flow-control window of the connection.
      _ = try await client.call("/test.Wire/Unary", body: [WireClient.framed("a")])
      let bytes = [UInt8](repeating: 1, count: 200_000)
      // An unfinished message in another call of the connection, which fits into the limit.
      let other = WireClient.framed("fits") + WireClient.framed("", length: 256 << 10) + bytes
      let open = Task { try await client.call("/test.Wire/Silent", body: [other], end: false) }
      await server.seen.wait(for: "message fits")
      let part = WireClient.framed("", length: length) + bytes
      let answer = try await client.call(
        "/test.Wire/Late", body: [WireClient.framed("one"), part, WireClient.framed("dropped")])
      #expect(answer.body == WireClient.framed("one"))
      #expect(answer.status == "8")
      let status = try #require(
        Status(trailers: Metadata(answer.trailers.map { ($0.key, $0.value) })))
      #expect(status.errorInfo()?.reason == reason)
      try await client.close()
      _ = try? await open.value
    }
  }

  @Test func `calls that end release the memory of their messages`() async throws {
    try await PlainServer.with { configuration in
      configuration.maxMessageBytes = 256 << 10
      configuration.maxHeldBytes = 256 << 10
    } _: { server in
      let client = try await WireClient(port: server.server.port)
      let whole = WireClient.framed(String(repeating: "x", count: 100_000))
      for _ in 0..<8 {
        let done = try await client.call("/test.Wire/Collect", body: [whole + whole])
        #expect(done.status == "0")
        let cut = try await client.call("/test.Wire/Collect", body: [Array(whole.dropLast())])
        #expect(cut.status == "13")
        let late = try await client.call(
          "/test.Wire/Silent", headers: ["grpc-timeout": "5m"], body: [Array(whole.dropLast())],
          end: false)
        #expect(late.status == "4")
      }
      try await client.close()
    }
  }

  @Test func `a stream of small responses is ended at the memory limit of its connection`()
    async throws
  {
    try await PlainServer.with { configuration in
      configuration.maxMessageBytes = 256 << 10
      configuration.maxHeldBytes = 1 << 20
    } _: { server in
      let client = try await WireClient(port: server.server.port)
      let answer = try await client.call("/test.Wire/Crumbs", body: [WireClient.framed("go")])
      #expect(server.seen.all == ["sent a part"])
      #expect(answer.status == "8")
      #expect(answer.body.count < 1 << 20)
      try await client.close()
    }
  }

  @Test func `open calls count towards the memory limit, and the largest caller is disconnected`()
    async throws
  {
    let lines = LogLines()
    try await PlainServer.with { configuration in
      configuration.memoryBytes = 256 << 10
      configuration.logger = lines.logger
    } _: { server in
      let other = try await WireClient(port: server.server.port)
      let client = try await WireClient(port: server.server.port)
      let open = (0..<200).map { _ in
        Task { try await client.call("/test.Wire/Silent", end: false) }
      }
      for task in open {
        await #expect(throws: (any Error).self) { try await task.value }
      }
      #expect(lines.all.contains { $0.contains("the limit on memory for clients is reached") })
      #expect(try await Self.isServed(other))
      try await other.close()
    }
  }

  @Test func `health requests over 64 KiB are rejected`() async throws {
    try await PlainServer.with { server in
      let client = try await WireClient(port: server.server.port)
      let prefix = WireClient.framed("", length: (64 << 10) + 1)
      for method in HealthMethod.allCases {
        let answer = try await client.call(method.rawValue, body: [prefix], end: false)
        #expect(answer.status == "8")
      }
      try await client.close()
    }
  }

  @Test func `all event loops share one limit of connections`() async throws {
    let lines = LogLines()
    try await PlainServer.with(threads: 2) { configuration in
      configuration.maxConnections = 3
      configuration.logger = lines.logger
    } _: { server in
      var clients: [WireClient] = []
      for _ in 0..<3 {
        let client = try await WireClient(port: server.server.port)
        #expect(try await Self.isServed(client))
        clients.append(client)
      }
      for _ in 0..<20 {
        let client = try await WireClient(port: server.server.port)
        #expect(try await !Self.isServed(client))
      }
      // At most one line a second.
      let refused = lines.all.filter { $0.contains("limits.connections=3") }
      #expect(refused.count >= 1)
      #expect(refused.count <= 3)
      #expect(refused.first?.contains("count=1 ") == true)
      // Existing connections still work, and closing one allows another.
      for client in clients { #expect(try await Self.isServed(client)) }
      try await clients.removeLast().close()
      var next = try await WireClient(port: server.server.port)
      while try await !Self.isServed(next) { next = try await WireClient(port: server.server.port) }
      for client in clients + [next] { try await client.close() }
    }
  }

  @Test func `a flood of failed handshakes is logged in few lines, which count all of them`()
    async throws
  {
    let lines = LogLines()
    try await withServer(logger: lines.logger) { server in
      for _ in 0..<60 {
        // Sends plain text to the TLS port.
        let client = try await WireClient(port: server.server.port)
        #expect(try await !Self.isServed(client))
      }
      await lines.wait { Self.refusals($0) >= 60 }
    }
    #expect(Self.refusals(lines.all) == 60)
    #expect(lines.all.contains { $0.hasPrefix("a connection was refused peer=127.0.0.1:") })
    // Ten lines a second, and one that counts the others. A busy machine may need some seconds.
    #expect(lines.all.count <= 44)
  }

  /// The number of refused connections that these lines report.
  private static func refusals(_ lines: [String]) -> Int {
    lines.reduce(0) { sum, line in
      if line.hasPrefix("a connection was refused") { return sum + 1 }
      guard line.contains("further connections were refused") else { return sum }
      return sum + (line.split(separator: "=").last.flatMap { Int($0) } ?? 0)
    }
  }

  /// Whether a call is answered; false if the connection is closed instead.
  private static func isServed(_ client: WireClient) async throws -> Bool {
    do {
      return try await client.call("/test.Wire/Unary", body: [WireClient.framed("a")]).status == "0"
    } catch let error as ChannelError where error == .eof || error == .alreadyClosed {
      return false
    }
  }
}
