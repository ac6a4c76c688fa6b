import CommitLog
import TestSupport
import Testing

@testable import LogOperations

@Suite struct RunBatcherTests {
  /// Appends each value as a frame of its own. Returns the batches that a consumer with `limits`
  /// gets.
  private func runs(
    _ values: [[UInt8]], _ limits: RunBatcher.Limits
  ) throws -> [(first: UInt64, values: [[UInt8]])] {
    let folder = try TemporaryFolder()
    let log = try CommitLog.open(folder.file("data"))
    for value in values { _ = try log.append([Record(value: value)]) }
    let gatherer = RunBatcher(LogReader(log: log, reach: .disk))
    var cursor = LogCursor(nextOffset: 0)
    var runs: [(first: UInt64, values: [[UInt8]])] = []
    while try gatherer.read(
      &cursor, limits,
      { run in
        let found = StoredRecords(run).map { Array($0.content) }
        #expect(found.count == run.count)
        runs.append((run.firstOffset, found))
      }) == .run
    {}
    try log.close()
    return runs
  }

  @Test func `small frames are combined up to the maximum number of records`() throws {
    let values = (0..<10).map { [UInt8($0)] }
    let runs = try runs(values, .init(offset: .max, records: 4, bytes: 1 << 20))
    #expect(runs.map(\.first) == [0, 4, 8])
    #expect(runs.map(\.values.count) == [4, 4, 2])
  }

  @Test func `small frames are combined up to the maximum number of bytes`() throws {
    let values = (0..<20).map { [UInt8](repeating: UInt8($0), count: 100) }
    let runs = try runs(values, .init(offset: .max, records: 1000, bytes: 500))
    #expect(runs.allSatisfy { (1...5).contains($0.values.count) })
    #expect(runs.map(\.values.count).reduce(0, +) == 20)
    #expect(runs.count <= 6)
  }

  @Test func `a record above the maximum size comes alone, and the records around it are not lost`()
    throws
  {
    let large = [UInt8](repeating: 7, count: 5000)
    let values: [[UInt8]] = [[1], [2], large, [3], [4]]
    let runs = try runs(values, .init(offset: .max, records: 1000, bytes: 1000))
    #expect(runs.map(\.values.count) == [2, 1, 2])
    #expect(runs[1].values[0].count > 5000)
  }

  @Test func `records at or after the limit are not returned`() throws {
    let runs = try runs([[1], [2], [3]], .init(offset: 2, records: 1000, bytes: 1000))
    #expect(runs.map(\.values.count) == [2])
  }
}
