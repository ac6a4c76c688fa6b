import CommitLog
import TestSupport
import Testing

struct DeprecatedNameTests {
  @available(*, deprecated)
  @Test func `a snapshot of a commit log is its backup`() throws {
    let folder = try TemporaryFolder()
    defer { withExtendedLifetime(folder) {} }
    let log = try CommitLog.open(folder.path + "/log")
    _ = try log.append([Record(value: [1]), Record(value: [2])])
    var bytes: ArraySlice<UInt8> = []
    let summary: SnapshotSummary = try log.snapshot { bytes.append(contentsOf: $0) }
    try log.close()
    let read = try CommitLog.inspect("snapshot") { buffer in
      let piece = bytes.prefix(buffer.count)
      buffer.copyBytes(from: piece)
      bytes = bytes.dropFirst(piece.count)
      return piece.count
    }
    #expect(summary.offsets == 0..<2)
    #expect(read == summary)
  }

  @available(*, deprecated)
  @Test(arguments: [CommitLogError.changedDuringBackup, .closed])
  func `an error is caught by its earlier name`(thrown: CommitLogError) {
    func fail() throws { throw thrown }
    do {
      try fail()
    } catch CommitLogError.changedUnderSnapshot {
      #expect(thrown == .changedDuringBackup)
    } catch {
      #expect(thrown == .closed)
    }
  }
}
