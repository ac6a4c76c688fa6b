import ClusterProtocol
import CommitLog
import DiskPlanner
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// Deleting the log "gone" has to free a full disk, even if most of the files stay live.
@Suite struct CleaningTests {
  /// Live segments whose packs would be larger, then mixed ones, then dead ones. The disk is full, and "gone" not deleted yet.
  private func filled(level: UInt32 = FeatureLevel.current) throws -> Group {
    let (group, _) = try Group.withLogs(1, level: level)
    let small = (0..<6).map { "small\($0)" }
    for name in small { group.changeLog(name, .create(LogSettings(), ifNotExists: false)) }
    for _ in 0..<5 { group.append(to: [nil] + small, bytes: 100) }
    for _ in 0..<3 { group.append(to: ["kept", "gone"], bytes: 900) }
    group.append(to: ["gone"], bytes: 20_000)
    group.append(to: [nil])
    group.limit(1, room: -1)
    return group
  }

  private func expectWhole(_ group: Group) throws {
    #expect(
      try [nil, "small0", "small5", "kept"].map { try group.readable($0, on: 1) } == [6, 5, 5, 3])
  }

  private func step(_ group: Group) -> PackingResult {
    group[1].disk.maintenance.pack(group[1].packingRun(at: group.now))
  }

  @Test(arguments: [6, FeatureLevel.current])
  func `no step of cleaning grows the folder, and the steps end`(_ level: UInt32) throws {
    let group = try filled(level: level)
    try group.applyRetention(1)
    #expect(group.changeLog("gone", .delete) == .done)
    var sizes = [group[1].engine.sizeBytes]
    while sizes.count < 100, step(group).goesOn { sizes.append(group[1].engine.sizeBytes) }
    #expect(
      sizes == sizes.sorted(by: >) && sizes.count < 100
        && group[1].engine.sizeBytes + 20_000 < sizes[0])
    #expect(group[1].engine.packs.contains { level == 6 ? $0.isSegment : $0.isSorted })
    try expectWhole(group)
  }

  @Test func `a full disk is not read again until something is deleted`() throws {
    let group = try filled()
    try group.maintain()
    group.limit(1, room: -1)
    while step(group).goesOn {}
    let before = group.disks[0].readCounter.statistics
    #expect(!step(group).goesOn && group.disks[0].readCounter.statistics == before)
  }

  /// From level 7, later steps would make a sorted pack of it.
  private func cleanUntilSegmentIsPack(_ group: Group, _ level: UInt32) throws {
    if level > 6 { try group.applyRetention(1) }
    group.changeLog("gone", .delete)
    if level == 6 { try group.maintain() }
    while !group[1].engine.packs.contains(where: \.isSegment), step(group).goesOn {}
  }

  @Test(arguments: [6, FeatureLevel.current])
  func `a segment that has become a pack is searched, verified and backed up like one`(
    _ level: UInt32
  ) throws {
    let group = try filled(level: level)
    let times = try LogReader(group[1].engine, reach: .disk).read(
      from: 0, maxRecords: .max, maxBytes: .max
    )
    .map(\.timestamp)
    try cleanUntilSegmentIsPack(group, level)
    let engine = group[1].engine
    #expect(
      try times.map { try engine.offset(at: $0, below: .max, reach: .disk)?.offset } == [
        0, 1, 2, 3, 4, 5,
      ])
    _ = try engine.backup(committedEnd: group[1].committedEnd) { _ in }
    let places = try #require(group.disks[0].paths.first { $0.hasSuffix(".places") })
    var random = SeededRandom(seed: 1)
    group.disks[0].rot(places, within: 0..<1_000, &random)
    try expectWhole(group)
    let path = String(places.dropLast(7))
    try engine.checkPack(path)
    group.disks[0].rot(path, within: 200..<1_000, &random)
    #expect(throws: CommitLogError.self) { try engine.checkPack(path) }
    #expect(engine.packs.contains { !$0.isSound })
  }

  @Test(arguments: [6, FeatureLevel.current])
  func `the lost index of a segment that has become a pack is rebuilt`(_ level: UInt32) throws {
    let group = try filled(level: level)
    try cleanUntilSegmentIsPack(group, level)
    let places = try #require(group.disks[0].paths.first { $0.hasSuffix(".places") })
    let before = group.disks[0].bytes(of: places)
    try group.disks[0].remove(places)
    group.cutPower(1, .all)
    try group.start(1)
    try expectWhole(group)
    #expect(group.disks[0].bytes(of: places) == before)
  }

  @Test func `a pack with links is read behind a sorted one`() throws {
    let group = try filled(level: 6)
    group.changeLog("gone", .delete)
    try group.maintain()
    let engine = group[1].engine
    let last = try #require(engine.packs.last?.indexes)
    try engine.raiseFeatureLevel(to: FeatureLevel.sortedPacks)
    try group[1].disk.maintenance.write(last, bytes: nil, group[1].packingRun(at: group.now))
    try #require(engine.packs.contains(where: \.isSegment) && engine.packs.last?.isSorted == true)
    try expectWhole(group)
  }

  @Test func `a deletion frees its space although another program takes every free byte`() throws {
    let group = try filled()
    group.besiege(1)
    let before = group[1].engine.sizeBytes
    #expect(group.changeLog("gone", .delete) == .done)
    try group.maintain()
    #expect(group[1].engine.sizeBytes + 20_000 < before && group[1].engine.reserve.timesUsed > 0)
    try expectWhole(group)
  }

  @Test(arguments: [CrashFate.all, .coin])
  func
    `rule 39: a power cut at any call of cleaning with the reserve loses nothing, and brings nothing back`(
      _ fate: CrashFate
    ) throws
  {
    let group = try filled()
    group.besiege(1)
    group.changeLog("gone", .delete)
    try group[1].engine.saveCommitMark(group[1].committedIndex)
    var random = SeededRandom(seed: 1)
    let original = group.disks[0].afterPowerCut(.all, &random)
    for calls in 0... {
      group.cutPower(1)
      let disk = original.afterPowerCut(.all, &random)
      group.disks[0] = disk
      try group.start(1)
      group[1].prepareSpace()
      let last = disk.calls + calls
      disk.faults.powerOffAfter = last
      while disk.calls <= last, step(group).goesOn {}
      guard disk.calls >= last else {
        return #expect(calls > 100 && group[1].engine.reserve.timesUsed > 2)
      }
      group.cutPower(1, fate, calls: last - disk.calls)
      for path in group.disks[0].paths where path.hasSuffix(".zeros") {
        let isZero = group.disks[0].bytes(of: path).allSatisfy { $0 == 0 }
        #expect(isZero, "\(path) after \(calls) calls")
      }
      try group.start(1)
      try expectWhole(group)
      group[1].prepareSpace()
      while step(group).goesOn {}
      try expectWhole(group)
      try #require(
        group[1].applied.logs["gone"] == nil && group[1].engine.sizeBytes < 20_000,
        "after \(calls) calls: \(step(group)), \(group[1].engine.reserve.held)")
    }
  }

  @Test func `a pack that a crash has left beyond the floor goes to the reserve`() throws {
    let group = try filled()
    let engine = group[1].engine
    group.limit(1, room: 1 << 20)
    try group[1].disk.maintenance.write(
      1...engine.segmentEnds[0], bytes: nil, group[1].packingRun(at: group.now))
    group.besiege(1)
    let wanted = ReserveSizes(others: Array(repeating: 1 << 20, count: 8))
    try engine.reserve.refill(to: wanted, checkpointBytes: 0)
    let before: UInt64 = engine.reserve.held.all
    try engine.cutPacksAtFloor()
    try engine.reserve.refill(to: wanted, checkpointBytes: 0)
    #expect(engine.packs.isEmpty && engine.reserve.held.all > before)
  }

  @Test func `a file that a reader has open is not reused`() throws {
    let group = try filled()
    let stores = try group.disks[0].paths.filter {
      $0.hasSuffix(".store") && $0 != group.disks[0].newestStore
    }.map { try group.disks[0].open($0) }
    let before = try stores.map { try $0.readBytes(Int($0.size()), at: 0) }
    group.besiege(1)
    group.changeLog("gone", .delete)
    try group.maintain()
    try #require(group[1].engine.firstIndex > 1)
    #expect(try stores.map { try $0.readBytes(Int($0.size()), at: 0) } == before)
  }

  @Test
  func
    `a copy on a full disk leaves the room for commands, also while a reader has the old file open`()
    throws
  {
    #expect(LogFile.packHeaderBytes == PackSummary.headerBytes)
    let (group, _) = try Group.withLogs(1)
    group.append(to: ["kept", "gone"], bytes: 25_000)
    group.changeLog("gone", .delete)
    try group[1].engine.roll()
    group.limit(1, room: -1)
    let stores = try group.disks[0].paths.filter { $0.hasSuffix(".store") }.map {
      try group.disks[0].open($0)
    }
    while step(group).goesOn {}
    group[1].measured(group[1].disk.meter.measure())
    try #require(group[1].engine.packs.contains { $0.bytes > 25_000 })
    withExtendedLifetime(stores) { #expect(group[1].room.commands > 0) }
  }

  @Test func `a full leader does not keep segments for a follower that stores nothing`() throws {
    let (group, leader) = try Group.withLogs(3)
    group.hold(leader % 3 + 1, true)
    group.append(to: [nil], bytes: 1)
    for _ in 0..<25 { group.append(to: ["gone"]) }
    group.changeLog("gone", .delete)
    for room in [1 << 20, 1_000] {
      group.limit(leader, room: room)
      try group.applyRetention(leader)
      group.run(milliseconds: 200)
      #expect((group[leader].engine.firstIndex > 1) == (room == 1_000))
    }
  }
}
