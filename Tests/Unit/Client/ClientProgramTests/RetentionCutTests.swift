import ClientProgram
import LogAPI
import Testing

@testable import DistlogClient

struct RetentionCutTests {
  private func cut(start: UInt64) -> String {
    var log = LogDescription(LogInfo())
    log.offsets = 1000..<2000
    let preview = LogPreview(log: log, start: start, gaps: 0, compacted: 0, isPartial: false)
    return RetentionCut(preview).text
  }

  @Test func `the leader's preview decides what is removed`() {
    #expect(cut(start: 1040) == "40 records, offsets 1000-1039")
    #expect(cut(start: 1000) == "no records")
    #expect(cut(start: 0) == "no records")
  }
}
