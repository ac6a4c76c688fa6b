import LocalServer
import LogAPI
import LogOperations
import Terms
import Testing

private let bothKinds = ["default", "orders"]

@Suite(.timeLimit(.minutes(2))) struct ReadSessionTests {
  /// With a log that has the values "2" to "5" at these offsets.
  private func with(_ log: String, _ body: (TestServer) async throws -> Void) async throws {
    try await TestServer.with { server in
      try await server.create("orders")
      try await server.append(["0", "1", "2", "3"], to: log)
      try await server.append(["4"], to: log, key: "k")
      try await server.append(["5"], to: log)
      try await server.run(.truncateLog, TruncateLogRequest(name: log, beforeOffset: 2))
      try await body(server)
    }
  }

  private func at(_ offset: UInt64) -> ReadRequest.Start {
    .offset(HistoryOffset(offset, history: nil))
  }

  @Test(arguments: bothKinds)
  func `each start is resolved against the log's current range`(log: String) async throws {
    try await with(log) { server in
      var commit = CommitCursorRequest()
      (commit.log, commit.name, commit.nextOffset) = (log, "billing", 4)
      try await server.run(.commitCursor, commit)
      let cases: [(ReadRequest.Start, String)] = [
        (at(3), "345"), (.earliest, "2345"), (.oldestKept, "2345"), (.end, ""), (.tail(1), "5"),
        (.tail(300), "2345"), (.time(1), "2345"), (.time(.max), ""), (.cursor("billing"), "45"),
        (.cursor("new"), "2345"),
      ]
      for (start, expected) in cases {
        let values = try await server.reader(log, from: start).read()
        #expect(values.joined() == expected, "\(start)")
      }
      try await server.run(.truncateLog, TruncateLogRequest(name: log, beforeOffset: 6))
      let latestOfEmpty = try await server.reader(log, from: .tail(1)).look { $0.next }
      #expect(latestOfEmpty == 6)
    }
  }

  @Test(arguments: bothKinds)
  func `a read ends at its stop, with or without a filter`(log: String) async throws {
    try await with(log) { server in
      let toEnd = try await server.reader(log, from: .earliest) { $0.stop = .end }
      let toOffset = try await server.reader(log, from: .earliest) { $0.stop = .offset(5) }
      let toTime = try await server.reader(log, from: .earliest) { $0.stop = .time(1) }
      let byKey = try await server.reader(log, from: .earliest) {
        ($0.terms, $0.stop) = (TermSet(key: Array("k".utf8)), .end)
      }
      try await server.append(["6"], to: log, key: "k")
      for (reader, expected) in [(toEnd, "2345"), (toOffset, "234"), (toTime, ""), (byKey, "4")] {
        #expect(try await reader.read().joined() == expected)
        #expect(reader.isFinished)
      }
    }
  }

  @Test(arguments: bothKinds)
  func `a deleted start fails, or skips ahead and reports the loss once`(log: String) async throws {
    try await with(log) { server in
      #expect(await reason { try await server.reader(log, from: at(1)) } == "OFFSET_TRUNCATED")
      let earliest = try await server.reader(log, from: at(0)) { $0.onLoss = .skipToEarliest }
      #expect(try await earliest.read() == ["lost 2", "2", "3", "4", "5"])
      let next = try await server.reader(log, from: at(1)) { $0.onLoss = .skipToEnd }
      try await server.append(["6"], to: log)
      #expect(try await next.read() == ["lost 5", "6"])
    }
  }

  @Test(arguments: bothKinds)
  func `only the oldest kept record follows retention, and only until the first read`(log: String)
    async throws
  {
    try await with(log) { server in
      let fixed = try await server.reader(log, from: .earliest)
      let following = try await server.reader(log, from: .oldestKept)
      try await server.run(.truncateLog, TruncateLogRequest(name: log, beforeOffset: 4))
      #expect(await reason(of: fixed.read) == "OFFSET_TRUNCATED")
      #expect(try await following.read() == ["4", "5"])
      try await server.append(["6", "7"], to: log)
      try await server.run(.truncateLog, TruncateLogRequest(name: log, beforeOffset: 7))
      #expect(await reason(of: following.read) == "OFFSET_TRUNCATED")
    }
  }

  @Test(arguments: bothKinds)
  func `an offset beyond the end waits, unless a server must have issued it`(log: String)
    async throws
  {
    try await with(log) { server in
      let issued = ReadRequest.Start.issued(HistoryOffset(7, history: nil))
      #expect(await reason { try await server.reader(log, from: issued) } == "OFFSET_OUT_OF_RANGE")
      let reader = try await server.reader(log, from: at(7))
      #expect(try await reader.read() == [])
      try await server.append(["6", "7"], to: log)
      #expect(try await reader.read() == ["7"])
    }
  }

  @Test(arguments: bothKinds)
  func `the consistency decides which reads need a leader`(log: String) async throws {
    try await with(log) { server in
      server.group.role.reachesLeader = false
      let cases: [(ReadRequest.Consistency, ReadRequest.Start, String?)] = [
        (.local, at(5), nil), (.local, at(6), nil), (.local, .cursor("c"), "NO_LEADER"),
        (.linearizable, at(5), "NO_LEADER"), (.linearizableIfMissing, at(5), nil),
        (.linearizableIfMissing, at(6), "NO_LEADER"),
        (.linearizableIfMissing, at(0), "OFFSET_TRUNCATED"),
        (.linearizableIfPossible, at(6), "NO_LEADER"),
        (.linearizableIfPossible, at(0), "NO_LEADER"),
      ]
      for (consistency, start, expected) in cases {
        let found = await reason {
          try await server.reader(log, from: start) { $0.consistency = consistency }
        }
        #expect(found == expected, "\(consistency) from \(start)")
      }
      let unsure = try await server.reader(log, from: at(5)) {
        $0.consistency = .linearizableIfPossible
      }
      #expect(try await unsure.look { $0.doubt?.reason } == "NO_LEADER")
      #expect(await reason { try await server.reader("unknown", from: .end) } == "NO_LEADER")
    }
  }

  @Test func `a waiting read ends when its log is closed or replaced, or the server stops`()
    async throws
  {
    try await TestServer.with { server in
      var readers: [TestReader<LogSource, String>] = []
      for log in ["closed", "replaced", "kept"] {
        try await server.create(log)
        readers.append(try await server.reader(log, from: .end))
        #expect(try await readers.last?.read() == [])
      }
      try await server.run(.closeLog, CloseLogRequest(name: "closed"))
      #expect(try await readers[0].read() == [])
      #expect(readers[0].isFinished)
      try await server.delete("replaced")
      try await server.create("replaced")
      #expect(await reason(of: readers[1].read) == "LOG_NOT_FOUND")
      server.service.drain()
      #expect(await reason(of: readers[2].read) == "DRAINING")
    }
  }

  @Test func `several logs are read in the order of their commits, and resume at a position`()
    async throws
  {
    try await with("orders") { server in
      try await server.append(["a"])
      try await server.append(["6"], to: "orders")
      let reader = try await server.reader(of: ["or*", "default"])
      #expect(try await reader.read().joined() == "2345a6")
      let position = try await reader.look { $0.token }
      try await server.append(["b"])
      #expect(try await reader.read() == ["b"])
      #expect(try await server.reader(of: ["*"], after: position).read() == ["b"])
    }
  }
}
