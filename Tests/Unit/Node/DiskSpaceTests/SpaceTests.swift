import ClusterProtocol
import CommitLog
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// Rule 39 in a cluster: what the leader admits, who leads, and when cursors lose their hold.
@Suite struct SpaceTests {
  @Test func `records stop first, commits wait for a while, and deletions go on`() throws {
    let (group, leader) = try Group.withLogs(3)
    func limitFollowers(room: Int) {
      for number in 1...3 where number != leader { group.limit(number, room: room) }
      group.run(milliseconds: 200)
    }
    let commands: [Command] = [
      .changeCursor(CursorChange(name: "c", nextOffset: 0)), .initProducer(subject: "", name: ""),
      .changeLog(LogRequest("kept", .create(LogSettings(), ifNotExists: true))),
    ]
    limitFollowers(room: -1)
    #expect(!group.append(to: ["gone"]))
    #expect(
      group.changeLog("new", .create(LogSettings(), ifNotExists: true)) == .refused(.diskFull))
    #expect(
      commands.allSatisfy { ![nil, .refused(.diskFull)].contains(group.request($0, of: leader)) })
    limitFollowers(room: -25_000)
    #expect(
      group.request(.changeCursor(CursorChange(name: "waits", nextOffset: 0)), of: leader) == nil)
    limitFollowers(room: -1)
    #expect(group[leader].applied.cursors["waits", of: 0] != nil)
    limitFollowers(room: -25_000)
    group.losePatience()
    #expect(commands.allSatisfy { group.request($0, of: leader) == .refused(.diskFull) })
    #expect(group.changeLog("gone", .delete) == .done)
  }

  @Test(arguments: [-1, 1 << 20])
  func `commands go on while a pack is written into the reserve, and records stop`(_ room: Int)
    throws
  {
    let (group, leader) = try Group.withLogs(1)
    group.limit(leader, room: room)
    let (engine, disk) = (group[leader].engine, group.disks[0])
    disk.volume?.foreign += room + 1
    let bytes = disk.space(of: engine.folder).free + 1
    _ = try engine.reserve.create(engine.folder + "/draft", bytes: bytes)
    try #require(engine.reserve.timesUsed == 1)
    for name in ["first", "second"] {
      let outcome = group.request(
        .changeCursor(CursorChange(name: name, nextOffset: 0)), of: leader)
      #expect(![nil, .refused(.diskFull)].contains(outcome))
      #expect(group[leader].room.records == 0)
    }
  }

  @Test func `a full leader hands over only if a majority has room`() throws {
    let (group, leader) = try Group.withLogs(3)
    group.limit(leader % 3 + 1, room: -1)
    group.run(milliseconds: 200)
    group.limit(leader, room: -1)
    group.run(milliseconds: 500)
    #expect(group.leader == leader && !group.append(to: ["kept"]))
    group.limit(leader % 3 + 1, room: 1 << 20)
    group.run(milliseconds: 500)
    #expect(group.leader != leader && group.append(to: ["kept"]))
  }

  @Test(arguments: ["gone", nil])
  func `a small follower keeps its reserve, and catches up after a deletion that it cannot store`(
    _ log: String?
  ) throws {
    let (group, leader) = try Group.withLogs(3)
    let small = leader % 3 + 1
    group.append(to: ["kept"])
    group.limit(small, room: 60_000)
    for _ in 0..<150 { #expect(group.append(to: [log])) }
    try #require(group[small].isHeldBack && group.offsets(log, on: small).count < 100)
    #expect(group[small].engine.reserve.timesUsed == 0)
    if let log {
      group.changeLog(log, .delete)
    } else {
      _ = group.request(
        .moveStart(
          group[leader].disk.maintenance.starts.logStart(
            at: 150, applied: group[leader].committedIndex)),
        of: leader)
    }
    try group.maintain(rounds: 8)
    #expect(
      try group[small].applied.position == group[leader].applied.position
        && group.readable("kept", on: small) == 1)
  }

  @Test(arguments: [false, true])
  func `a full follower serves what it cleans, unless that lacks records by a later deletion`(
    _ isDeletionLater: Bool
  ) throws {
    let (group, leader) = try Group.withLogs(3)
    let small = leader % 3 + 1
    for _ in 0..<10 { group.append(to: ["kept", nil, "gone"]) }
    if !isDeletionLater { group.changeLog("gone", .delete) }
    group.run(milliseconds: 200)
    group.limit(small, room: -30_000)
    group.besiege(small)
    group.run(milliseconds: 200)
    group.append(to: ["kept"])
    if isDeletionLater { group.changeLog("gone", .delete) }
    group.run(milliseconds: 1_000)
    try group.maintain()
    try #require(
      group[small].facts(at: group.now).liveness.isAhead && group[small].engine.lastPacked > 0)
    for log in ["kept", nil] {
      #expect((try? group.readable(log, on: small)) == (isDeletionLater ? nil : 10))
    }
  }

  @Test func `a first pack is not read while it covers segments that a later deletion has removed`()
    throws
  {
    let (group, leader) = try Group.withLogs(3)
    let small = leader % 3 + 1
    for log in ["gone", "kept"] {
      for _ in 0..<20 { group.append(to: [log]) }
      for number in 1...3 { try group[number].engine.roll() }
    }
    group.limit(small, room: -30_000)
    group.besiege(small)
    group.run(milliseconds: 200)
    group.append(to: ["kept"])
    group.changeLog("gone", .delete)
    try group.applyRetention(leader)
    group.run(milliseconds: 1_000)
    let (node, engine) = (group[small], group[small].engine)
    try group.maintain()
    try #require(node.facts(at: group.now).liveness.isAhead && engine.firstIndex > 1)
    if engine.lastPacked == 0 {
      try node.disk.maintenance.write(
        1...engine.firstIndex - 1, bytes: 0, node.packingRun(at: group.now))
    }
    #expect(throws: CommitLogError.self) { try engine.checkPacksReadable() }
  }

  @Test func `a full follower forgets unwritten entries once the others have committed them`()
    throws
  {
    let (group, leader) = try Group.withLogs(3)
    let small = leader % 3 + 1
    group.append(to: ["kept"])
    group.limit(small, room: 1 << 20)
    group.run(milliseconds: 200)
    group.hold(small, true)
    for _ in 0..<20 { #expect(group.append(to: ["gone"], bytes: 10_000)) }
    try #require(group[small].core.log.lastIndex > group[small].core.durable + 10)
    group.besiege(small)
    group[small].measured(group[small].disk.meter.measure())
    group.hold(small, false)
    group.run(milliseconds: 3_000)
    try #require(group.offsets("gone", on: small).count < 20)
    #expect(group[small].core.log.lastIndex == group[small].core.durable)
    #expect(group[small].diskFullError == nil && group[small].ledger.level == .full)
    group.limit(small, room: 1 << 20)
    try group.maintain()
    #expect(try group.readable("gone", on: small) == 20)
  }

  @Test func `the room of a voter that lags does not let records into the reserve of another`()
    throws
  {
    let (group, leader) = try Group.withLogs(3)
    let (slow, full) = (leader % 3 + 1, (leader + 1) % 3 + 1)
    group.hold(slow, true)
    #expect(group.append(to: ["gone"]))
    group.limit(full, room: -1)
    group.run(milliseconds: 200)
    group.append(to: ["gone"])
    group.run(milliseconds: 1_500)
    #expect(group[leader].latest.logs["gone"]?.offsets == 0..<1)
    group.hold(slow, false)
    group.run(milliseconds: 500)
    #expect(group.offsets("gone", on: leader) == 0..<2)
  }

  @Test func `a leader that cannot store a deletion makes way for servers that can`() throws {
    let (group, leader) = try Group.withLogs(3)
    for number in 1...3 where number != leader { group.limit(number, room: -25_000) }
    group.run(milliseconds: 200)
    try group[leader].engine.roll()
    group.disks[leader - 1].faults.capacity = 0
    group.changeLog("kept", .close)
    group.run(milliseconds: 5_000)
    #expect(group.leader != leader && group.changeLog("gone", .delete) == .done)
  }

  @Test(arguments: [false, true])
  func `what needs a voter that cannot catch up is refused, and it keeps its reserve`(
    _ isFarBehind: Bool
  ) throws {
    let (group, leader) = try Group.withLogs(3)
    let (small, other) = (leader % 3 + 1, (leader + 1) % 3 + 1)
    group.limit(small, room: -60_000)
    group.run(milliseconds: 200)
    for _ in 0..<(isFarBehind ? 100 : 1) { #expect(group.append(to: ["gone"])) }
    group.cutOff = [other]
    group.run(milliseconds: 1_000)
    guard isFarBehind else {
      #expect(group.changeLog("gone", .delete) == .done)
      return
    }
    let removal = MembershipChange.remove(name: "n\(other)", responding: nil, evenLeader: false)
    #expect(group.changeLog("gone", .delete) == .refused(.diskFull))
    #expect(group.request(.changeMembers(removal), of: leader) == .refused(.diskFull))
    #expect(group.offsets("gone", on: small).isEmpty)
    group.limit(small, room: 1 << 20)
    group.run(milliseconds: 1_000)
    #expect(group.changeLog("gone", .delete) == .done)
  }

  @Test
  func `a voter that cannot catch up can be removed, but no voter that it would have to replace`()
    throws
  {
    let (group, leader) = try Group.withLogs(3)
    let (small, other) = (leader % 3 + 1, (leader + 1) % 3 + 1)
    group.limit(small, room: -60_000)
    group.run(milliseconds: 200)
    for _ in 0..<100 { group.append(to: ["gone"]) }
    func remove(_ number: Int) -> CommandOutcome? {
      let change = MembershipChange.remove(name: "n\(number)", responding: nil, evenLeader: false)
      return group.request(.changeMembers(change), of: leader)
    }
    #expect([remove(other), remove(small)] == [.refused(.diskFull), .done])
  }

  @Test func `holds end in the order of idleness, and only if they keep enough`() throws {
    let (group, _) = try Group.withLogs(1)
    var limits = LogSettings(retainForCursors: 1)
    limits.retentionRecords = 1
    for name in ["kept", "gone"] {
      group.changeLog(name, .update(limits))
      for _ in 0..<20 { group.append(to: [name]) }
    }
    for (name, log, offset) in [("first", "gone", 0), ("second", "kept", 0), ("third", "gone", 9)] {
      var cursor = CursorChange(name: name, nextOffset: UInt64(offset))
      cursor.log = log
      _ = group.request(.changeCursor(cursor), of: 1)
      group.run(milliseconds: 10)
    }
    func starts(releasing bytes: UInt64) throws -> [UInt64] {
      var run = group[1].retentionRun(at: group.now)
      run.bytesToRelease = bytes
      let search = StartSearch(run, group[1].disk.maintenance.starts, reach: .disk)
      guard case .moveStarts(_, let trims, _) = try search.releaseHolds() else { return [] }
      return trims.compactMap { $0.change.start?.offset }.sorted()
    }
    #expect(try starts(releasing: 4_096) == [9])
    #expect(try starts(releasing: 15_000) == [9, 19])
    for name in ["kept", "gone"] { group.changeLog(name, .truncate(before: 18)) }
    try group.applyRetention(1)
    #expect(try starts(releasing: 4_096) == [])
  }

  /// A cursor holds all of "kept", which is small, and all of `log`, which fills the disks `full`.
  private func holding(_ log: String?, full: [Int], retainsWhenFull: Bool = false) throws -> Group {
    let (group, _) = try Group.withLogs(3)
    group.retainsWhenFull = retainsWhenFull
    for number in 1...3 {
      group.cutPower(number, .all)
      try group.start(number)
    }
    group.run(milliseconds: 3_000) { group.leader != nil }
    let leader = try #require(group.leader)
    var limits = LogSettings(retainForCursors: 1)
    limits.retentionRecords = 2
    _ = group.request(.changeRetention(limits), of: leader)
    for name in ["kept", log] {
      if let name { group.changeLog(name, .update(limits)) }
      var cursor = CursorChange(name: "dead", nextOffset: 0)
      cursor.log = name
      _ = group.request(.changeCursor(cursor), of: leader)
    }
    for _ in 0..<5 { group.append(to: ["kept"], bytes: 10) }
    for _ in 0..<60 { group.append(to: [log]) }
    for number in full { group.limit(number, room: 20_000) }
    return group
  }

  @Test(arguments: ["gone", nil])
  func `the hold that fills a majority ends before a write is refused, and no other`(_ log: String?)
    throws
  {
    let group = try holding(log, full: [1, 2, 3])
    group.runsRetention = true
    group.run(milliseconds: 4_000)
    #expect(group.offsets(log, on: 1) == 58..<60 && group.offsets("kept", on: 1) == 0..<5)
    for _ in 0..<40 { #expect(group.append(to: [log])) }
  }

  @Test(arguments: [false, true])
  func `holds stay if the setting says so, or if a silent server would make the majority`(
    _ isSilent: Bool
  ) throws {
    let group = try holding("gone", full: isSilent ? [2] : [1, 2, 3], retainsWhenFull: !isSilent)
    if isSilent { group.cutOff = [1] }
    try group.maintain(rounds: 15)
    #expect(group.offsets("gone", on: 2) == 0..<60)
  }

  @Test func `the leader names the members with other defaults for retention`() throws {
    let (group, leader) = try Group.withLogs(3)
    let other = leader % 3 + 1
    for differs in [true, false] {
      group.retainsWhenFull = differs
      group.cutPower(other, .all)
      try group.start(other)
      group.run(milliseconds: 300)
      #expect(group[leader].otherDefaults == (differs ? ["n\(other)"] : []))
    }
  }
}
