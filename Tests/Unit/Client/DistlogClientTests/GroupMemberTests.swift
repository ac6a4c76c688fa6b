import DistlogClient
import Testing

extension RealServerTests {
  struct Rejected: Error {}

  static func values(_ client: DistlogClient, in log: String) async throws -> [Int] {
    var options = ConsumeOptions()
    (options.log, options.stop) = (log, .end)
    var values: [Int] = []
    for try await record in client.consume(options) {
      values.append(try #require(Int(String(decoding: record.value, as: UTF8.self))))
    }
    return values
  }

  static func prepare(_ server: RealServer, records: Int) async throws -> (
    DistlogClient, GroupMember.Options
  ) {
    let client = try server.client(timeout: .seconds(60))
    for log in ["in", "out"] { try await client.createLog(log) }
    try await client.produce((0..<records).map { Record("\($0)", key: "\($0 % 10)") }, to: "in")
    var options = GroupMember.Options()
    options.follows = false
    options.group.retryDelay = .milliseconds(1)
    options.group.session = .seconds(3600)
    return (client, options)
  }

  @Test func `an empty dead-letter log is refused`() async throws {
    let server = try await RealServer()
    var (client, options) = try await Self.prepare(server, records: 1)
    options.group.deadLetterLog = ""
    let error = #expect(throws: DistlogError.self) { try client.group("g", logs: ["in"], options) }
    #expect(error?.message.contains("clearsDeadLetterLog") == true)
  }

  @Test func `deleted records end a member, unless it has accepted their loss`() async throws {
    let server = try await RealServer()
    let (client, options) = try await Self.prepare(server, records: 3)
    var (skipping, listening) = (options, options)
    skipping.lost = .skip
    listening.onEvent = { _ in }
    try await client.createGroup("late", logs: ["in"])
    try await client.truncateLog("in", before: 2)
    for refusing in [options, listening] {
      let error = await #expect(throws: DistlogError.self) {
        try await client.group("late", logs: ["in"], refusing).run { _ in }
      }
      #expect(error?.reason == "OFFSET_TRUNCATED")
    }
    let member = try client.group("late", logs: ["in"], skipping)
    try await member.run { #expect($0.record.offset == 2) }
    #expect(member.lostRecords == 2)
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
  func `a loop that breaks after done and a cancelled handler or loop count no attempt`()
    async throws
  {
    let server = try await RealServer()
    let (client, options) = try await Self.prepare(server, records: 10)
    try await bounded {
      let first = try client.group("copy", logs: ["in"], options)
      for try await work in first {
        work.produce(work.record, to: "out")
        work.done()
        if work.record.offset == 2 { break }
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
      let third = try client.group("copy", logs: [], options)
      try await Task {
        for try await work in third {
          work.produce(work.record, to: "out")
          withUnsafeCurrentTask { $0?.cancel() }
          break
        }
      }.value
      try await third.leave()
      for try await work in try client.group("copy", logs: ["in"], options) {
        #expect(work.attempt == 1)
        work.produce(work.record, to: "out")
      }
    }
    #expect(try await Self.values(client, in: "out") == Array(0..<10))
    withExtendedLifetime(server) {}
  }

  @Test func `a record at which each run of a loop throws becomes a dead letter`() async throws {
    let server = try await RealServer()
    var (client, options) = try await Self.prepare(server, records: 3)
    (options.group.deadLetterLog, options.group.maxAttempts, options.group.slots) = ("dead", 2, 1)
    try await bounded { [client, options] in
      var attempts: [Int] = []
      for _ in 0..<3 {
        let member = try client.group("copy", logs: ["in"], options)
        do {
          for try await work in member {
            work.produce(work.record, to: "out")
            guard work.record.offset == 1 else { continue }
            attempts.append(work.attempt)
            throw Rejected()
          }
        } catch is Rejected {
          try await member.leave()
        }
      }
      #expect(attempts == [1, 2])
    }
    #expect(try await Self.values(client, in: "out") == [0, 2])
    #expect(try await Self.values(client, in: "dead") == [1])
    withExtendedLifetime(server) {}
  }

  @Test func `the outputs of one record have the same limits, whatever came before it`()
    async throws
  {
    let server = try await RealServer()
    var (client, options) = try await Self.prepare(server, records: 7)
    (options.group.deadLetterLog, options.group.maxAttempts, options.group.slots) = ("dead", 1, 1)
    for number in 0...50 { try await client.createLog("out-\(number)") }
    // With its framing, such a value has 1 MiB.
    let large = (1 << 20) - 8
    let shapes = [
      (1, 1, 0), (51, 51, 0), (50, 50, 0), (5001, 1, 0), (5000, 1, 0), (3, 1, large + 1),
      (3, 1, large),
    ]
    let member = try client.group("copy", logs: ["in"], options)
    try await bounded {
      try await member.run { work in
        let (records, logs, bytes) = shapes[Int(work.record.offset)]
        for number in 0..<records {
          work.produce(Record(value: .init(repeating: 0, count: bytes)), to: "out-\(number % logs)")
        }
      }
    }
    #expect(try await Self.values(client, in: "dead") == [1, 3, 5])
    withExtendedLifetime(server) {}
  }

  @Test
  func `a loop that exceeds the processing limit fails its record, loses its outputs, and goes on`()
    async throws
  {
    let server = try await RealServer()
    var (client, options) = try await Self.prepare(server, records: 3)
    let lost = Occurrence()
    (options.group.slots, options.group.processingLimit) = (1, .milliseconds(300))
    options.onEvent = { if case .recordFailed("in", 0, 1, _) = $0 { lost.happened() } }
    let member = try client.group("copy", logs: ["in"], options)
    try await bounded {
      for try await work in member {
        work.produce(work.record, to: "out")
        await lost.wait()
      }
    }
    #expect(try await Self.values(client, in: "out") == [0, 1, 2])
    withExtendedLifetime(server) {}
  }
}
