import Testing

@testable import DistlogClient

extension RealServerTests {
  private func expectRefusal(_ text: String, _ call: () async throws -> Void) async {
    let error: DistlogError? = await #expect(throws: DistlogError.self) { try await call() }
    #expect(error?.message.contains(text) == true, "\(String(describing: error))")
  }

  @Test func `an empty name does not write to the default log, or delete from it`() async throws {
    let server = try await RealServer()
    let client = try server.client()
    try await client.produce([Record("a"), Record("b")])
    var options = ProducerOptions()
    options.log = ""
    await expectRefusal("empty") { try await client.produce([Record("c")], to: "") }
    await expectRefusal("empty") { try await client.produceAll([Append([Record("c")], to: "")]) }
    await expectRefusal("empty") { _ = try await client.producer(options) }
    await expectRefusal("empty") { try await client.truncateLog("", before: 1) }
    await expectRefusal("empty") { try await client.updateLog("", retentionBytes: 1) }
    #expect(try await client.describeLog().offsets == 0..<2)
    withExtendedLifetime(server) {}
  }

  @Test func `an empty name does not read the default log, or take a worker's outputs`()
    async throws
  {
    let server = try await RealServer()
    var (client, options) = try await Self.prepare(server, records: 1)
    var reading = ConsumeOptions()
    (reading.log, reading.stop) = ("", .end)
    await expectRefusal("empty") { for try await _ in client.consume(reading) {} }
    await expectRefusal("empty") { _ = try await client.consumer("c", reading) }
    #expect(try await client.cursors().isEmpty)

    (options.group.deadLetterLog, options.group.maxAttempts) = ("dead", 1)
    try await client.group("g", logs: ["in"], options).run { $0.produce($0.record, to: "") }
    #expect(try await Self.values(client, in: "dead") == [0])
    #expect(try await client.describeLog().offsets.isEmpty)
    withExtendedLifetime(server) {}
  }

  @Test func `a job fails if an output has an empty name`() {
    var outcome = JobOutcome()
    outcome.produce(Record("a"), to: "out", partitioner: nil)
    outcome.produce(Record("b"), to: "", partitioner: nil)
    #expect(outcome.outputs.isEmpty && outcome.failure?.text.contains("empty") == true)
  }

  @Test func `options that would have no effect are refused`() async throws {
    let server = try await RealServer()
    let client = try server.client()
    var (writing, log) = (ProducerOptions(), LogOptions())
    (writing.name, writing.isIdempotent) = ("n", false)
    await expectRefusal("isIdempotent") { _ = try await client.producer(writing) }
    await expectRefusal("-1") {
      try await client.updateLog(retentionBytes: 0, retainsForCursors: true)
    }
    #expect(try await !client.describeLog().retainsForCursors)
    (log.retentionRecords, log.partitions) = (5, 2)
    for _ in 0..<2 { try await client.createLog("a", log, ifNotExists: true) }
    log.partitions = 3
    await expectRefusal("partitions") { try await client.createLog("a", log, ifNotExists: true) }
    withExtendedLifetime(server) {}
  }
}
