import LogAPI
import Protobuf
import TestSupport
import Testing

@testable import DistlogClient

extension RealServerTests {
  /// A server remembers the latest 1,000 producers of a subject. It evicts older ones.
  @Suite struct EvictionTests {
    private func evictAll(_ client: DistlogClient) async throws {
      try await withThrowingTaskGroup { group in
        for _ in 0..<50 {
          group.addTask {
            for _ in 0..<20 {
              let _: InitProducerResponse = try await client.callLeader(
                .initProducer, InitProducerRequest().serialized())
            }
          }
        }
        try await group.waitForAll()
      }
    }

    @Test func `an idle producer goes on after 1,000 newer producers have evicted it`() async throws
    {
      let server = try await RealServer()
      let client = try server.client()
      var options = ProducerOptions()
      options.maxRecords = 3
      let producer = try await client.producer(options)
      #expect(try await producer.send(ClientRecord("before")).offset() == 0)
      try await evictAll(client)
      var receipts: [Receipt] = []
      for number in 0..<10 { receipts.append(try await producer.send(ClientRecord("\(number)"))) }
      try await producer.finish()
      var offsets: [UInt64] = []
      for receipt in receipts { offsets.append(try await receipt.offset()) }
      #expect(offsets == Array(1...10))
      #expect(try await client.describeLog().offsets == 0..<11)
      await client.close()
    }

    @Test func `records in flight of an evicted producer are reported as in doubt`() async throws {
      let server = try await RealServer()
      let client = try server.client(timeout: .seconds(60))
      let producer = try await client.producer()
      #expect(try await producer.send(ClientRecord("before")).offset() == 0)
      try await evictAll(client)
      try await server.process.pause()
      let receipt = try await producer.send(ClientRecord(String(repeating: "x", count: 4096)))
      try await producer.flush()
      try await server.process.waitForUnread(bytes: 4096)
      try await server.killAndRestart()
      let error = await #expect(throws: DistlogError.self) { try await receipt.offset() }
      #expect(error?.reason == "PRODUCER_UNKNOWN")
      #expect(error?.isOutcomeUnknown == true)
      await client.close()
    }

    @Test func `an evicted producer with a name fails, as another one may have its name now`()
      async throws
    {
      let server = try await RealServer()
      let client = try server.client()
      var options = ProducerOptions()
      options.name = "orders"
      let producer = try await client.producer(options)
      #expect(try await producer.send(ClientRecord("before")).offset() == 0)
      try await evictAll(client)
      let receipt = try await producer.send(ClientRecord("after"))
      let error = await #expect(throws: DistlogError.self) { try await receipt.offset() }
      #expect(error?.reason == "PRODUCER_UNKNOWN")
      #expect(error?.isOutcomeUnknown == false)
      await client.close()
    }
  }
}
