import ClusterProtocol
import CommitLog
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// Packs that lack records which compaction has removed.
extension PackingTests {
  /// One server with the compacted log "a", whose first part has the keys x, y and z.
  private func compacting() throws -> Group {
    let group: Group = try Group.withLogs(1).0
    var settings = LogSettings()
    settings.compact = 1
    settings.compactAfterMs = 2_000
    group.changeLog("a", .create(settings, ifNotExists: false))
    try appendSegment(group, keys: ["x", "y", "z"])
    return group
  }

  /// Appends a part to "a" for each list of keys, and closes the segment.
  private func appendSegment(_ group: Group, keys parts: [String]...) throws {
    for keys in parts {
      let batch = AppendBatch { _, _ in }
      batch.add(keys.map { Record(value: [1], key: Array($0.utf8)) }, log: "a", for: NotingCall())
      group.carryOut(1, group[1].append(batch, at: group.now))
      group.run(milliseconds: 10)
    }
    try group[1].engine.roll()
  }

  /// Waits until compaction has removed these records of "a", then replaces each pack and closed segment with a new pack.
  private func packAfterRemoval(of offsets: [UInt64], _ group: Group) throws {
    var isRemoved: Bool {
      offsets.allSatisfy { group[1].applied.logs["a"]?.removed.contains($0) == true }
    }
    for _ in 0..<10 where !isRemoved {
      try group.applyRetention(1)
      group.run(milliseconds: 1_005)
    }
    try #require(isRemoved)
    let (engine, executor) = (group[1].engine, group[1].disk.maintenance)
    let run: PackingRun = group[1].packingRun(at: group.now)
    try engine.saveCommitMark(group[1].committedIndex)
    for pack in engine.packs { try executor.write(pack.indexes, bytes: nil, run) }
    for end in engine.segmentEnds {
      var result = PackingResult()
      try executor.write(engine.lastPacked + 1...end, bytes: nil, run)
      try #require(try executor.removePackedSegment(run, &result))
    }
  }

  @Test func `a consumer has lost nothing if packing removes the part in which it has begun`()
    throws
  {
    let group: Group = try compacting()
    group.changeLog("a", .truncate(before: 1))
    try group.applyRetention(1)
    let reader = OrderReader(group[1].engine, reach: .disk)
    let logs = OrderReader<SimulatedDisk>.Logs(
      group[1].applied.logs, index: group[1].applied.position.index,
      default: group[1].engine.offsets)
    let id: UInt64 = try #require(logs.named["a"]).id
    var begun: OrderPosition = try reader.earliest(logs) { $0.name == "a" }
    try reader.read(&begun, through: .max, logs, { $0.name == "a" }, take: { _ in 1 })
    try #require(begun.record == 2, "it is between y and z")
    try appendSegment(group, keys: ["y", "z"])
    try packAfterRemoval(of: [1, 2], group)
    try #require(try reader.reader.recordCount(in: begun.index, before: 1, of: id) == nil)
    var position: OrderPosition? = begun
    #expect(try consume(group[1], ["a"], from: &position) == ["a3"])
  }

  @Test func `a recovery finds a hole at the end of the last part before a missing pack`() throws {
    let group: Group = try compacting()
    // The fourth part links to the first, so the state no longer says where that one is.
    try appendSegment(group, keys: ["z"], ["u"], ["v"])
    let beforeRemoval: ReplicatedState = group[1].applied
    try packAfterRemoval(of: [2], group)
    group.cutPower(1, .all)
    let packs: [String] = group.disks[0].paths.filter { $0.hasSuffix(".pack") }.sorted()
    try #require(packs.count == 2)
    try group.disks[0].remove(packs[1])
    try group.start(1)
    var search = HoleSearch(group[1].engine, beforeRemoval)
    let found: [MissedDeletion] = try search.run(after: 0, readsBucket: false)
    #expect(found.map { $0.removed.runs().map(\.offsets) } == [[2..<3]])
  }
}
