import ClientProgram
import LogAPI
import Testing

@testable import DistlogClient

struct RetentionCutTests {
  /// For a log of 4,000 bytes whose first record is ten seconds old, and whose cursors hold 900 records past its limit.
  private func cut(start: UInt64? = nil, _ change: (inout LogOptions) -> Void) -> String {
    var log = LogDescription(LogInfo())
    (log.offsets, log.bytes, log.firstTimestamp) = (1000..<2000, 4000, 1_000_000_000)
    (log.retentionRecords, log.retainsForCursors) = (100, true)
    var options = LogOptions()
    change(&options)
    return RetentionCut(log, options, start: start, now: 11_000_000_000).text
  }

  @Test func `the leader's preview decides what is removed`() {
    #expect(cut(start: 1040) { $0.retentionBytes = 1 } == "40 records, offsets 1000-1039")
    #expect(cut(start: 1000) { $0.retentionBytes = 1 } == "no records")
  }

  @Test func `without a preview, all records count that a stricter limit can reach`() {
    let all = "at most 1,000 records, offsets 1000-1999"
    #expect(cut { $0.retentionMilliseconds = 9_000 } == all)
    #expect(cut { $0.retentionBytes = 3_999 } == all)
    #expect(cut { $0.retainsForCursors = false } == "at most 900 records, offsets 1000-1899")
    #expect(cut { $0.retentionMilliseconds = 11_000 } == "no records")
    #expect(cut { $0.retentionBytes = 4_000 } == "no records")
    #expect(cut { $0.retentionRecords = 200 } == "no records")
  }
}
