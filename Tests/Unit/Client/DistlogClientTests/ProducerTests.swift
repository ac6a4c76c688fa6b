import TestSupport
import Testing

@testable import DistlogClient

extension RealServerTests {
  @Suite struct ProducerTests {
    @Test(arguments: [(tasks: 12, each: 3, bytes: 1 << 20), (12_000, 1, 0), (40, 40, 40_000)])
    func `many tasks can share a producer, and no batch exceeds the server's limit`(
      tasks: Int, each: Int, bytes: Int
    ) async throws {
      let server = try await RealServer()
      let client = try server.client()
      var options = ProducerOptions()
      options.maxInFlight = 1  // most tasks add a record while a batch waits for its turn
      let producer = try await client.producer(options)
      let record = ClientRecord(value: [UInt8](repeating: 7, count: bytes))
      try await withThrowingTaskGroup { group in
        for _ in 0..<tasks {
          group.addTask { for _ in 0..<each { try await producer.send(record) } }
        }
        try await group.waitForAll()
      }
      try await producer.finish()
      let log = try await client.describeLog()
      #expect(log.offsets == 0..<UInt64(tasks * each))
      await client.close()
    }

    @Test
    func `records from tasks that share a producer keep each task's order and get their offsets`()
      async throws
    {
      let server = try await RealServer()
      let client = try server.client()
      var options = ProducerOptions()
      options.maxInFlight = 2
      options.batchBytes = 300
      let producer = try await client.producer(options)
      let sent = try await withThrowingTaskGroup(of: [(UInt64, String)].self) { group in
        for task in 0..<8 {
          group.addTask {
            var receipts: [(Receipt, String)] = []
            for number in 0..<200 {
              let text = "\(task) \(number)"
              receipts.append((try await producer.send(ClientRecord(text)), text))
            }
            try await producer.flush()
            var offsets: [(UInt64, String)] = []
            for (receipt, text) in receipts { offsets.append((try await receipt.offset(), text)) }
            return offsets
          }
        }
        var all: [UInt64: String] = [:]
        for try await offsets in group {
          #expect(offsets.map(\.0) == offsets.map(\.0).sorted())
          all.merge(offsets) { first, _ in first }
        }
        return all
      }
      try await producer.finish()
      var reading = ConsumeOptions()
      reading.stop = .end
      var read: [UInt64: String] = [:]
      for try await record in client.consume(reading) {
        read[record.offset] = String(decoding: record.value, as: UTF8.self)
      }
      #expect(read.count == 1600)
      #expect(read == sent)
      await client.close()
    }

    @Test func `records before one that is too large are acknowledged`() async throws {
      let server = try await RealServer()
      let client = try server.client()
      var options = ProducerOptions()
      options.maxRecords = 1
      for _ in 0..<10 {
        let producer = try await client.producer(options)
        // After the first acknowledgement, the stream is open.
        _ = try await producer.send(ClientRecord("first")).offset()
        var receipts: [Receipt] = []
        for _ in 0..<5 { receipts.append(try await producer.send(ClientRecord("next"))) }
        let large = try await producer.send(
          ClientRecord(value: [UInt8](repeating: 7, count: 13 << 20)))
        for receipt in receipts { _ = try await receipt.offset() }
        let error = await #expect(throws: DistlogError.self) { try await large.offset() }
        #expect(error?.reason == "MESSAGE_TOO_LARGE")
        #expect(error?.isOutcomeUnknown == false)
      }
      #expect(try await client.describeLog().offsets == 0..<60)
      await client.close()
    }

    @Test func `after a failure, buffered and new records fail with an error`() async throws {
      let server = try await RealServer()
      let client = try server.client(timeout: .seconds(2))  // the test waits for it
      var options = ProducerOptions()
      options.linger = .seconds(600)
      let producer = try await client.producer(options)
      let gathered = try await producer.send(ClientRecord("one"))
      server.process.kill()
      // The producer notices this at the latest when it sends the record.
      await #expect(throws: DistlogError.self) {
        try await producer.flush()
        try await producer.finish()
      }
      await #expect(throws: DistlogError.self) { try await gathered.offset() }
      await #expect(throws: DistlogError.self) { try await producer.send(ClientRecord("two")) }
      await client.close()
    }
  }
}
