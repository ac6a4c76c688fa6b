import ClusterProtocol
import LogState
import CommitLog
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// A log "quiet" and the default log keep their records; those of "busy" are deleted.
@Suite struct PackingTests {
  static let rounds: UInt8 = 12

  /// A group in which dead records fill most of about twelve segments. Nothing is packed yet.
  func filled(
    _ count: Int = 1, away: Bool = false, level: UInt32 = FeatureLevel.current, quietBytes: Int = 1
  )
    throws -> (
      Group, leader: Int, away: Int
    )
  {
    let group = try Group(count, level: level)
    let leader = try #require(group.leader)
    let absent = leader % count + 1
    group.run(milliseconds: 300)
    #expect(group.finishUpgrade(leader) == .done)
    for name in ["quiet", "busy"] {
      change(group, name, .create(LogSettings(), ifNotExists: false))
    }
    for round in 0..<Self.rounds {
      if away, round == 2 { group.cutOff = [absent] }
      group.propose(leader, Array(repeating: round, count: quietBytes), to: "quiet")
      for clock in group.clocks + group.steadyClocks { clock.now += 1_000 }
      group.propose(leader, [round])
      for _ in 0..<3 { group.propose(leader, Array(repeating: round, count: 1_000), to: "busy") }
    }
    change(group, "busy", .truncate(before: 3 * UInt64(Self.rounds) - 1))
    // The leader keeps entries for a follower that has responded lately.
    group.run(milliseconds: away ? 700 : 100)
    return (group, leader, absent)
  }

  func change(_ group: Group, _ name: String, _ action: LogRequest.Action) {
    _ = group.request(.changeLog(LogRequest(name, action)), of: group.leader ?? 1)
  }

  func pack(_ group: Group, _ numbers: Int...) throws {
    for number in numbers { try group.applyRetention(number) }
    group.run(milliseconds: 500)
  }

  private func records(_ node: Group.Node, _ name: String?) throws -> [UInt8] {
    guard let name else {
      return try LogReader(node.engine, reach: .disk).read(
        from: node.engine.offsets.lowerBound, maxRecords: .max, maxBytes: .max
      )
      .map { $0.value[0] }
    }
    let log = try #require(node.applied.logs[name])
    var (cursor, values) = (LogCursor(nextOffset: log.offsets.lowerBound), [UInt8]())
    while cursor.nextOffset < log.offsets.upperBound {
      _ = try LogReader(node.engine, reach: .disk).read(
        &cursor, of: log.parts, limit: .max, maxRecords: .max, maxBytes: .max
      ) { values += $0.decoded.map { $0.value[0] } }
    }
    return values
  }

  private func expectWhole(_ node: Group.Node, _ place: SourceLocation = #_sourceLocation) throws {
    let all = Array(0..<Self.rounds)
    #expect(
      try [records(node, "quiet"), records(node, nil), records(node, "busy")] == [
        all, all, [Self.rounds - 1],
      ], sourceLocation: place)
  }

  /// What a consumer of these logs reads from `position` on, as log and offset; nil if it is told that it has lost records.
  func consume(
    _ node: Group.Node, _ names: Set<String>, from position: inout OrderPosition?, most: Int = .max
  ) throws -> [String]? {
    let reader = OrderReader(node.engine, reach: .disk)
    let logs = OrderReader<SimulatedDisk>.Logs(
      node.applied.logs, index: node.applied.position.index, default: node.engine.offsets)
    func name(_ log: LogLabel) -> String { log.id == 0 ? "" : log.name }
    let isWanted: (LogLabel) -> Bool = { names.contains(name($0)) }
    var (place, found) = (try position ?? reader.earliest(logs, isWanted), [String]())
    defer { position = place }
    var before: OrderPosition?
    while place != before, place.index <= logs.index, found.count < most {
      before = place
      guard try !reader.skipRemoved(&place, logs, isWanted) else { return nil }
      let only = names.contains("") ? nil : TopicList(names: names, prefixes: [])
      try reader.read(&place, through: .max, logs, isWanted, only: only) { next in
        guard found.count < most else { return nil }
        found.append("\(name(next.log))\(next.run.firstOffset)")
        return next.run.count
      }
    }
    return found
  }

  @Test func `a search for the last records does not pass those that a newer pack lacks`() throws {
    let (group, _, _) = try filled()
    change(group, "s", .create(LogSettings(), ifNotExists: false))
    group.write(1, StreamWrite(), [1, 2, 3])
    let (old, reader) = (group[1].applied, OrderReader(group[1].engine, reach: .disk))
    let logs = OrderReader<SimulatedDisk>.Logs(
      old.logs, index: old.position.index, default: group[1].engine.offsets)
    let (id, first) = (try #require(old.logs["s"]).id, OrderPosition(index: logs.index))
    var position = first
    try reader.seek(&position, toLast: 2, of: [id], logs)
    #expect(position.index == first.index && position.record == 1)
    change(group, "s", .truncate(before: 3))
    for _ in 0..<12 { group.propose(1, Array(repeating: 0, count: 1_000), to: "busy") }
    change(group, "busy", .truncate(before: 3 * UInt64(Self.rounds) + 11))
    try pack(group, 1)
    position = first
    #expect(throws: CommitLogError.incomplete(entries: first.index...first.index)) {
      try reader.seek(&position, toLast: 2, of: [id], logs)
    }
  }

  @Test func `packing frees the space of dead records and keeps the live ones`() throws {
    let (group, _, _) = try filled()
    let before = group[1].engine.sizeBytes
    let times = try LogReader(group[1].engine, reach: .disk).read(
      from: 0, maxRecords: .max, maxBytes: .max
    )
    .map(\.timestamp)
    try pack(group, 1)
    #expect(group[1].engine.sizeBytes < before / 3 && group[1].engine.segmentCount == 2)
    #expect(group[1].engine.packs.count <= 3, "small packs are merged")
    try expectWhole(group[1])
    #expect(
      try times.map { try group[1].engine.offset(at: $0, below: .max, reach: .disk)?.offset }
        == times.indices.map(UInt64.init))
    group.cutPower(1)
    try group.start(1)
    try expectWhole(group[1])
  }

  @Test func `packs go when their records die`() throws {
    let (group, _, _) = try filled()
    try pack(group, 1)
    change(group, "quiet", .delete)
    change(group, "busy", .truncate(before: 3 * UInt64(Self.rounds)))
    group.configure(1, LogSettings(retentionBytes: 0, retentionMs: 1_000))
    for clock in group.clocks + group.steadyClocks { clock.now += 3_600_000_000_000 }
    for _ in 0..<3 { try pack(group, 1) }
    #expect(
      group[1].engine.offsets.isEmpty && !group.disks[0].paths.contains { $0.contains(".pack") })
  }

  @Test(arguments: [true, false])
  func `a pack is rewritten when most of it has died, unless packing is off`(_ isOn: Bool) throws {
    let (group, _, _) = try filled()
    change(group, "later", .create(LogSettings(), ifNotExists: false))
    for (name, count) in [("later", 40), ("busy", 200)] {
      for _ in 0..<count {
        group.propose(1, Array(repeating: Self.rounds - 1, count: 1_000), to: name)
      }
    }
    change(group, "busy", .truncate(before: 3 * UInt64(Self.rounds) + 199))
    for _ in 0..<4 { try pack(group, 1) }
    #expect(
      group[1].engine.segmentCount <= 30
        && group[1].engine.packs.reduce(0) { $0 + $1.bytes } > 40_000)
    group.mayPack = isOn
    group.cutPower(1, .all)
    try group.start(1)
    group.run(milliseconds: 1_000)
    let before = group[1].engine.packs.map(\.bytes)
    change(group, "later", .delete)
    for _ in 0..<4 { try pack(group, 1) }
    #expect(
      isOn ? group[1].engine.sizeBytes < 6 * 4_096 : group[1].engine.packs.map(\.bytes) == before)
    try expectWhole(group[1])
  }

  @Test(arguments: [CrashFate.none, .all, .torn])
  func `rule 48: a power cut at any call of packing loses nothing, and brings nothing back`(
    _ fate: CrashFate
  ) throws {
    for calls in 0... {
      let (group, _, _) = try filled()
      try group.applyRetention(1)
      let disk = group.disks[0]
      let last = disk.calls + calls
      disk.faults.powerOffAfter = last
      // Three runs have all kinds of steps: the first pack, a further one, and merging.
      for _ in 0..<3 { _ = group[1].disk.maintenance.pack(group[1].packingRun(at: group.now)) }
      guard disk.calls >= last else { return #expect(calls > 30) }
      group.cutPower(1, fate, calls: last - disk.calls)
      try group.start(1)
      try expectWhole(group[1])
      group.run(milliseconds: 1_000) { group.leader != nil }
      try pack(group, 1)
      try expectWhole(group[1])
      #expect(group[1].engine.segmentCount == 2 && !group[1].isIncomplete)
    }
  }

  @Test(arguments: [CrashFate.coin])
  func `rule 48: a power cut at any call of fetching loses nothing`(_ fate: CrashFate) throws {
    for calls in 0... {
      let (group, leader, away) = try filled(3, away: true)
      try pack(group, leader, 6 - leader - away)
      try #require(group[leader].engine.firstIndex > group[away].core.log.lastIndex + 1)
      let disk = group.disks[away - 1]
      let last = disk.calls + calls
      disk.faults.powerOffAfter = last
      group.cutOff = []
      let hasAll = { group[away].applied.position == group[leader].applied.position }
      group.run(milliseconds: 5_000) { disk.calls >= last || hasAll() }
      guard disk.calls >= last else { return #expect(calls > 30 && hasAll()) }
      group.cutPower(away, fate, calls: last - disk.calls)
      try group.start(away)
      #expect(
        group[away].engine.packs.allSatisfy { $0.isSound },
        "it has its old log, or all packed records")
      group.run(milliseconds: 10_000, until: hasAll)
      try pack(group, away)
      try expectWhole(group[away])
    }
  }

  /// Seed 3530564: it retried for ever, because no write came that would have reported the failure.
  @Test func `a server whose log fails while a snapshot waits for packs says so`() throws {
    for calls in 1...40 {
      let (group, leader, away) = try filled(3, away: true)
      try pack(group, leader, 6 - leader - away)
      group.cutOff = []
      group.run(milliseconds: 5_000) { group[away].catchUp.isSnapshot }
      group.disks[away - 1].faults.failingCall = group.disks[away - 1].calls + calls
      group.run(milliseconds: 3_000) {
        !group[away].catchUp.isSnapshot || group[away].diskFailure != nil
      }
      guard group[away].catchUp.isSnapshot else { continue }
      #expect(group[away].diskFailure != nil, "call \(calls)")
      let before = group.fetches
      group.run(milliseconds: 2_000)
      return #expect(group.fetches == before, "it asks for no records that it cannot store")
    }
    Issue.record("no failed call has stopped the log")
  }

  @Test func `rule 48: a server that fetches keeps its log, and no other one is removed meanwhile`()
    throws
  {
    let (group, leader, away) = try filled(3, away: true)
    let other = 6 - leader - away
    try pack(group, leader, other)
    (group.cutOff, group.holdsFetches) = ([], true)
    group.run(milliseconds: 8_000)
    #expect(group[away].isIncomplete && group.snapshotsRead == 1)
    #expect(try records(group[away], "quiet") == [0, 1])
    let removal = MembershipChange.remove(
      name: "n\(other)", responding: Set(group[leader].core.membership.voters), evenLeader: false)
    #expect(
      group.change(leader, removal)
        == .refused(
          .membership(
            .majorityAtRisk(
              up: 1, voters: 2, down: [.init(name: "n\(away)", why: "still fetches old records")])))
    )
    // The loss of the other server stops writes until the fetching has ended.
    group.cutPower(other)
    let call = group.propose(leader, [Self.rounds - 1], to: "quiet")
    group.run(milliseconds: 500)
    #expect(call.outcomes.isEmpty)
    group.holdsFetches = false
    group.run(milliseconds: 5_000)
    #expect(try records(group[away], "quiet") == Array(0..<Self.rounds) + [Self.rounds - 1])
    #expect(group.change(leader, removal) == .done)
  }

  /// Segments that stayed at their limit would let each new one outdate the next snapshot, too.
  @Test func `a leader keeps no segments for a follower whose snapshot is too old`() throws {
    let (group, leader, away) = try filled(3, away: true)
    let other: Int = 6 - leader - away
    func appendAndDelete(_ count: Int) throws {
      for _ in 0..<count { group.propose(leader, Array(repeating: 0, count: 1_000), to: "busy") }
      let end: UInt64 = group.offsets("busy", on: leader).upperBound
      change(group, "busy", .truncate(before: end))
      for _ in 0..<2 { try pack(group, leader, other) }
    }
    try pack(group, leader, other)
    group.holdsFetches = true
    group.cutOff = []
    group.run(milliseconds: 2_000)
    let first: UInt64 = group[leader].engine.firstIndex
    try appendAndDelete(20)
    #expect(group[leader].engine.firstIndex == first, "the snapshot is still of use")
    try appendAndDelete(80)
    try #require(group[away].catchUp.isSnapshot && group[leader].engine.firstIndex > first)
    #expect(group[leader].engine.segmentCount <= 3)
    group.holdsFetches = false
    group.run(milliseconds: 5_000)
    #expect(group[away].applied.position == group[leader].applied.position)
  }

  @Test
  func
    `rule 48: a run that began before a snapshot was installed leaves the fetched records alone`()
    throws
  {
    let (group, leader, away) = try filled(3, away: true)
    change(group, "later", .create(LogSettings(), ifNotExists: false))
    for (name, count) in [("later", 20), ("busy", 80)] {
      for _ in 0..<count { group.propose(leader, Array(repeating: 7, count: 1_000), to: name) }
    }
    change(group, "busy", .truncate(before: 3 * UInt64(Self.rounds) + 80))
    for _ in 0..<3 { try pack(group, leader, 6 - leader - away) }
    let early = group[away].packingRun(at: group.now)
    group.cutOff = []
    group.run(milliseconds: 5_000)
    try #require(
      group[away].applied.logs["later"]?.parts.roots.last?.index ?? .max
        < group[away].engine.firstIndex)
    for _ in 0..<10 { _ = group[away].disk.maintenance.pack(early) }
    #expect(try records(group[away], "later").count == 20)
  }

  @Test func `after a recovery, packs that were fetched do not replace the new entries`() throws {
    let (group, leader, away) = try filled(3, away: true)
    try pack(group, leader, 6 - leader - away)
    group.cutOff = []
    group.run(milliseconds: 5_000) { group[away].isIncomplete }
    group.hold(away, true)
    group.run(milliseconds: 1_000)
    try #require(group[away].engine.lastPacked >= group[away].engine.tail.nextIndex)
    let (identity, options) = (group[away].engine.identity, group[away].settings.log)
    group.cutPower(away, .all)
    group.cutOff = [away]
    let cluster = InitialCluster(
      clusterID: "\(identity.clusterID)", logID: "\(identity.logInstanceID)",
      members: [Member(NodeID(low: UInt64(away)), name: "n", address: "h:1", isLearner: false)])
    try BootstrapFile(in: "/data", disk: group.disks[away - 1]).write(
      .init(.member, identity.storageID, cluster))
    let recovery = try ClusterRecovery("/data", disk: group.disks[away - 1], options: options)
    _ = try recovery.run()
    try recovery.close()
    try group.start(away)
    #expect(group[away].engine.lastPacked < group[away].engine.firstIndex)
    group.run(milliseconds: 1_000)
    for value: UInt8 in 100..<110 {
      group.propose(away, [value], to: "quiet")
      for _ in 0..<3 { group.propose(away, Array(repeating: 0, count: 1_000), to: "busy") }
    }
    _ = group.request(.changeLog(LogRequest("busy", .delete)), of: away)
    try pack(group, away)
    #expect(try records(group[away], "quiet") == [0, 1] + Array(100..<110))
    #expect(group[away].engine.segmentCount == 2)
  }

  @Test(arguments: [6, FeatureLevel.current])
  func `two servers repair each other's packs, which are damaged in different records`(
    _ level: UInt32
  ) throws {
    // In a sorted pack, damage takes a whole block. Each record of this size ends one.
    let (group, leader, away) = try filled(3, level: level, quietBytes: level == 6 ? 1 : 300)
    try pack(group, 1, 2, 3)
    group.cutPower(away)
    for (number, third) in [(leader, 1), (6 - leader - away, 2)] {
      let disk = group.disks[number - 1]
      let value = [UInt8](repeating: UInt8(third), count: 300)
      func place(in bytes: [UInt8]) -> Int? {
        level == 6 ? bytes.count * third / 3 : bytes.firstRange(of: value)?.lowerBound
      }
      let paths = disk.paths.filter {
        $0.hasSuffix(".pack") && place(in: disk.bytes(of: $0)) != nil
      }
      let path = try #require(paths.first)
      var bytes = disk.bytes(of: path)
      if let index = place(in: bytes) { bytes[index] ^= 1 }
      disk.setBytes(bytes, of: path)
      #expect(throws: CommitLogError.self) { try group[number].engine.checkPack(path) }
      group[number].packSoon()
    }
    group.run(milliseconds: 3_000)
    for number in [leader, 6 - leader - away] { try expectWhole(group[number]) }
  }

  @Test func `a server that sends invalid records is not the only one that is asked`() throws {
    let (group, leader, away) = try filled(3, away: true)
    try pack(group, leader, 6 - leader - away)
    (group.damagesPieces, group.cutOff) = (6 - leader - away, [])
    group.run(milliseconds: 5_000)
    try #require(!group[away].isIncomplete)
    try expectWhole(group[away])
  }

  @Test func `a leader does not hand over to a server that lacks a pack`() throws {
    for robbed in 0...1 {
      let (group, leader, _) = try filled(3)
      try pack(group, 1, 2, 3)
      let others = (1...3).filter { $0 != leader }
      group.cutPower(others[robbed], .all)
      let disk = group.disks[others[robbed] - 1]
      try disk.remove(try #require(disk.paths.first { $0.hasSuffix(".pack") }))
      group.holdsFetches = true
      try group.start(others[robbed])
      try pack(group, others[robbed])
      let term = group[leader].core.hard.term
      group.carryOut(leader, group[leader].transferLeadership(to: nil, at: group.now))
      group.run(milliseconds: 1_000)
      #expect(group.leader == others[1 - robbed] && group[leader].core.hard.term == term + 1)
    }
  }

  @Test func `a missing pack does not stop retention and packing`() throws {
    let (group, _, _) = try filled()
    try pack(group, 1)
    group.cutPower(1, .all)
    try group.disks[0].remove(try #require(group.disks[0].paths.first { $0.hasSuffix(".pack") }))
    try group.start(1)
    group.run(milliseconds: 1_000)
    var settings = LogSettings()
    settings.retentionRecords = 1
    change(group, "busy", .update(settings))
    for _ in 0..<30 { group.propose(1, Array(repeating: 0, count: 1_000), to: "busy") }
    try pack(group, 1)
    #expect(
      group[1].isIncomplete && group[1].applied.logs["busy"]?.offsets.count == 1
        && group[1].engine.segmentCount == 2)
  }

  @Test func `damage anywhere in a pack is found, and no wrong record is served`() throws {
    let (group, _, _) = try filled()
    try pack(group, 1)
    let disk = group.disks[0]
    let path = try #require(disk.paths.first { $0.hasSuffix(".pack") })
    let good = disk.bytes(of: path)
    for place in good.indices {
      var bytes = good
      bytes[place] ^= 4
      disk.setBytes(bytes, of: path)
      #expect(throws: CommitLogError.self) { try group[1].engine.checkPack(path) }
      guard place % 7 == 0 else { continue }
      for name in ["quiet", nil] {
        #expect((try? records(group[1], name)) ?? Array(0..<Self.rounds) == Array(0..<Self.rounds))
      }
    }
  }
}
