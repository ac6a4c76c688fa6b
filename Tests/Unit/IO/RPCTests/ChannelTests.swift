import GRPCWire
import NIOCore
import NIOPosix
import RPC
import TLS
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(1))) struct ChannelTests {
  @Test func `a unary call returns the response`() async throws {
    try await withServer { server in
      let channel = try server.channel()
      #expect(try await channel.unary("/test.Echo/Unary", Array("hello".utf8)).text == "hello")
      let large = (0..<3_000_000).map { UInt8(truncatingIfNeeded: $0 &* 7) }
      #expect(try await channel.unary("/test.Echo/Unary", large) == large)
      #expect(try await channel.unary("/test.Echo/Unary", []).isEmpty)
      await channel.close()
    }
  }

  @Test func `the server sees the client's certificate and metadata`() async throws {
    try await withServer { server in
      let channel = try server.channel()
      let answer = try await channel.unary(
        "/test.Echo/Whoami", [1], metadata: [("X-Test", "value")], timeout: .seconds(30))
      #expect(answer.text == "root value")
      await channel.close()
    }
  }

  @Test func `more concurrent calls than the server has streams are all answered`()
    async throws
  {
    try await withServer { server in
      let channel = try server.channel()
      try await withThrowingTaskGroup(of: Bool.self) { group in
        for number in 0..<1000 {
          group.addTask {
            let text = Array("\(number)".utf8)
            return try await channel.unary("/test.Echo/Unary", text) == text
          }
        }
        for try await isEqual in group { #expect(isEqual) }
      }
      await channel.close()
    }
  }

  @Test func `an error has its status, message and reason`() async throws {
    try await withServer { server in
      let channel = try server.channel()
      do throws(RPCError) {
        _ = try await channel.unary("/test.Echo/Fail", [])
        Issue.record("no error")
      } catch {
        guard case .status(let status) = error else {
          Issue.record("\(error)")
          return
        }
        #expect(status.code == .failedPrecondition)
        #expect(status.message == "no: ünder 100 %")
        #expect(status.errorInfo()?.reason == "TEST")
      }
      let text = await errorText { () async throws(RPCError) in
        _ = try await channel.unary("/test.Echo/Nothing", [])
      }
      #expect(text.hasPrefix("UNIMPLEMENTED"))
      await channel.close()
    }
  }

  @Test func `a call ends at its deadline, even if the server does not answer`() async throws {
    try await withServer { server in
      let channel = try server.channel()
      let text = await errorText { () async throws(RPCError) in
        _ = try await channel.unary("/test.Echo/Silence", [], timeout: .milliseconds(50))
      }
      #expect(text.hasPrefix("DEADLINE_EXCEEDED"))
      #expect(try await channel.unary("/test.Echo/Unary", [7]) == [7])
      await channel.close()
    }
  }

  @Test func `cancelling the task cancels the call`() async throws {
    try await withServer { server in
      let channel = try server.channel()
      try await channel.connect()
      let task = Task {
        await errorText { () async throws(RPCError) in
          _ = try await channel.unary("/test.Echo/Silence", [])
        }
      }
      task.cancel()
      #expect(await task.value == "cancelled")
      #expect(try await channel.unary("/test.Echo/Unary", [7]) == [7])
      await channel.close()
    }
  }

  @Test func `a bidirectional stream keeps the order of its messages`() async throws {
    try await withServer { server in
      let channel = try server.channel()
      let requests = (0..<20_000).map { Array("\($0)".utf8) }
      let outcome = await StreamingCall.run("/test.Echo/Stream", requests, on: channel)
      #expect(outcome.error == nil)
      #expect(outcome.responses.count == 20_000)
      #expect(zip(outcome.responses, requests).allSatisfy(==))
      await channel.close()
    }
  }

  @Test func `sending waits while the server accepts no more data`() async throws {
    try await withServer { server in
      let channel = try server.channel()
      // The server does not extend the flow-control window. Once it is full, the requests wait until the call ends.
      let blocks = Array(repeating: [UInt8](repeating: 1, count: 100_000), count: 100)
      async let held = StreamingCall.run(
        "/test.Echo/Hold", blocks, on: channel, timeout: .milliseconds(500))
      #expect(try await channel.unary("/test.Echo/Unary", [5]) == [5])
      let outcome = await held
      #expect(outcome.sent < 20)
      await channel.close()
    }
  }

  @Test func `a slow reader with a small window receives all messages`() async throws {
    try await withServer { server in
      let channel = try server.channel { $0.streamWindow = 65_536 }
      var expected = 0
      for try await message in channel.serverStream("/test.Echo/Count", Array("500".utf8)) {
        #expect(message.text.hasPrefix("\(expected) "))
        expected += 1
        if expected % 50 == 0 { await Task.yield() }
      }
      #expect(expected == 500)
      await channel.close()
    }
  }

  @Test func `after a stream was left early, the channel can still be used`() async throws {
    try await withServer { server in
      let channel = try server.channel()
      for try await _ in channel.serverStream("/test.Echo/Count", Array("1000000".utf8)) { break }
      #expect(try await channel.unary("/test.Echo/Unary", [7]) == [7])
      await channel.close()
    }
  }

  @Test func `a channel connects to a server by its DNS name`() async throws {
    try await withServer { server in
      let channel = try server.channel(host: "localhost")
      #expect(try await channel.unary("/test.Echo/Unary", [7]) == [7])
      await channel.close()
    }
  }
}
