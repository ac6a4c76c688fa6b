import LogAPI
import TestSupport
import Testing

@testable import DistlogClient

extension RealServerTests {
  @Suite struct ReconnectTests {
    @Test(arguments: [
      (ConsumeOptions.Start.next, UInt64(5)), (.latest, 4), (.tail(3), 2),
      (.time(4_000_000_000_000_000_000), 5),  // in a hundred years
    ])
    func `a reader without any record yet misses none when the server is killed`(
      start: ConsumeOptions.Start, first: UInt64
    ) async throws {
      let server = try await RealServer()
      let writer = try server.client()
      try await writer.produce((0..<5).map { ClientRecord("before \($0)") })
      let reader = try server.client()
      var options = ConsumeOptions()
      options.start = start
      // Unlike an endless read, this one also ends if it misses a record.
      options.stop = .offset(9)
      let session = reader.session(options)
      try await session.begin()
      try await server.killAndRestart()
      try await writer.produce((5..<9).map { ClientRecord("while away \($0)") })
      var offsets: [UInt64] = []
      while let batch = try await session.next() {
        offsets += try batch.records().map(\.offset)
      }
      #expect(offsets == Array(first...8))
      await reader.close()
      await writer.close()
    }

    @Test func `a read to the log's end keeps that end, even if records arrive during a restart`()
      async throws
    {
      let server = try await RealServer()
      let client = try server.client()
      try await client.produce((0..<5).map { ClientRecord("\($0)") })
      var options = ConsumeOptions()
      options.start = .tail(2)
      options.stop = .end
      let session = client.session(options)
      try await session.begin()
      try await server.killAndRestart()
      try await client.produce([ClientRecord("later")])
      var offsets: [UInt64] = []
      while let batch = try await session.next() { offsets += try batch.records().map(\.offset) }
      #expect(offsets == [3, 4])
      await client.close()
    }

    @Test func `a consumer's cursor passes records that are filtered out or deleted`() async throws
    {
      let server = try await RealServer()
      let client = try server.client()
      try await client.produce((0..<7).map { ClientRecord("\($0)", key: $0 == 3 ? "wanted" : "") })
      try await client.commit(0, to: "c")
      try await client.truncateLog("default", before: 2)
      var options = ConsumeOptions()
      options.key = Array("wanted".utf8)
      options.stop = .end
      options.lost = .skip
      let consumer = try await client.consumer("c", options)
      for try await record in consumer {
        try await consumer.commit()
        #expect(try await client.cursor("c")?.nextOffset == record.offset)
      }
      #expect(try await client.cursor("c")?.nextOffset == 7)
      #expect(consumer.lostRecords == 2)
      await client.close()
    }

    @Test func `heartbeats advance the position at which a filtered read goes on`() async throws {
      let server = try await RealServer()
      let writer = try server.client()
      try await writer.produce((0..<7).map { ClientRecord("\($0)", key: "other") })
      let reader = try server.client(timeout: .seconds(6))  // six heartbeats in it
      var options = ConsumeOptions()
      options.key = Array("wanted".utf8)
      options.start = .offset(1)
      let session = reader.session(options)
      try await session.begin()
      let limit = ContinuousClock.now + .seconds(60)
      while session.start != .offset(7), .now < limit {
        try await Task.sleep(for: .milliseconds(5))
      }
      let (starts, told) = AsyncStream.makeStream(of: ConsumeOptions.Start.self)
      session.onReconnect = { _, start in told.yield(start) }
      try await server.killAndRestart()
      try await writer.produce([ClientRecord("7", key: "wanted")])
      #expect(try await session.next()?.nextOffset == 7)
      let batch = try await session.next()
      #expect(try batch?.records().map(\.offset) == [7])
      let start = await starts.first { _ in true }
      #expect(start == .offset(7))
      await reader.close()
      await writer.close()
    }

    @Test func `an older position from a server never moves a reader back`() {
      var options = ConsumeOptions()
      options.start = .offset(5)
      options.resume(at: (offset: 3, history: 0))
      #expect(options.start == .offset(5))
      options.resume(at: (offset: 6, history: 0))
      #expect(options.start == .offset(6))
    }
  }
}
