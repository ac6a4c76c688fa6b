@testable import SimulatedDisk
import CommitLog
import Testing

@testable import struct CommitLog.LogMeta
@testable import struct CommitLog.MetaFile

@Suite struct MetaFileTests {
  /// Marks are written without a sync. A power cut can damage the bytes that are not synced, and
  /// only those.
  @Test(arguments: 1...60)
  func `however often marks are written between syncs, one of the two slots stays valid`(
    _ seed: Int
  ) throws {
    var random = SeededRandom(seed: UInt64(seed))
    let disk = SimulatedDisk()
    let id = UniqueID(high: 1, low: 2)
    var meta = LogMeta()
    meta.commitMark = 7
    var file = try MetaFile(creating: try disk.create("/meta"), logInstanceID: id, meta)
    try disk.syncFolder("")
    for _ in 0...random.below(5) {
      meta.commitMark += 1
      try file.write(meta)
    }
    // The bytes that a power cut can damage are those that differ from the disk's.
    let durable = disk.afterPowerCut(.none, &random).bytes("/meta")
    let written = disk.afterPowerCut(.all, &random).bytes("/meta")
    let slots = Set(
      zip(durable, written).enumerated().filter { $1.0 != $1.1 }.map { $0.offset / 4096 })
    #expect(slots.count == 1, "seed \(seed)")
    var spoilt = written
    for slot in slots { spoilt[slot * 4096 + 50] ^= 1 }
    disk.replace("/meta", spoilt)
    let found = try MetaFile(reading: try disk.open("/meta"), logInstanceID: id) { _ in }
    #expect(found.current.commitMark == 7, "seed \(seed)")
  }
  /// Writes with and without sync, failed syncs, restarts and power cuts in random order.
  @Test(arguments: 1...200 as ClosedRange<UInt64>)
  func `after any crashes and restarts, the file can be read and has what was synced`(
    _ seed: UInt64
  ) throws {
    var random = SeededRandom(seed: seed)
    var disk = SimulatedDisk()
    let id = UniqueID(high: 1, low: 2)
    var meta = LogMeta()
    var file = try MetaFile(creating: try disk.create("/meta"), logInstanceID: id, meta)
    try disk.syncFolder("")
    var synced: UInt64 = 0
    for _ in 0..<25 {
      meta.commitMark += 1
      switch random.below(6) {
      case 0, 1: try file.write(meta)
      case 2:
        try file.writeSynced(meta)
        synced = meta.commitMark
      case 3:
        disk.faults.failingCall = disk.calls + 2
        _ = try? file.writeSynced(meta)
        disk.faults.failingCall = nil
        file = try reopened(disk, id)
      case 4: file = try reopened(disk, id)
      default:
        disk.faults.powerOffAfter = disk.calls + random.below(3)
        if (try? file.writeSynced(meta)) != nil { synced = meta.commitMark }
        let fate = CrashFate.allCases[random.below(CrashFate.allCases.count)]
        disk = disk.afterPowerCut(fate, &random)
        file = try reopened(disk, id)
        #expect(file.current.commitMark >= synced, "seed \(seed)")
      }
      meta = file.current
    }
  }

  private func reopened(
    _ disk: SimulatedDisk, _ id: UniqueID
  ) throws -> MetaFile<SimulatedDisk.File> {
    try MetaFile(reading: try disk.open("/meta"), forWriting: true, logInstanceID: id) { _ in }
  }
}
