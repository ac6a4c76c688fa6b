import CommitLog
import TestSupport
import Testing

extension RealProcesses {
  /// A server can use a data folder of the library, and the library one of a server.
  @Suite struct LibraryFolderTests {
    @Test func `a server serves a log whose first records the library has removed`() async throws {
      let folder = try TemporaryFolder()
      let data = folder.file("data")
      let kept = UInt64(7)..<UInt64(20)
      try await blocking {
        let log = try CommitLog.open(data)
        for offset in 0..<kept.upperBound {
          _ = try log.append([Record(value: Array("\(offset)".utf8))])
        }
        try log.truncatePrefix(before: kept.lowerBound)
        try log.close()
      }
      let report = try await PythonScript("Process/storage/truncated_log.py").run([
        data, "\(kept.lowerBound)", "\(kept.upperBound)",
      ])
      #expect(report.faults(expecting: Self.checks) == [])
      let values = try await blocking {
        let log = try CommitLog.open(data)
        defer { try? log.close() }
        return try log.read(from: kept.lowerBound, maxRecords: 100, maxBytes: 1 << 20)
          .map { String(decoding: $0.value, as: UTF8.self) }
      }
      #expect(values == kept.map { "\($0)" } + ["new"])
    }

    private static let checks = [
      "reads_of_removed_records_are_out_of_range",
      "the_remaining_records_are_served",
      "on_truncated_earliest_continues_and_counts_the_lost_records",
      "on_truncated_next_waits_for_new_records",
    ]
  }
}
