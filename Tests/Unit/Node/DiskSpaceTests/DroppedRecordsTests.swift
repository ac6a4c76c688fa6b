import ClusterProtocol
import CommitLog
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// Rule 48 for records that version 1.0 has dropped on a full disk, while the others keep them for a cursor.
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

  /// Removes the oldest segments of these servers without an entry, as version 1.0 did, until `leaving` bytes are left.
  private func drop(_ group: Group, on numbers: [Int], leaving bytes: UInt64 = 12_000) throws {
    for number in numbers {
      let node = group[number]
      while let (step, last) = try node.disk.checkpointer.removeSegment(
        applied: node.committedIndex,
        { (mayRemove) throws(CommitLogError) in
          try node.engine.applyRetention(by: Retention(bytes: bytes), now: nil, mayRemove)
        })
      {
        group.carryOut(
          number, node.finish(.retention(.success(.removed(step, through: last))), at: group.now))
      }
      try #require(node.engine.firstIndex > 1)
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
      if let gap = node.engine.packs.first(where: { $0.isGap && $0.indexes.contains(next) }) {
        next = gap.indexes.upperBound + 1
      }
      let read = try PieceReader(node.engine, reach: .disk).read(next...last) { part in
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
        == .refused(
          .membership(
            .majorityAtRisk(
              up: 1, voters: 2, down: [.init(name: "n\(full)", why: "still fetches old records")])))
    )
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
      let start = group[leader].disk.maintenance.starts.logStart(
        at: lost.end, applied: group[leader].committedIndex)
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
    #expect(try group[away].catchUp.isSnapshot && stored(group[away], log) == 2)
  }

  @Test func `a truncation needs to give up only what all servers have dropped`() throws {
    let (group, leader) = try holding("held")
    group.holdsFetches = true
    try drop(group, on: [1, 2, 3].filter { $0 != leader })
    try drop(group, on: [leader], leaving: 4_000)
    group.holdsFetches = false
    group.run(milliseconds: 2_000)
    let end = try #require(group[leader % 3 + 1].lostRecords).end
    try #require(group[leader].lostRecords?.end ?? 0 > end)
    change(group, "held", .truncate(before: end))
    group.run(milliseconds: 3_000)
    #expect(
      try (1...3).allSatisfy {
        try !group[$0].isIncomplete && stored(group[$0], "held") == 20 - end
      })
  }

  @Test(arguments: logs)
  func `dropped records are fetched although packing is off`(_ log: String?) throws {
    let (group, leader) = try holding(log)
    let full = leader % 3 + 1
    group.mayPack = false
    group.cutPower(full, .all)
    try group.start(full)
    group.run(milliseconds: 500)
    group.holdsFetches = true
    try drop(group, on: [full])
    #expect(group[full].isIncomplete)
    group.holdsFetches = false
    group.run(milliseconds: 2_000)
    #expect(try !group[full].isIncomplete && stored(group[full], log) == 20)
    #expect(group[full].engine.offsets.lowerBound == 0)
  }

  @Test(arguments: logs)
  func `a cluster gives up no records by itself`(_ log: String?) throws {
    let (group, _) = try holding(log)
    try drop(group, on: [1, 2, 3])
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

  @Test(arguments: logs)
  func `records that all servers have dropped expire with the next ones, also after a restart`(
    _ log: String?
  ) throws {
    let (group, _) = try holding(log)
    try drop(group, on: [1, 2, 3], leaving: 15_000)
    for number in 1...3 {
      group.cutPower(number)
      try group.start(number)
    }
    group.run(milliseconds: 3_000)
    try churn(group, on: [1, 2, 3])
    #expect((1...3).allSatisfy { group[$0].isIncomplete }, "the cursor still holds them")
    var cursor = CursorChange(name: "slow", nextOffset: 20)
    cursor.log = log
    _ = group.request(.changeCursor(cursor), of: try #require(group.leader))
    try churn(group, on: [1, 2, 3])
    #expect(try (1...3).allSatisfy { try !group[$0].isIncomplete && stored(group[$0], log) >= 7 })
  }
}
