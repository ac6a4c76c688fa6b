import CommitLog
import Raft
import SimulatedDisk
import TestSupport
import Testing

@testable import LogGroup

/// Deleting the log "gone" has to free a full disk, even if most of the files stay live.
@Suite struct FullDiskPackingTests {
  private let group: Group
  private var size: UInt64 { group[1].engine.sizeBytes }

  init() throws {
    group = try Group(1)
    group.run(milliseconds: 300)
    #expect(group.finishUpgrade(1) == .done)
    for name in ["kept", "gone", "busy"] {
      change(name, .create(LogSettings(), ifNotExists: false))
    }
  }

  private func change(_ name: String, _ action: LogRequest.Action) {
    _ = group.request(.changeLog(LogRequest(name, action)), of: 1)
  }

  private func append(_ count: Int, to names: String..., bytes: Int = 300) {
    for _ in 0..<count {
      for name in names { group.propose(1, Array(repeating: 7, count: bytes), to: name) }
    }
  }

  /// Appends one entry, with a record for each log.
  private func appendTogether(to names: [String], bytes: Int) {
    let (batch, call) = (AppendBatch { _, _ in }, NotingCall())
    for name in names {
      batch.add([Record(value: Array(repeating: 7, count: bytes))], log: name, for: call)
    }
    group.carryOut(1, group[1].append(batch, at: group.now))
    group.run(milliseconds: 10)
  }

  private func pack(at level: FreeSpace.Level) throws {
    group[1].freeSpace = level
    for _ in 0..<4 {
      try group.applyRetention(1)
      group.run(milliseconds: 500)
    }
    group[1].freeSpace = .enough
  }

  private func measureJustAboveFull(by bytes: UInt64 = 1_000) {
    let space = DiskSpace(free: 3_000_000 + bytes, used: 97_000_000 - bytes)
    group[1].measured(space, by: FreeSpace(), after: group[1].appendedBytes)
  }

  /// Runs packing alone, without the pauses of the replica.
  private func packAtOnce() {
    while group[1].disk.pack(group[1].packingRun(at: group.now)).goesOn {}
  }

  /// Makes packs that are about a quarter dead.
  private func makeMixedPacks() throws {
    append(30, to: "kept", "kept", "kept", "gone")
    append(150, to: "busy", bytes: 1_000)
    change("busy", .truncate(before: 150))
    try pack(at: .low)
    change("gone", .delete)
  }

  @Test(arguments: [false, true])
  func `only a full disk is worth copying more than it frees`(_ isPacked: Bool) throws {
    if isPacked {
      try makeMixedPacks()
    } else {
      append(45, to: "kept", bytes: 1_000)
      append(25, to: "gone", bytes: 1_000)
      change("gone", .delete)
    }
    try pack(at: .low)
    let before = size
    try pack(at: .full)
    #expect(size + 8_000 < before)

    group[1].freeSpace = .full
    let next = group[1].disk.pack(group[1].packingRun(at: group.now))
    #expect(!next.goesOn && next.failure == nil, "the copying ends")
  }

  @Test func `a disk that is just above storage.full is packed like a full one`() throws {
    try makeMixedPacks()
    try pack(at: .low)
    let before = size
    measureJustAboveFull()
    try pack(at: .low)
    #expect(size + 8_000 < before)
  }

  @Test func `packing begins before the space for one more segment would fill the disk`() throws {
    try makeMixedPacks()
    try pack(at: .low)
    let before = size
    // `storage.full` is 8,192 bytes, and a segment reserves 4,096 at once.
    let marks = FreeSpace(packingSegmentsOf: 4_096)
    group[1].measured(
      DiskSpace(free: 12_000, used: 100_000), by: marks, after: group[1].appendedBytes)
    try pack(at: .low)
    #expect(size + 8_000 < before)
  }

  /// Makes segments that grow when they are packed, and dead ones after them.
  private func makeSmallParts(deadKilobytes: Int = 55) throws {
    let names = (0..<10).map { "small\($0)" }
    for name in names { change(name, .create(LogSettings(), ifNotExists: false)) }
    for _ in 0..<40 { appendTogether(to: names, bytes: 100) }
    append(deadKilobytes, to: "gone", bytes: 1_000)
    change("gone", .delete)
    try pack(at: .low)
  }

  @Test(arguments: [0, 8_000, 30_000] as [UInt64])
  func `larger packs leave half of the remaining space to writes`(_ left: UInt64) throws {
    try makeSmallParts()
    let before = size
    for _ in 0..<40 {
      measureJustAboveFull(by: left + before - size)
      _ = group[1].disk.pack(group[1].packingRun(at: group.now))
      try #require(size <= before + left / 2)
    }
  }

  @Test func `larger packs that fit make way for dead segments before writes stop`() throws {
    try makeSmallParts()
    for left in [0, 500_000] as [UInt64] {
      measureJustAboveFull(by: left)
      packAtOnce()
      #expect((group[1].engine.segmentCount <= 2) == (left > 0))
    }
  }

  @Test func `a refused append does not let larger packs fill the disk`() throws {
    try makeSmallParts()
    measureJustAboveFull(by: 100)
    // The first append goes to space that its segment has reserved.
    append(1, to: "kept")
    let appended = group[1].appendedBytes
    append(1, to: "kept")
    try #require(group[1].appendedBytes == appended, "the second is refused")
    measureJustAboveFull(by: 100)
    let before = size
    while group[1].disk.pack(group[1].packingRun(at: group.now)).goesOn {
      try #require(size <= before + 50)
    }
    #expect(size <= before + 50)
  }

  @Test func `larger packs wait if they would take more than they free`() throws {
    try makeSmallParts(deadKilobytes: 10)
    let before = size
    measureJustAboveFull(by: 500_000)
    packAtOnce()
    #expect(size <= before)
  }

  @Test func `a segment that has to wait is not read in every run`() throws {
    try makeSmallParts()
    measureJustAboveFull(by: 0)
    for _ in 0..<3 { packAtOnce() }
    let oldest = try #require(group.disks[0].paths.first { $0.hasSuffix(".store") })
    group.disks[0].makeUnreadable(oldest, 0..<1 << 20)
    #expect(group[1].disk.pack(group[1].packingRun(at: group.now)).failure == nil)
    for number in 0..<3 { change("small\(number)", .delete) }
    #expect(
      group[1].disk.pack(group[1].packingRun(at: group.now)).failure != nil,
      "it is read after a deletion")
  }

  @Test func `a segment that has to wait is read again, even if no deletion was noticed`() throws {
    try makeSmallParts()
    measureJustAboveFull(by: 0)
    packAtOnce()
    let oldest = try #require(group.disks[0].paths.first { $0.hasSuffix(".store") })
    group.disks[0].makeUnreadable(oldest, 0..<1 << 20)
    let results = (0..<20).map { _ in group[1].disk.pack(group[1].packingRun(at: group.now)) }
    #expect(results.allSatisfy { $0.failure == nil }, "more runs do not cause more reads")
    #expect(group[1].disk.pack(group[1].packingRun(at: group.now + 10_000_000_000)).failure != nil)
  }

  @Test func `a deletion counts twice against the remembered size of a pack`() throws {
    try makeSmallParts()
    measureJustAboveFull(by: 0)
    packAtOnce()
    // As if the pack had been 150 bytes too large, and 100 bytes had died since.
    let stale = group[1].engine.segmentBytes.oldest + 150
    group[1].disk.packing.oversized?.packBytes = stale
    group[1].disk.packing.oversized?.deadBytes -= 100
    packAtOnce()
    #expect(try #require(group[1].disk.packing.oversized).packBytes != stale)
  }

  /// - Parameter appends: live records that arrive first; 12 outweigh the deletion.
  @Test(arguments: [0, 12])
  func `after another deletion, a full server examines all packs without a pause`(_ appends: Int)
    throws
  {
    append(45, to: "kept", bytes: 1_000)
    append(10, to: "gone", bytes: 1_000)
    append(150, to: "busy", bytes: 1_000)
    change("busy", .delete)
    try pack(at: .full)
    measureJustAboveFull(by: 100_000)
    append(appends, to: "kept", bytes: 1_000)
    packAtOnce()
    // As after a whole round that has found nothing.
    group[1].disk.packing.examined = 0
    group[1].disk.packing.keptInARow = group[1].engine.packs.count
    let before = size
    change("gone", .delete)
    packAtOnce()
    #expect(size + 8_000 < before)
  }

  @Test func `a full leader does not keep segments for a follower that stores nothing`() throws {
    let group = try Group()
    group.run(milliseconds: 1_000)
    let leader = try #require(group.leader)
    #expect(group.finishUpgrade(leader) == .done)
    let create = LogRequest("gone", .create(LogSettings(), ifNotExists: false))
    _ = group.request(.changeLog(create), of: leader)
    group.hold(leader % 3 + 1, true)
    group.propose(leader, [1])
    for _ in 0..<25 { group.propose(leader, Array(repeating: 7, count: 1_000), to: "gone") }
    _ = group.request(.changeLog(LogRequest("gone", .delete)), of: leader)

    for level in [FreeSpace.Level.low, .full] {
      group[leader].freeSpace = level
      try group.applyRetention(leader)
      group.run(milliseconds: 100)
      #expect((group[leader].engine.sizeBytes < 10_000) == (level == .full))
    }
  }

  @Test func `dead segments go even if no pack can be rewritten for lack of space`() throws {
    try makeMixedPacks()
    append(20, to: "busy", bytes: 1_000)
    change("busy", .delete)
    try group.applyRetention(1)
    group[1].freeSpace = .full
    group.disks[0].faults.capacity = group.disks[0].used + 1_000
    let result = group[1].disk.pack(group[1].packingRun(at: group.now))
    #expect(result.removed != nil && result.failure != nil)
  }
}
