import CommitLog
import SimulatedDisk
import Testing

@Suite struct ControlTests {
  @Test func `control bytes before large parts are verified without the records`() throws {
    let disk = SimulatedDisk()
    let log = try SimulatedLog(
      "/log", disk: disk, options: .small(TestClock(), segmentBytes: 400_000, entries: 100))
    let batch = FrameBatch()
    batch.begin(
      kind: .data, index: 1, term: 1, baseOffset: 0, logTime: 1, commitMark: 0, maxTimestampSoFar: 0
    )
    batch.append(control: [1, 2, 3])
    for id: UInt64 in 1...2 {
      batch.beginPart(after: PartTree(log: id), bytesBefore: 0, maxTimestampSoFar: 0)
      Record(value: Array(repeating: 7, count: 40_000)).withFields { batch.appendToPart($0) }
      _ = batch.endPart()
    }
    batch.end()
    try #require(log.write([batch]).error == nil)

    let (store, parts) = (log.folder + "/00000000000000000000.store", try log.parts(of: batch.last))
    disk.flip(store, 20_000, mask: 1)
    #expect(try log.control(of: batch.last, parts) == [1, 2, 3])
    disk.flip(store, 20_000, mask: 1)
    disk.flip(store, 64 + FrameHeader.size, mask: 1)
    #expect(throws: CommitLogError.self) { try log.control(of: batch.last, parts) }
  }
}
