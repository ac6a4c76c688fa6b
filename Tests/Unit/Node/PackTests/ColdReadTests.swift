import CommitLog
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Replication

/// The page cache has nothing.
@Suite struct ColdReadTests {
  @Test(arguments: [nil, "kept"], [1, 3, 100])
  func `a reader that must not wait gets each record once from prepared reads`(
    name: String?, maxRecords: Int
  ) throws {
    let group = try Group.withLogs(1).0
    for _ in 0..<12 {
      let batch = AppendBatch { _, _ in }
      batch.add(Array(repeating: Record(value: [1, 2, 3]), count: 5), log: name, for: NotingCall())
      group.carryOut(1, group[1].append(batch, at: group.now))
      group.append(to: ["gone"], bytes: 500)
    }
    let tree = name.flatMap { group[1].applied.logs[$0]?.parts } ?? .default
    let (engine, disk) = (group[1].engine, group.disks[0])
    disk.missesEvery = 1
    var (cursor, offsets) = (LogCursor(nextOffset: 7), [UInt64]())
    func read(_ prepared: PreparedRead?) throws -> ReadOutcome {
      let before = disk.readCounter.statistics
      defer { #expect(disk.readCounter.statistics == before) }
      return try LogReader(engine, reach: .disk).read(
        &cursor, of: tree, limit: 58, maxRecords: maxRecords, maxBytes: .max, reach: .memory,
        prepared: prepared
      ) { offsets += $0.decoded.map(\.offset) }
    }
    while cursor.nextOffset < 58 {
      try #require(try read(nil) == .wouldBlock)
      let held = LogReader(engine, reach: .disk).prepare(
        cursor, of: tree, limit: 60, maxBytes: .max, taking: nil)
      try #require(try read(held.prepared) == .run)
    }
    #expect(offsets == Array(7..<58))
  }

  @Test func `a leader commits while it reads for a follower, which then catches up`() throws {
    let group = try Group()
    let leader = try #require(group.leader)
    let lagging = leader % 3 + 1
    group.cutOff = [lagging]
    for number: UInt8 in 0..<20 { group.propose(leader, Array(repeating: number, count: 300)) }
    group.disks[leader - 1].missesEvery = 1
    (group.cutOff, group.holdsEntryReads) = ([], true)
    group.run(milliseconds: 3_000)
    #expect(group.entryReads.count == 1)
    group.propose(leader, [20])
    #expect(group.leader == leader)
    #expect([group[leader].committedEnd, group[lagging].committedEnd] == [21, 0])
    group.holdsEntryReads = false
    group.finishEntryReads()
    group.run(milliseconds: 200)
    #expect(group[lagging].committedEnd == 21)
  }

  @Test func `entries that were read in an earlier term are not sent`() throws {
    let group = try Group()
    let leader = try #require(group.leader)
    let lagging = leader % 3 + 1
    group.cutOff = [lagging]
    group.propose(leader, [1])
    group.disks[leader - 1].missesEvery = 1
    (group.cutOff, group.holdsEntryReads) = ([], true)
    group.run(milliseconds: 3_000)
    let asked = try #require(group.entryReads.first).read
    group.entryReads = []
    let old = EntryRead(
      indexes: asked.indexes, maxBytes: asked.maxBytes, term: asked.term - 1,
      follower: asked.follower)
    let node = group[leader]
    group.carryOut(leader, node.finish(old, old.perform(node.engine), at: group.now))
    group.run(milliseconds: 200)
    #expect(group[lagging].committedEnd == 0)
    #expect(group.entryReads.count == 1)
  }
}
