import CommitLog
import LocalServer
import ReplicaAccess
import LogAPI
import LogOperations
import Testing

@Suite(.timeLimit(.minutes(2))) struct LogChecksumTests {
  @Test(arguments: ["default", "orders"])
  func `a checksum covers the stored bytes of its range, in several steps`(log: String) async throws
  {
    try await TestServer.with { server in
      try await server.create(log)
      for letter in "abcdef" {
        try await server.append([String(repeating: letter, count: 400 << 10)], to: log)
      }
      var request = ChecksumRequest()
      (request.log, request.fromOffset, request.toOffset) = (log, 1, 5)
      var sum = try LogChecksum(request, server.core).advanced(reach: .disk)
      #expect(!sum.isDone)
      while !sum.isDone { sum = try sum.advanced(reach: .disk) }

      var (cursor, stored) = (LogCursor(nextOffset: 1), [UInt8]())
      let parts = try server.core.log(named: log).parts
      for _ in 1..<5 {
        _ = try LogReader(log: server.group.log, reach: .disk).read(
          &cursor, of: parts, limit: 5, maxRecords: 1, maxBytes: 1 << 20
        ) { stored += $0.bytes }
      }
      #expect(sum.response.records == 4 && sum.response.toOffset == 5)
      #expect(sum.response.crc32c == CRC32C.checksum(stored))

      request.toOffset = 7
      #expect(await reason { try LogChecksum(request, server.core) } == "OFFSET_OUT_OF_RANGE")
    }
  }
}
