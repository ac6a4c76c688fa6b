import GRPCWire
import LogAPI
import Protobuf
import RPC
import TestSupport
import Testing

@testable import DistlogClient

extension RealServerTests {
  @Suite struct TrueReportTests {
    @Test func `a reader of an empty log is told of records that were deleted while it was away`()
      async throws
    {
      let server = try await RealServer()
      let client = try server.client(timeout: .seconds(60))
      let session = client.session(ConsumeOptions())
      try await session.begin()
      let limit = ContinuousClock.now + .seconds(60)
      while session.start == .earliest, .now < limit { _ = try await client.describeLog() }
      try await server.killAndRestart()
      let producer = try await client.producer()
      for number in 0..<10 { try await producer.send(ClientRecord("\(number)")) }
      try await producer.finish()
      try await client.truncateLog(before: 7)
      let error = await #expect(throws: DistlogError.self) { try await session.next() }
      #expect(error?.reason == "OFFSET_TRUNCATED")
      await client.close()
    }

    @Test func `only a record that is too large fails as too large`() async throws {
      let server = try await RealServer()
      let client = try server.client()
      var options = ProducerOptions()
      options.linger = .seconds(600)
      let producer = try await client.producer(options)
      let before = try await producer.send(ClientRecord("before"))
      let large = try await producer.send(ClientRecord(value: Array(repeating: 7, count: 2 << 20)))
      #expect(try await before.offset() == 0)
      let own = await #expect(throws: DistlogError.self) { try await large.offset() }
      #expect(own?.reason == "RECORD_TOO_LARGE")
      let later = await #expect(throws: DistlogError.self) {
        try await producer.send(ClientRecord("later"))
      }
      #expect(later?.reason == "PRODUCER_FAILED")
      #expect(later?.metadata["cause"] == "RECORD_TOO_LARGE")
      #expect(try await client.describeLog().offsets == 0..<1)
      await client.close()
    }

    @Test func `a loop over records counts the lost ones`() async throws {
      let server = try await RealServer()
      let client = try server.client()
      try await client.produce((0..<3).map { ClientRecord("\($0)") })
      try await client.truncateLog(before: 2)
      var options = ConsumeOptions()
      (options.start, options.stop, options.lost) = (.offset(0), .end, .skip)
      let records = client.consume(options)
      for try await record in records { #expect(record.offset == 2) }
      #expect(records.lostRecords == 2)
      await client.close()
    }

    @Test func `a request that is too old to be recognized is in doubt, whatever a server adds`() {
      let status = Status(
        .failedPrecondition, "too old", reason: "SEQUENCE_TOO_OLD",
        metadata: [("unanswered", "not_written")])
      #expect(Outcome(ofUnansweredBy: status, wasProcessed: true) == .inDoubt)
    }
  }
}
