import LocalServer
import ReplicaAccess
import LogAPI
import Replication
import Raft
import Testing

@testable import LogOperations

@Suite(.timeLimit(.minutes(2))) struct SourceWatchTests {
  @Test func `a reader sleeps through the commits of other logs, and its position passes them`()
    async throws
  {
    try await TestServer.with { server in
      for log in ["jobs", "jobs2", "order"] { try await server.create(log) }
      let reader = try await server.reader(of: ["orders-*", "jobs"])
      #expect(try await reader.read() == [])
      let before = reader.wakes
      for log in ["default", "jobs2", "order"] { try await server.append(["x"], to: log) }
      try await server.delete("jobs2")
      let token = try await reader.look { $0.token }
      #expect(try OrderPosition(token, server.group.identity).index == server.group.logs.index + 1)
      #expect(reader.wakes == before)
      try await server.create("orders-eu")
      try await server.append(["a"], to: "orders-eu")
      #expect(try await reader.read() == ["a"])
      try await server.delete("orders-eu")
      #expect(try await reader.read() == ["LOG_DELETED"])
    }
  }

  @Test func `readers of overlapping prefixes miss nothing, whenever they read`() async throws {
    try await TestServer.with { server in
      let logs = ["default", "a", "ab", "abc", "d"]
      for log in logs.dropFirst() { try await server.create(log) }
      let sources = [["*"], ["a*"], ["ab*", "a*"], ["ab"], ["d*"], ["default", "abc"]]
      var readers: [TestReader<OrderSource, String>] = []
      for source in sources { readers.append(try await server.reader(of: source)) }
      var unread = sources.map { _ in [String]() }
      var random = SeededRandom(seed: 7)
      for number in 0..<150 {
        let log = logs[Int(random.next() % 5)]
        try await server.append(["\(number)"], to: log)
        for (place, reader) in readers.enumerated() {
          if try LogSelection(sources[place]).contains(log) { unread[place].append("\(number)") }
          if random.next() % 4 == 0 { _ = try await reader.look { $0.token } }
          guard !unread[place].isEmpty, random.next() % 3 == 0 else { continue }
          #expect(try await reader.read() == unread[place], "seed 7, \(sources[place])")
          unread[place] = []
        }
      }
    }
  }
}
