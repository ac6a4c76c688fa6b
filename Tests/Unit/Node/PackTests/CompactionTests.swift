import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// One server with the log "a". A step reads four records.
@Suite struct CompactionTests {
  private let group: Group
  private var log: NamedLog { get throws { try #require(group[1].applied.logs["a"]) } }

  init() throws {
    group = try Group.withLogs(1).0
    var settings = LogSettings(retainForCursors: 1)
    (settings.compact, settings.compactAfterMs, settings.tombstoneRetentionMs) = (1, 2_000, 20_000)
    group.changeLog("a", .create(settings, ifNotExists: false))
  }

  /// A record for each word: "-" has no key, "0" the empty one, and a capital letter is a tombstone.
  private func write(_ words: String, to name: String = "a") {
    let batch = AppendBatch { _, _ in }
    let records = words.split(separator: " ").map { word -> Record in
      var record = Record(
        value: [], key: word == "-" || word == "0" ? [] : Array(word.lowercased().utf8))
      (record.hasEmptyKey, record.hasNullValue) = (word == "0", word.lowercased() != word)
      return record
    }
    batch.add(records, log: name, for: NotingCall())
    group.carryOut(1, group[1].append(batch, at: group.now))
    group.run(milliseconds: 10)
  }

  @discardableResult
  private func kept(after seconds: Int, until isDone: () -> Bool = { false }) throws -> [UInt64] {
    for _ in 0..<seconds where !isDone() {
      try group.applyRetention(1)
      group.run(milliseconds: 1_005, until: isDone)
    }
    let log = try log
    return log.offsets.filter { !log.removed.contains($0) }
  }

  @Test func `keys are hashed as by OpenSSL's SipHash with one and three rounds`() {
    let hash = [UInt8](0..<15).withUnsafeBytes {
      KeyHash($0, secret: (0x0706_0504_0302_0100, 0x0F0E_0D0C_0B0A_0908))
    }
    #expect(hash.low.byteSwapped == 0xC17E_5505_B2BD_526C)
    #expect(hash.high.byteSwapped == 0x2921_CDEC_1E7E_0109)
  }

  @Test func `an index maps all keys within its budget, and returns its memory`() throws {
    for first in 0..<4 {
      write((0..<6_000).map { "k\(first * 6_000 + $0)" }.joined(separator: " "))
    }
    let log = try log
    var settings = CompactionSettings()
    settings.keyIndexBytes = 1_400_000
    let budget = KeyIndexBudget(settings)
    func update(_ index: KeyIndex) throws -> KeyIndex.Progress {
      try index.update(
        from: LogReader(group[1].engine, reach: .disk), of: log.parts, in: log.offsets,
        maxRecords: .max)
    }
    let second = budget.newIndex(forPass: false)
    do {
      let first = budget.newIndex(forPass: false)
      #expect(try [update(first), update(second)] == [.current, .full])
      withExtendedLifetime(first) {}
    }
    #expect(try update(second) == .current)
    #expect(second.superseded == 0)
  }

  @Test
  func
    `records and tombstones stay for their time although the clock jumps, and an idle log writes nothing`()
    throws
  {
    write("a - 0 b a 0 B -")
    for clock in group.clocks + group.steadyClocks { clock.now += 3_600_000_000_000 }
    #expect(try kept(after: 1).count == 8)
    #expect(try kept(after: 6) == [1, 4, 5, 6, 7])
    for clock in group.clocks + group.steadyClocks { clock.now += 3_600_000_000_000 }
    #expect(try kept(after: 12) == [1, 4, 5, 6, 7])
    #expect(try kept(after: 14) == [1, 4, 5, 7])
    let position = group[1].latest.position
    try kept(after: 10)
    #expect(group[1].latest.position == position)
    #expect(!group[1].applied.logs.awaitsCompaction)
  }

  @Test func `a tombstone stays while its key has a value in another partition`() throws {
    var settings = try log.settings
    (settings.partitions, settings.tombstoneRetentionMs) = (2, -1)
    group.changeLog("a", .delete)
    group.changeLog("a", .create(settings, ifNotExists: false))
    write("v w x y z a", to: "a@1")
    write("A B -")
    #expect(try kept(after: 30) == [0, 2])
    #expect(group[1].maintenance.compactionStatus.passes <= 10)
    write("A", to: "a@1")
    #expect(try kept(after: 90) == [2])
    #expect(!group[1].applied.logs.awaitsCompaction)
    // A nearly full disk shortens the steps.
    group.changeStep = {
      CompactionRun(
        round: $0.round, logs: $0.logs, rejected: $0.rejected, maxRecords: min($0.maxRecords, 1),
        began: $0.began)
    }
    write("C -")
    #expect(try kept(after: 12) == [2, 4])
  }

  @Test(arguments: [("", false), ("compact", false), ("", true)])
  func `tombstones outlast their default retention unless Kafka's policy or memory ends it`(
    policy: String, isLarge: Bool
  ) throws {
    var settings = LogSettings()
    (settings.compact, settings.compactAfterMs) = (1, -1)
    (settings.labels["kafka:cleanup.policy"], settings.partitions) = (policy, 1)
    if isLarge {
      group.keyIndexBytes = 64 << 10
      group.cutPower(1, .all)
      try group.start(1)
      group.run(milliseconds: 1_000)
    }
    group.changeLog("a", .delete)
    group.changeLog("a", .create(settings, ifNotExists: false))
    write("a A" + String(repeating: " -", count: isLarge ? 1_024 : 1))
    try kept(after: 9) { self.group[1].maintenance.compactionStatus.passes > 0 }
    #expect(try kept(after: 2).first == 1)
    group.now = group.now + 2 * 86_400_000_000_000
    for clock in group.clocks + group.steadyClocks { clock.now += 2 * 86_400_000_000_000 }
    #expect(try kept(after: 9).first == (policy.isEmpty && !isLarge ? 1 : 2))
  }

  @Test func `a tombstone stays as the last record, without further passes`() throws {
    write("a A")
    #expect(try kept(after: 35) == [1])
    #expect(!group[1].applied.logs.awaitsCompaction)
    write("-")
    #expect(try kept(after: 35) == [2])
  }

  @Test func `an append deletes an expired log as of its last remaining record`() throws {
    write("a")
    write("B")
    let index = try log.parts.lastEntry
    #expect(try kept(after: 35) == [0, 1])
    var settings = LogSettings()
    settings.expires = 1
    group.changeLog("a", .update(settings))
    write("c")
    let deleted = try #require(group[1].applied.deletions.logs(deletedAfter: 0).last)
    #expect(deleted.endOffset == 2)
    #expect(deleted.lastIndex == index)
  }

  @Test func `a raised lag also spares the tombstones of earlier passes`() throws {
    write("a A -")
    #expect(try kept(after: 8) == [1, 2])
    var settings = LogSettings()
    settings.compactAfterMs = 50_000
    group.changeLog("a", .update(settings))
    #expect(try kept(after: 38) == [1, 2])
    #expect(try kept(after: 40) == [2])
  }

  @Test func `tombstones expire under continuous passes`() throws {
    for round in 0..<50 {
      write("K\(round)" + String(repeating: " a", count: 40))
      let first = try kept(after: 1).first ?? 0
      #expect(round > 20 || first == 0)
      #expect(round < 40 || first > 0)
      #expect(try log.compaction.tombstones.count <= 6)
    }
  }

  @Test func `a cursor that appears during a pass keeps its records`() throws {
    write(String(repeating: "a ", count: 40))
    try kept(after: 9) { group[1].maintenance.compactionStatus.removedRecords > 0 }
    var change = CursorChange(name: "c", nextOffset: 20)
    change.log = "a"
    _ = group.request(.changeCursor(change), of: 1)
    #expect(try kept(after: 9).drop { $0 < 20 }.count == 20)
    #expect(try log.compaction.offset == 20)
  }

  @Test func `a checkpoint with an invalid deletion vector is rejected`() throws {
    write("a a")
    #expect(try kept(after: 7) == [1])
    var checkpoint = try Checkpoint(serialized: group[1].applied.serialized())
    #expect(try ReplicatedState(serialized: checkpoint.serialized()).logs == group[1].applied.logs)
    for removed: [UInt8] in [[0x80], [1, 2, 9]] {
      checkpoint.logs[2].removed = removed
      #expect(throws: ProtobufError.self) {
        try ReplicatedState(serialized: checkpoint.serialized())
      }
    }
  }
}
