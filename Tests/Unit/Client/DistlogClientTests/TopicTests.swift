import DistlogClient
import Synchronization
import Testing

extension RealServerTests {
  private final class Heard: Sendable {
    let texts = Mutex<[String]>([])

    func take() -> [String] { texts.withLock { exchange(&$0, with: []) } }

    func client(of server: RealServer) throws -> DistlogClient {
      var configuration = try server.client().configuration
      configuration.onWarning = { text in self.texts.withLock { $0.append(text) } }
      return try DistlogClient(configuration)
    }
  }

  @Test func `the plain name of a topic means all its partitions`() async throws {
    let server = try await RealServer()
    let client = try server.client()
    var (log, reading) = (LogOptions(), ConsumeOptions())
    log.partitions = 1
    try await client.createLog("t", log)
    try await client.produce([Record("a", key: "k"), Record("b")], to: "t")
    reading.log = "t"
    let consumer = try await client.consumer("c", reading)
    var seen: [String] = []
    for try await record in consumer {
      seen.append(String(decoding: record.value, as: UTF8.self))
      if seen.count == 4 { break }
      guard seen.count == 1 else { continue }
      log.partitions = 2
      try await client.updateLog("t", log)
      try await client.produce([Record("c")], to: "t@1")
      try await client.produce([Record("d")], to: "t@0")
    }
    try await consumer.commit()
    #expect(seen == ["a", "b", "c", "d"])
    #expect(try await client.cursor("c", in: "t")?.partitions.map(\.nextOffset) == [2, 1])
    reading.stop = .end
    var batches: [RecordBatch] = []
    for try await batch in client.consume(reading).batches where batch.count > 0 {
      batches.append(batch)
    }
    #expect(batches.map(\.log) == ["t@0", "t@1", "t@0"])
    reading.position = batches[1].position
    seen = []
    for try await record in client.consume(reading) {
      seen.append(String(decoding: record.value, as: UTF8.self))
    }
    #expect(seen == ["d"])
    withExtendedLifetime(server) {}
  }

  @Test func `a consumer of all partitions finds each record where its receipt says`() async throws
  {
    let (server, heard) = (try await RealServer(), Heard())
    let client = try heard.client(of: server)
    var (log, writing, reading) = (LogOptions(), ProducerOptions(), ConsumeOptions())
    log.partitions = 3
    try await client.createLog("t", log)
    let records = (0..<40).map { Record("\($0)", key: "k\($0 % 20)") }
    var places = try await client.produce(Array(records[..<20]), to: "t", partitioner: .murmur2)
    (writing.log, writing.partitioner) = ("t", .murmur2)
    let producer = try await client.producer(writing)
    var receipts: [Receipt] = []
    for record in records[20...] { receipts.append(try await producer.send(record)) }
    try await producer.finish()
    for receipt in receipts { places.append(try await receipt.place()) }
    #expect(places[..<20].map(\.partition) == places[20...].map(\.partition))
    #expect(Set(places.map(\.partition)) == [0, 1, 2])

    (reading.log, reading.readsAllPartitions, reading.stop) = ("t", true, .end)
    var seen: [Int] = []
    for goal in [1, 23, 40] {
      let consumer = try await client.consumer("c", reading)
      for try await record in consumer {
        if seen.count == goal { break }
        let number = try #require(Int(String(decoding: record.value, as: UTF8.self)))
        #expect(places[number].partition == record.partition)
        #expect(places[number].offset == record.offset)
        seen.append(number)
      }
      try await consumer.commit()
      #expect(try await client.cursor("c", inTopic: "t")?.lag == UInt64(40 - goal))
    }
    #expect(seen.sorted() == Array(0..<40))
    try await client.produce(records, to: "t@0")
    #expect(heard.take() == [])
    let refusal = await #expect(throws: DistlogError.self) {
      try await client.produce(records, to: "t")
    }
    #expect(refusal?.reason == "PARTITION_NEEDED")
  }

  @Test func `skipped records and a dropped producer are reported`() async throws {
    let (server, heard) = (try await RealServer(), Heard())
    let client = try heard.client(of: server)
    try await client.produce([Record("a"), Record("b"), Record("c")])
    try await client.truncateLog("default", before: 2)
    var (writing, reading) = (ProducerOptions(), ConsumeOptions())
    (reading.start, reading.stop, reading.lost) = (.offset(0), .end, .skip)
    for try await _ in client.consume(reading) {}
    #expect(heard.take() == ["skipped records that were already deleted: 2"])
    reading.logs = ["*"]
    await #expect(throws: DistlogError.self) { try await client.consumer("c", reading) }
    #expect(try await client.cursors().isEmpty)

    (writing.name, writing.log) = ("", "no such log")
    try await client.producer(writing).send(Record("dropped"))
    try await bounded {
      while heard.texts.withLock({ $0.isEmpty }) { try await Task.sleep(for: .milliseconds(5)) }
    }
    #expect(heard.take().map { $0.contains("without finish()") } == [true])
  }
}
