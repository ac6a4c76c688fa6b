import LocalServer
import LogOperations
import Testing

@Suite(.timeLimit(.minutes(2))) struct LogWaitersTests {
  @Test(arguments: ["default", "orders"])
  func `a reader beyond the end sleeps through earlier commits, and is woken by its own`(
    log: String
  ) async throws {
    try await TestServer.with { server in
      try await server.create(log)
      let reader = try await server.reader(log, from: .offset(HistoryOffset(3, history: nil)))
      #expect(try await reader.read() == [])
      let before = reader.wakes
      for value in ["0", "1", "2"] { try await server.append([value], to: log) }
      #expect(try await server.onLoop { reader.wakes } == before)
      for value in ["3", "4"] {
        try await server.append([value], to: log)
        #expect(try await reader.read() == [value])
      }
    }
  }
}
