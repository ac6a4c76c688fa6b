import DistlogClient
import Testing

extension RealServerTests {
  private struct Rejected: Error {}

  private static func values(_ client: DistlogClient, in log: String) async throws -> [Int] {
    var options = ConsumeOptions()
    (options.log, options.stop) = (log, .end)
    var values: [Int] = []
    for try await record in client.consume(options) {
      values.append(try #require(Int(String(decoding: record.value, as: UTF8.self))))
    }
    return values
  }

  private static func prepare(_ server: RealServer, records: Int) async throws -> (
    DistlogClient, GroupMember.Options
  ) {
    let client = try server.client(timeout: .seconds(60))
    for log in ["in", "out"] { try await client.createLog(log) }
    try await client.produce((0..<records).map { Record("\($0)", key: "\($0 % 10)") }, to: "in")
    var options = GroupMember.Options()
    options.follows = false
    options.group.retryDelay = .milliseconds(1)
    return (client, options)
  }

  @Test func `members store each output once and in its key's order, and none of a failed attempt`()
    async throws
  {
    let server = try await RealServer()
    var (client, options) = try await Self.prepare(server, records: 100)
    (options.group.deadLetterLog, options.group.maxAttempts) = ("dead", 2)
    let members = try (0..<2).map { _ in try client.group("copy", logs: ["in"], options) }
    try await bounded {
      try await withThrowingDiscardingTaskGroup { tasks in
        for member in members {
          tasks.addTask {
            try await member.run(concurrency: 3) { work in
              work.produce(work.record, to: "out")
              switch (work.record.offset, work.attempt) {
              case (5, 1), (17, _): throw Rejected()
              case (23, _):
                work.produce(Record(value: .init(repeating: 0, count: 2 << 20)), to: "out")
              case (38, _):
                work.produce(Record(value: .init(repeating: 0, count: 4 << 20)), to: "out")
              default: break
              }
            }
          }
        }
      }
    }
    let (outputs, dead) = (try await Self.values(client, in: "out"), [17, 23, 38])
    for key in 0..<10 {
      #expect(
        outputs.filter { $0 % 10 == key }
          == (0..<100).filter { $0 % 10 == key && !dead.contains($0) })
    }
    #expect(try await Self.values(client, in: "dead").sorted() == dead)
    withExtendedLifetime(server) {}
  }

  @Test
  func `a record at which a loop breaks or a handler is cancelled comes again as a first attempt`()
    async throws
  {
    let server = try await RealServer()
    let (client, options) = try await Self.prepare(server, records: 10)
    try await bounded {
      let first = try client.group("copy", logs: ["in"], options)
      for try await work in first {
        work.produce(work.record, to: "out")
        if work.record.offset == 3 { break }
      }
      try await first.leave()
      #expect(try await Self.values(client, in: "out") == [0, 1, 2])
      let hangs = Occurrence()
      let second = Task {
        try await client.group("copy", logs: [], options).run { work in
          work.produce(work.record, to: "out")
          guard work.record.offset == 6 else { return }
          hangs.happened()
          try await Task.sleep(for: .seconds(600))
        }
      }
      await hangs.wait()
      second.cancel()
      await #expect(throws: DistlogError.self) { try await second.value }
      #expect(try await Self.values(client, in: "out") == Array(0..<6))
      for try await work in try client.group("copy", logs: ["in"], options) {
        #expect(work.attempt == 1)
        work.produce(work.record, to: "out")
      }
    }
    #expect(try await Self.values(client, in: "out") == Array(0..<10))
    withExtendedLifetime(server) {}
  }

  @Test func `a handler that exceeds the processing limit loses its session and its outputs`()
    async throws
  {
    let server = try await RealServer()
    var (client, options) = try await Self.prepare(server, records: 3)
    let lost = Occurrence()
    (options.group.session, options.group.processingLimit) = (.seconds(2), .milliseconds(300))
    options.onEvent = { if $0 == .sessionLost { lost.happened() } }
    let member = try client.group("copy", logs: ["in"], options)
    try await bounded {
      try await member.run { work in
        work.produce(work.record, to: "out")
        await lost.wait()
      }
    }
    #expect(try await Self.values(client, in: "out") == [0, 1, 2])
    withExtendedLifetime(server) {}
  }
}
