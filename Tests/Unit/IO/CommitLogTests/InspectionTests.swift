@testable import SimulatedDisk
import CommitLog
import Testing

@testable import struct CommitLog.DataFolder
@testable import struct CommitLog.Inspector
@testable import struct CommitLog.Repair

/// Offline checks of every byte in a data folder, and offline repair.
@Suite struct InspectionTests {
  private func prepared(
    closing: Bool = true
  ) throws -> (disk: SimulatedDisk, records: [Record], options: CommitLog.Options) {
    let clock = TestClock()
    let options = CommitLog.Options.small(clock, entries: 4)
    let disk = SimulatedDisk()
    let log = try SimulatedLog("/log", disk: disk, options: options)
    for number in 0..<10 as Range<UInt64> {
      clock.advance(2_000_000_000)
      _ = try log.append([Record(value: Array("value \(number)".utf8)), Record(value: [1])])
    }
    let records = try log.allRecords()
    if closing { try log.close() }
    return (disk, records, options)
  }

  private func inspect(_ disk: SimulatedDisk) throws -> Inspection {
    var inspector = Inspector(disk, path: "/log")
    return try inspector.run()
  }

  @Test func `a folder without damage has no findings, whether it was closed or not`() throws {
    for closing in [true, false] {
      let (disk, records, _) = try prepared(closing: closing)
      let before = disk.calls
      let found = try inspect(disk)
      #expect(found.findings == [])
      #expect(found.wasClosed == closing)
      #expect(found.offsets == 0..<UInt64(records.count))
      #expect(found.segments.map(\.frames) == [4, 4, 2])
      #expect(disk.calls == before, "the inspection must not change the folder")
    }
  }

  @Test func `a flipped bit in any byte of a closed log is found, with its file and position`()
    throws
  {
    let (disk, _, _) = try prepared()
    var random = SeededRandom(seed: 31)
    for path in disk.paths(ending: "") where !path.hasSuffix("/lock") {
      for byte in 0..<disk.bytes(path).count {
        let bit = 8 * byte + random.below(8)
        // Between the two slots of the meta file there is nothing, so a few places are enough.
        if path.hasSuffix("/meta"), bit / 8 % 4096 >= 120, bit % 997 != 0 { continue }
        let copy = disk.afterPowerCut(.all, &random)
        copy.flip(path, bit / 8, mask: 1 << UInt8(bit % 8))
        let found: Inspection
        do throws(CommitLogError) {
          var inspector = Inspector(copy, path: "/log")
          found = try inspector.run()
        } catch {
          // A folder cannot be inspected without an identity file of a known format.
          #expect(path.hasSuffix("/identity"), "\(path), bit \(bit): \(error)")
          continue
        }
        let first = try #require(found.findings.first, "\(path), bit \(bit)")
        #expect(first.file == path, "\(path), bit \(bit): \(first)")
        if path.hasSuffix(".store"), bit / 8 >= 64 {
          #expect(first.position <= UInt64(bit / 8) && first.position >= 64, "bit \(bit): \(first)")
        }
      }
    }
  }

  @Test func `a repaired folder opens with the records before the damage, and the rest is saved`()
    throws
  {
    let (disk, records, options) = try prepared()
    var random = SeededRandom(seed: 32)
    var cut = 0
    for path in disk.paths(ending: "") where !path.hasSuffix("/lock") {
      for byte in stride(from: 0, to: disk.bytes(path).count, by: path.hasSuffix("/meta") ? 61 : 3)
      {
        let copy = disk.afterPowerCut(.all, &random)
        copy.flip(path, byte, mask: 1 << UInt8(random.below(8)))
        guard let inspection = try? inspect(copy) else { continue }
        let repair = Repair(
          disk: copy, folder: DataFolder(path: "/log"), inspection: inspection,
          saved: "/log/saved")
        if inspection.findings.contains(where: { $0.remedy == .none }) {
          #expect(throws: CommitLogError.self) { _ = try repair.run(options) }
          continue
        }
        let done = try repair.run(options)
        #expect(!done.isEmpty, "\(path), byte \(byte)")
        let log = try SimulatedLog("/log", disk: copy, options: options)
        let left = try log.allRecords()
        #expect(left == Array(records.prefix(left.count)), "\(path), byte \(byte)")
        if left.count < records.count {
          cut += 1
          #expect(path.hasSuffix(".store"), "\(path), byte \(byte)")
          #expect(try copy.names(in: "/log/saved").contains { $0.contains(".store") })
        }
        _ = try log.append([Record(value: [9])])
        try log.close()
        #expect(try inspect(copy).isSound, "\(path), byte \(byte)")
      }
    }
    #expect(cut > 150)
  }

  @Test func `a torn tail is reported as such, and no acknowledged record is lost`() throws {
    let (disk, records, options) = try prepared(closing: false)
    let last = try #require(disk.paths(ending: ".store").last)
    var bytes = disk.bytes(last)
    // The end of the last frame. Half a frame is written after it.
    var random = SeededRandom(seed: 34)
    let closed = disk.afterPowerCut(.all, &random)
    try SimulatedLog("/log", disk: closed, options: options).close()
    let end = closed.bytes(last).count
    for (place, byte) in Array("DLFR half a frame".utf8).enumerated() { bytes[end + place] = byte }
    disk.replace(last, bytes)
    let found = try inspect(disk)
    #expect(found.findings.map(\.remedy) == [.cutTornTail])
    #expect(found.findings.first?.position == UInt64(end))
    #expect(found.findings.first?.isDamage == false)
    let log = try SimulatedLog("/log", disk: disk, options: options)
    #expect(try log.allRecords() == records)
  }

  /// A member's log with six entries, the first three known to be committed.
  private func member() throws -> (SimulatedDisk, CommitLog.Options) {
    var options = CommitLog.Options.small(TestClock(), segmentBytes: 1 << 16, entries: 64)
    options.acknowledgesOnWrite = false
    let disk = SimulatedDisk()
    let log = try SimulatedLog("/log", disk: disk, options: options)
    for number in 0..<6 { _ = try log.append([Record(value: Array("value \(number)".utf8))]) }
    log.noteCommitted(3)
    try log.close()
    _ = try disk.create("/log/formation")
    return (disk, options)
  }

  private func repair(_ disk: SimulatedDisk) throws {
    let inspection = try inspect(disk)
    #expect(!inspection.isSound)
    let repair = Repair(
      disk: disk, folder: DataFolder(path: "/log"), inspection: inspection, saved: "/log/saved")
    // Like `distlogd verify --repair`, with options that know nothing of clusters.
    _ = try repair.run(.small(TestClock(), segmentBytes: 1 << 16, entries: 64))
  }

  @Test func `a repair of a member's folder commits no entries`() throws {
    let (disk, options) = try member()
    try disk.remove(disk.path(ending: ".index"))
    try repair(disk)
    let log = try SimulatedLog("/log", disk: disk, options: options)
    #expect(log.tail.nextIndex == 7 && log.tail.commitMark == 3)
    #expect(try !log.isTailInDoubt)
    // Entries that the other servers never got can still be replaced.
    try log.truncateSuffix(fromIndex: 4)
  }

  @Test func `a member is in doubt after a repair has cut off acknowledged entries`() throws {
    let (disk, options) = try member()
    let store = disk.path(ending: ".store")
    let place = try #require(disk.bytes(store).lastRange(of: Array("value 1".utf8)))
    disk.flip(store, place, mask: 1)
    try repair(disk)
    let log = try SimulatedLog("/log", disk: disk, options: options)
    #expect(log.tail.nextIndex == 2 && log.tail.commitMark == 1)
    #expect(try log.isTailInDoubt)
  }

  @Test
  func `a damaged or missing identity, meta or index file is rebuilt without losing a record`()
    throws
  {
    let (disk, records, options) = try prepared()
    var random = SeededRandom(seed: 33)
    for lost in disk.paths(ending: "")
    where [".index", "/meta", "/identity"].contains(where: lost.hasSuffix) {
      let copy = disk.afterPowerCut(.all, &random)
      if lost.hasSuffix("/identity") {
        copy.flip(lost, 60, mask: 4)
      } else {
        try copy.remove(lost)
      }
      let inspection = try inspect(copy)
      #expect(inspection.findings.map(\.file) == [lost])
      let repair = Repair(
        disk: copy, folder: DataFolder(path: "/log"), inspection: inspection, saved: "/log/saved")
      _ = try repair.run(options)
      #expect(try SimulatedLog("/log", disk: copy, options: options).allRecords() == records)
    }
  }
}
