import ClusterProtocol
import CommitLog
import KafkaRecords
import LogState
import Protobuf
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// The log "kept" has 60 records in parts of five, between those of "gone" and the default log. All are in sorted packs.
@Suite struct SortedPackTests {
  private let group: Group
  private var log: NamedLog { get throws { try #require(group[1].applied.logs["kept"]) } }
  /// What `remove` leaves: whole parts go, and others are cut.
  private let rest: [UInt64] = [7, 9, 20, 21, 22, 23, 24, 41]

  init() throws {
    group = try Group.withLogs(1).0
    group.disks[0].clock = { [clock = group.clocks[0]] in clock.now }
    group.packAfter = 1_000_000_000
    group.codec = ZstdBlockCodec()
    group.cutPower(1, .all)
    try group.start(1)
    group.run(milliseconds: 1_000)
    var random = SeededRandom(seed: 1)
    for _ in 0..<12 {
      let batch = AppendBatch { _, _ in }
      batch.add(
        (0..<5).map { _ in
          Record(value: (0..<60).map { _ in UInt8.random(in: 0...255, using: &random) })
        }, log: "kept", for: NotingCall())
      group.carryOut(1, group[1].append(batch, at: group.now))
      group.append(to: [nil, "gone"], bytes: 200)
      for clock in group.clocks + group.steadyClocks { clock.now += 1_000 }
    }
    try settle()
  }

  private func settle() throws {
    for _ in 0..<2 {
      for clock in group.clocks + group.steadyClocks { clock.now += 60_000_000_000 }
      try group.maintain(rounds: 1)
    }
    try #require(try group[1].engine.firstIndex > log.parts.lastEntry ?? .max)
  }

  private func remove() throws {
    var change = LogChange(of: try log.id)
    change.removed =
      DeletionVector((0..<60).filter { !rest.contains($0) }.map { .init($0..<$0 + 1, bytes: 1) })
      .encoded
    group.carryOut(1, group[1].within(group.now) { group[1].propose(.logs, LogChanges([change])) })
    group.run(milliseconds: 20)
  }

  /// Reads as an event loop does.
  private func records(_ tree: PartTree) throws -> [Record] {
    var (cursor, records, reader) = (
      LogCursor(nextOffset: 0), [Record](), LogReader(group[1].engine, reach: .disk)
    )
    for _ in 0..<200 where cursor.nextOffset < 60 {
      let outcome = try reader.read(
        &cursor, of: tree, limit: .max, maxRecords: 3, maxBytes: .max, reach: .memory
      ) { records += $0.decoded }
      guard outcome == .wouldBlock else { continue }
      _ = reader.prepare(cursor, of: tree, limit: .max, maxBytes: 1, taking: nil)
      reader = LogReader(group[1].engine, reach: .disk)
    }
    return records
  }

  private var packedBytes: UInt64 { group[1].engine.packs.reduce(0) { $0 + $1.bytes } }

  @Test func `removed records leave the packs, and readers with either state skip them`() throws {
    let (old, before) = (try log.parts, packedBytes)
    let expected = try records(old).filter { rest.contains($0.offset) }
    #expect(expected.count == rest.count && before < 7_000)
    try remove()
    #expect(try records(log.parts) == expected)
    try group.maintain(rounds: 2)
    #expect(packedBytes + 2_500 < before)
    #expect(try [records(log.parts), records(old)] == [expected, expected])
    let found = try expected.map {
      try LogReader(group[1].engine, reach: .disk).offset(
        at: $0.timestamp - 500, of: log.parts, in: 0..<60)?
        .offset
    }
    #expect(found == [7, 7, 20, 20, 20, 20, 20, 41])
  }

  @Test func `many interleaved logs are read in the order of their commits`() throws {
    let names = (0..<40).map { "many\($0)" }
    for name in names { group.changeLog(name, .create(LogSettings(), ifNotExists: false)) }
    let first = group[1].committedIndex + 1
    for _ in 0..<3 { group.append(to: names.reversed(), bytes: 1) }
    func scan(isPartial: Bool) throws -> [[UInt64]] {
      var (scan, runs) = (
        EntryScan(from: first, through: first + 2, asOf: .max, isPartial: isPartial), [[UInt64]]()
      )
      for _ in 0..<9 where scan.next <= first + 2 {
        try LogReader(group[1].engine, reach: .disk).scan(&scan, where: { $0 % 4 != 0 }) {
          runs.append([$0.entry, $0.log, $0.offsets.lowerBound, UInt64($0.recordsBefore)])
          return true
        }
      }
      return runs
    }
    let expected = try scan(isPartial: false)
    try settle()
    #expect(
      try scan(isPartial: true) == expected && expected.count == 90
        && group[1].engine.firstIndex > first + 2)
  }

  @Test func `one of many interleaved logs is read from all sections after one preparation`() throws
  {
    let names = (0..<40).map { "many\($0)" }
    for name in names { group.changeLog(name, .create(LogSettings(), ifNotExists: false)) }
    for size in 20..<28 { group.append(to: names, bytes: size) }
    let trees = try names.map { try #require(group[1].applied.logs[$0]).parts }
    let expected = try trees.map(records)
    try settle()
    try #require(group[1].engine.firstIndex > trees[0].lastEntry ?? .max)
    for (tree, expected) in zip(trees, expected) {
      var (cursor, found, reader) = (
        LogCursor(nextOffset: 0), [Record](), LogReader(group[1].engine, reach: .disk)
      )
      _ = LogReader(group[1].engine, reach: .disk).prepare(
        cursor, of: tree, limit: 8, maxBytes: .max, taking: nil)
      for _ in 0..<8 {
        _ = try reader.read(
          &cursor, of: tree, limit: 8, maxRecords: 8, maxBytes: .max, reach: .memory
        ) { found += $0.decoded }
      }
      #expect(found == expected && found.count == 8)
    }
  }

  @Test(arguments: [false, true])
  func `a pack that is missing, or has damaged headers, expires with later records`(
    _ isMissing: Bool
  ) throws {
    let path = try #require(group.disks[0].paths.filter { $0.hasSuffix(".pack") }.min())
    group.cutPower(1, .all)
    var bytes = group.disks[0].bytes(of: path)
    bytes[130] ^= 1
    if isMissing {
      try group.disks[0].remove(path)
    } else {
      group.disks[0].setBytes(bytes, of: path)
    }
    try group.start(1)
    try? group[1].engine.checkPack(path)
    group.run(milliseconds: 1_000)
    try group.maintain(rounds: 1)
    try #require(group[1].isIncomplete)
    group.changeLog("gone", .delete)
    group.changeLog("kept", .truncate(before: 59))
    group.configure(1, LogSettings(retentionMs: 1_000))
    try group.maintain()
    #expect(group.offsets(nil, on: 1) == 12..<12 && !group[1].isIncomplete)
  }

  @Test func `a search by time needs only the packs around its answer`() throws {
    let engine = group[1].engine
    let times = try LogReader(engine, reach: .disk).read(from: 0, maxRecords: .max, maxBytes: .max)
      .map(\.timestamp)
    let last = try #require(engine.packs.last { $0.defaultEnd > 0 })
    try #require(last.defaultStart > 1)
    let writer = try PackWriter(engine, from: last.indexes.lowerBound, name: "ahead")
    try writer.add(through: last.indexes.upperBound) { (next) throws(CommitLogError) in
      var pieces = try PieceReader(engine, reach: .disk).read(next) { _ in true }
      pieces.asOfIndex = 1_000
      return pieces
    }
    try writer.finish()
    try group[1].disk.maintenance.install(finished: writer)
    #expect(try engine.offset(at: times[1], below: .max, reach: .disk)?.offset == 1)
    #expect(throws: CommitLogError.incomplete(entries: last.indexes)) {
      try engine.offset(at: times[Int(last.defaultStart)], below: .max, reach: .disk)
    }
  }

  @Test func `a truncation ends after the last record that it deletes`() throws {
    try remove()
    group.changeLog("kept", .truncate(before: 15))
    try group.maintain(rounds: 2)
    #expect(try log.offsets == 10..<60 && log.records == 6)
  }

  @Test(arguments: [CrashFate.coin, .torn])
  func `a power cut at any call of a rewrite loses nothing, and brings nothing back`(
    _ fate: CrashFate
  ) throws {
    try remove()
    try group[1].engine.saveCommitMark(group[1].committedIndex)
    let (expected, before) = (try records(log.parts), packedBytes)
    var random = SeededRandom(seed: 1)
    let original = group.disks[0].afterPowerCut(.all, &random)
    for calls in 0... {
      group.cutPower(1)
      let disk = original.afterPowerCut(.all, &random)
      group.disks[0] = disk
      try group.start(1)
      let last = disk.calls + calls
      disk.faults.powerOffAfter = last
      while disk.calls <= last,
        group[1].disk.maintenance.pack(group[1].packingRun(at: group.now)).goesOn
      {}
      guard disk.calls >= last else { return #expect(calls > 20 && packedBytes + 2_500 < before) }
      group.cutPower(1, fate, calls: last - disk.calls)
      try group.start(1)
      try #require(try records(log.parts) == expected, "after \(calls) calls")
      #expect(try [group.readable(nil, on: 1), group.readable("gone", on: 1)] == [12, 12])
    }
  }
}
