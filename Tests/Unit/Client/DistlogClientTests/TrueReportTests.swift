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
      try await client.truncateLog("default", before: 7)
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
      try await client.truncateLog("default", before: 2)
      var options = ConsumeOptions()
      (options.start, options.stop, options.lost) = (.offset(0), .end, .skip)
      let records = client.consume(options)
      for try await record in records { #expect(record.offset == 2) }
      #expect(records.lostRecords == 2)
      await client.close()
    }

    @Test func `a read of a prefix that has missed records throws after the others`() async throws {
      let server = try await RealServer()
      let client = try server.client()
      var options = ConsumeOptions()
      (options.logs, options.stop) = (["o-*"], .end)
      for log in ["o-gone", "o-kept"] { try await client.createLog(log) }
      try await client.produce([ClientRecord("first")], to: "o-kept")
      for try await batch in client.consume(options).batches { options.position = batch.position }
      for log in ["o-gone", "o-kept"] { try await client.produce([ClientRecord(log)], to: log) }
      try await client.deleteLog("o-gone")
      for lost in [ConsumeOptions.LostRecords.fail, .skip] {
        options.lost = lost
        var (offsets, reason): ([UInt64], String?) = ([], nil)
        do {
          for try await record in client.consume(options) { offsets.append(record.offset) }
        } catch { reason = error.reason }
        #expect(offsets == [1])
        #expect(reason == (lost == .fail ? "OFFSET_TRUNCATED" : nil))
      }
      await client.close()
    }

    @Test func `a read obeys or refuses each of its options`() async throws {
      let server = try await RealServer()
      let client = try server.client()
      try await client.produce((0..<3).map { ClientRecord("\($0)") })
      var (single, positioned, several) = (ConsumeOptions(), ConsumeOptions(), ConsumeOptions())
      (single.maxRecords, single.stop) = (1, .end)
      #expect(try await client.consume(single).batches.reduce([]) { $0 + [$1.count] } == [1, 1, 1])
      (positioned.log, positioned.position) = ("default@0", [1])
      (several.logs, several.logID) = (["*"], 1)
      for options in [positioned, several] {
        let error = await #expect(throws: DistlogError.self) {
          for try await _ in client.consume(options) { break }
        }
        #expect(error?.origin != .server)
      }
      await client.close()
    }
  }
}
