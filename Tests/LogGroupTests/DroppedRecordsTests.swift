import CommitLog
import Raft
import SimulatedDisk
import TestSupport
import Testing

@testable import LogGroup

/// Rule 48 for records that a server has dropped on a full disk, while the others keep them for a cursor.
@Suite struct DroppedRecordsTests {
  /// The log with these records: a named one, or the default log.
  static let logs: [String?] = ["held", nil]

  /// Three servers on which a cursor keeps 20 records, most of them beyond the log's limit.
  private func holding(
    _ log: String?, servers: Int = 3, awayAfter: Int? = nil, maxRecords: Int64 = 0,
    limits: LogSettings = LogSettings(retentionBytes: 8_000, retentionMs: 0)
  ) throws -> (
    Group, leader: Int
  ) {
    let group = try Group(servers)
    for (disk, clock) in zip(group.disks, group.clocks) { disk.clock = { clock.now } }
    let leader = try #require(group.leader)
    group.run(milliseconds: 300)
    #expect(group.finishUpgrade(leader) == .done)
    var settings = limits
    settings.retainForCursors = 1
    settings.retentionRecords = maxRecords
    change(group, "held", .create(settings, ifNotExists: false))
    change(group, "busy", .create(LogSettings(), ifNotExists: false))
    _ = group.request(.changeRetention(settings), of: leader)
    var cursor = CursorChange(name: "slow", nextOffset: 0)
    cursor.log = log
    _ = group.request(.changeCursor(cursor), of: leader)
    for count in 0..<20 {
      if count == awayAfter { group.cutOff = [leader % 3 + 1] }
      group.propose(leader, Array(repeating: 1, count: 1_000), to: log)
    }
    group.run(milliseconds: 100)
    for number in 1...servers { try group.applyRetention(number) }
    return (group, leader)
  }

  private func change(_ group: Group, _ name: String, _ action: LogRequest.Action) {
    _ = group.request(.changeLog(LogRequest(name, action)), of: group.leader ?? 1)
  }

  /// Fills the disks of these servers until they have dropped records.
  private func drop(_ group: Group, on numbers: [Int], leaving space: FreeSpace.Level = .enough)
    throws
  {
    for number in numbers { group.disks[number - 1].faults.capacity = group.disks[number - 1].used }
    group.propose(try #require(group.leader), Array(repeating: 2, count: 5_000), to: "busy")
    for number in numbers {
      group[number].freeSpace = .full
      try group.applyRetention(number)
      try #require(group[number].engine.firstIndex > 1)
      group.disks[number - 1].faults.capacity = nil
      group[number].freeSpace = space
    }
    group.run(milliseconds: 1_000)
    for number in numbers { group[number].packSoon() }
    group.run(milliseconds: 1_000)
  }

  /// Writes and deletes so much that packing is due.
  private func churn(_ group: Group, on numbers: [Int]) throws {
    let leader = try #require(group.leader)
    for _ in 0..<100 { group.propose(leader, Array(repeating: 2, count: 1_000), to: "busy") }
    change(group, "busy", .truncate(before: 100))
    for _ in 0..<3 {
      for number in numbers { try group.applyRetention(number) }
      group.run(milliseconds: 500)
    }
  }

  /// How many of the 20 records are on a server's disk.
  private func stored(_ node: Group.Node, _ log: String?) throws -> Int {
    let (id, last) = (log.flatMap { node.applied.logs[$0]?.id } ?? 0, node.applied.position.index)
    var (next, count) = (node.engine.firstKeptIndex, 0)
    while next <= last {
      let read = try PieceReader(node.engine).read(next...last) { part in
        if part.log == id { count += 1 }
        return false
      }
      next = read.indexes.upperBound + 1
    }
    return count
  }

  @Test(arguments: logs, [false, true])
  func `a server counts as down until it has fetched what it has dropped`(
    _ log: String?, restarts: Bool
  ) throws {
    let (group, leader) = try holding(log)
    let full = leader % 3 + 1
    group.holdsFetches = true
    try drop(group, on: [full])
    if restarts {
      group.cutPower(full)
      group.propose(leader, [1], to: "busy")
      try group.start(full)
      group.hold(full, true)
      group.run(milliseconds: 200)
    }
    let removal = MembershipChange.remove(
      name: "n\(6 - leader - full)", responding: Set(group[leader].core.membership.voters),
      evenLeader: false)
    try #require(
      group.change(leader, removal)
        == .refused(.membership(.majorityAtRisk(up: 1, voters: 2, down: ["n\(full)"]))))
    group.holdsFetches = false
    group.hold(full, false)
    group.run(milliseconds: 1_000)
    try group.applyRetention(full)
    group.run(milliseconds: 2_000)
    #expect(try stored(group[full], log) == 20)
    #expect(group.change(leader, removal) == .done)
    group.cutPower(full)
    try group.start(full)
    #expect(group[full].engine.offsets.lowerBound == 0, "it serves the default log from its start")
  }

  @Test(arguments: logs)
  func `a leader that has dropped records hands over, and deletes none when it leads again`(
    _ log: String?
  ) throws {
    let (group, full) = try holding(log)
    group.holdsFetches = true
    try drop(group, on: [full])
    let leader = try #require(group.leader)
    #expect(leader != full)
    group.holdsFetches = false
    group.run(milliseconds: 2_000)
    group.carryOut(leader, group[leader].transferLeadership(to: group[full].id, at: group.now))
    group.run(milliseconds: 1_000)
    try #require(group.leader == full)
    try churn(group, on: [1, 2, 3])
    #expect(try (1...3).map { try stored(group[$0], log) } == [20, 20, 20])
    #expect((1...3).allSatisfy { group[$0].engine.segmentCount < 10 }, "all have packed")
  }

  @Test(arguments: logs)
  func `dropped records come back from the only server that has them, however long it is away`(
    _ log: String?
  ) throws {
    let (group, leader) = try holding(log, maxRecords: 10)
    let (full, away) = (leader % 3 + 1, (leader + 1) % 3 + 1)
    group.cutOff = [away]
    try drop(group, on: [leader, full])
    try churn(group, on: [leader, full])
    group.cutOff = []
    for _ in 0..<3 {
      group.run(milliseconds: 2_000)
      for number in 1...3 { try group.applyRetention(number) }
    }
    #expect(try (1...3).map { try stored(group[$0], log) } == [20, 20, 20])
    #expect((1...3).allSatisfy { !group[$0].isIncomplete })
  }

  @Test(arguments: logs)
  func `if all servers have dropped records, they name the truncation that gives them up`(
    _ log: String?
  ) throws {
    let (group, _) = try holding(log)
    try drop(group, on: [1, 2, 3])
    group.run(milliseconds: 2_000)
    #expect((1...3).allSatisfy { group[$0].isIncomplete })
    let leader = try #require(group.leader)
    let lost = try #require(group[leader].lostRecords)
    #expect(try lost.log == log ?? "default" && Int(lost.end) == 20 - stored(group[leader], log))
    if let log {
      change(group, log, .truncate(before: lost.end))
    } else {
      let start = group[leader].disk.logStart(at: lost.end, applied: group[leader].committedIndex)
      _ = group.request(.moveStart(start), of: leader)
    }
    try group.applyRetention(leader)
    group.run(milliseconds: 2_000)
    #expect((1...3).allSatisfy { !group[$0].isIncomplete })
  }

  @Test(arguments: logs)
  func `the snapshot of a leader that has dropped records does not delete their last copy`(
    _ log: String?
  ) throws {
    let (group, leader) = try holding(log, awayAfter: 2)
    let away = leader % 3 + 1
    try drop(group, on: [leader, 6 - leader - away])
    group.cutOff = []
    group.run(milliseconds: 3_000)
    #expect(try group[away].awaitsPacks && stored(group[away], log) == 2)
  }

  @Test func `a server does not fetch dropped records while it lacks space`() throws {
    let (group, leader) = try holding("held")
    let full = leader % 3 + 1
    try drop(group, on: [full], leaving: .full)
    #expect(group.fetches == 0 && group[full].isIncomplete && group[full].fetchAwaitsSpace)
  }

  @Test func `a truncation needs to give up only what all servers have dropped`() throws {
    let (group, _) = try holding("held")
    try drop(group, on: [1, 2, 3])
    group.run(milliseconds: 2_000)
    let leader = try #require(group.leader)
    let end = try #require(group[leader].lostRecords).end
    _ = group.request(
      .changeLog(LogRequest("held", .update(LogSettings(retentionBytes: 2_000, retentionMs: 0)))),
      of: leader)
    try drop(group, on: [leader])
    try #require(group.leader == leader && group[leader].lostRecords?.end ?? 0 > end)
    change(group, "held", .truncate(before: end))
    group.run(milliseconds: 3_000)
    #expect(
      try (1...3).allSatisfy {
        try !group[$0].isIncomplete && stored(group[$0], "held") == 20 - end
      })
  }

  @Test(arguments: logs)
  func `a cluster gives up no records by itself, even if it lacks space`(_ log: String?) throws {
    let (group, _) = try holding(log)
    try drop(group, on: [1, 2, 3], leaving: .low)
    try churn(group, on: [1, 2, 3])
    #expect((1...3).allSatisfy { group[$0].isIncomplete })
  }

  @Test(arguments: logs)
  func `a single server packs without the records that it has dropped`(_ log: String?) throws {
    let (group, _) = try holding(log, servers: 1)
    try drop(group, on: [1])
    try churn(group, on: [1])
    #expect(group[1].engine.segmentCount < 10 && !group[1].isIncomplete)
  }

  /// All servers have dropped the 20 records for their age, and have a new one.
  /// - Parameter dropsNewerEntries: they have also dropped new records of another log.
  private func droppedByAge(_ log: String?, dropsNewerEntries: Bool = false) throws -> Group {
    let (group, leader) = try holding(
      log, limits: LogSettings(retentionBytes: 22_000, retentionMs: 20_000))
    change(group, "busy", .update(LogSettings(retentionBytes: 1_000, retentionMs: 0)))
    group.run(milliseconds: 100)
    for number in 1...3 {
      try group[number].engine.roll()
      try group.applyRetention(number)
    }
    group.run(milliseconds: 21_000)
    for _ in 0..<(dropsNewerEntries ? 30 : 0) {
      group.propose(leader, Array(repeating: 2, count: 1_000), to: "busy")
    }
    group.propose(leader, [1], to: log)
    group.run(milliseconds: 100)
    try drop(group, on: [1, 2, 3])
    try #require(try (1...3).allSatisfy { try stored(group[$0], log) == 1 })
    return group
  }

  private func restart(_ group: Group) throws {
    for number in 1...3 {
      group.cutPower(number)
      try group.start(number)
    }
    group.run(milliseconds: 3_000)
  }

  private func releaseCursor(_ group: Group, _ log: String?) throws {
    var cursor = CursorChange(name: "slow", nextOffset: 20)
    cursor.log = log
    _ = group.request(.changeCursor(cursor), of: try #require(group.leader))
  }

  /// Both at once are a known defect (docs/operations.md).
  @Test(arguments: [
    ("held", false, false), ("held", true, false), ("held", false, true), (nil, false, false),
    (nil, false, true), (nil, true, false),
  ])
  func `dropped records expire by their own age, not by that of the remaining ones`(
    _ log: String?, dropsNewerEntries: Bool, restarts: Bool
  ) throws {
    let group = try droppedByAge(log, dropsNewerEntries: dropsNewerEntries)
    if restarts { try restart(group) }
    try churn(group, on: [1, 2, 3])
    #expect((1...3).allSatisfy { group[$0].isIncomplete }, "the cursor still holds them")
    try releaseCursor(group, log)
    try churn(group, on: [1, 2, 3])
    #expect(try (1...3).allSatisfy { try !group[$0].isIncomplete && stored(group[$0], log) == 1 })
  }

  @Test(arguments: logs)
  func `dropped records do not expire if their log keeps records longer now`(_ log: String?) throws
  {
    let group = try droppedByAge(log)
    let longer = LogSettings(retentionBytes: 0, retentionMs: 60_000)
    change(group, "held", .update(longer))
    _ = group.request(.changeRetention(longer), of: try #require(group.leader))
    try releaseCursor(group, log)
    try churn(group, on: [1, 2, 3])
    #expect((1...3).allSatisfy { group[$0].isIncomplete })
  }

  @Test(arguments: logs, [false, true])
  func `dropped records do not expire because a slow clock has stamped them`(
    _ log: String?, restarts: Bool
  ) throws {
    let (group, _) = try holding(log)
    group.run(milliseconds: 1_000)
    try drop(group, on: [1, 2, 3])
    if restarts { try restart(group) }
    let leader = group[try #require(group.leader)]
    let byAge = LogSettings(retentionBytes: -1, retentionMs: 60_000)
    change(group, "held", .update(byAge))
    _ = group.request(.changeRetention(byAge), of: try #require(group.leader))
    try releaseCursor(group, log)
    var run = leader.retentionRun(at: group.now)
    run.now = try #require(run.now) + 100_000_000_000
    run.beforeFirst = try leader.disk.stateBeforeFirstEntry()
    run.ages.note(applied: run.applied, at: run.began)
    func deletes() throws -> Bool {
      try log == nil
        ? leader.disk.expiryOfDropped(run) == .age
        : leader.disk.trims(run).contains { $0.change.start?.offset ?? 0 > 0 }
    }
    #expect(try !deletes())
    run.began = run.began + 100_000_000_000
    #expect(try deletes(), "that time has really passed")
  }

  @Test(arguments: logs)
  func `a cursor keeps no records on disks that stay full, so a cluster makes space`(_ log: String?)
    throws
  {
    let (group, leader) = try holding(log)
    try drop(group, on: [1, 2, 3], leaving: .low)
    try churn(group, on: [1, 2, 3])
    for number in 1...3 { group[number].freeSpace = .full }
    for _ in 0..<3 {
      for number in [leader, 1, 2, 3] { try group.applyRetention(number) }
      group.run(milliseconds: 500)
    }
    #expect((1...3).allSatisfy { group[$0].engine.segmentCount < 10 && !group[$0].isIncomplete })
  }
}
