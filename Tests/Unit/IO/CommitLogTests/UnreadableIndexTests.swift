@testable import SimulatedDisk
import CommitLog
import Testing

/// A read error in a mapped file ends the process that touches it. The simulated disk maps an
/// unreadable file to memory that does the same.
@Suite struct UnreadableIndexTests {
  private func prepared(
    closing: Bool
  ) throws -> (disk: SimulatedDisk, records: [Record], options: CommitLog.Options) {
    let options = CommitLog.Options.small(TestClock())
    let disk = SimulatedDisk()
    let log = try SimulatedLog("/log", disk: disk, options: options)
    for number in 0..<40 { _ = try log.append([Record(value: Array("value \(number)".utf8))]) }
    let records = try log.allRecords()
    if closing { try log.close() }
    return (disk, records, options)
  }

  @Test(arguments: [true, false], [0..<12, 0..<144, 132..<144])
  func `a log whose indexes cannot be read can be opened, read and written`(
    wasClosed: Bool, unreadable: Range<Int>
  ) throws {
    let (whole, records, options) = try prepared(closing: wasClosed)
    var random = SeededRandom(seed: 1)
    let disk = whole.afterPowerCut(.all, &random)
    let indexes = disk.paths(ending: ".index")
    #expect(indexes.count == 4)
    for index in indexes { disk.makeUnreadable(index, unreadable) }
    let log = try SimulatedLog("/log", disk: disk, options: options)
    #expect(try log.terms().runs.count == 1)
    for record in records {
      let found = try LogReader(log, reach: .disk).read(
        from: record.offset, maxRecords: 1, maxBytes: 100)
      #expect(found == [record])
    }
    for number in 0..<20 { _ = try log.append([Record(value: [UInt8(number)])]) }
    #expect(log.offsets == 0..<60)
    try log.close()
    #expect(try SimulatedLog("/log", disk: disk, options: options).allRecords().count == 60)
  }

  @Test func `a check of a segment rebuilds its unreadable index`() throws {
    let (disk, records, options) = try prepared(closing: true)
    let paths = disk.paths(ending: ".index").dropLast()
    let good = paths.map { disk.bytes($0) }
    for path in paths { disk.makeUnreadable(path, 0..<12) }
    let log = try SimulatedLog("/log", disk: disk, options: options)
    for store in disk.paths(ending: ".store") { #expect(try log.faults(inFile: store) == []) }
    #expect(paths.map { disk.bytes($0) } == good)
    let before = disk.readCounter.statistics.reads
    #expect(try log.header(at: 11).baseOffset == records[10].offset)
    #expect(disk.readCounter.statistics.reads == before + 1)
  }
}
