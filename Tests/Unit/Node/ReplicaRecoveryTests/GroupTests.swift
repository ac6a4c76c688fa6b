import Raft
import CommitLog
import Replication
import SimulatedDisk
import TestReplicas
import Testing

/// Power cuts, damage and wrong clocks in a group of several servers.
@Suite struct GroupTests {
  /// The leader and the two other servers.
  private func led(_ group: Group) throws -> (leader: Int, others: [Int]) {
    let leader = try #require(group.leader)
    return (leader, (1...3).filter { $0 != leader })
  }

  private func records(_ node: Group.Node) throws -> [UInt8] {
    let start = node.engine.offsets.lowerBound
    let all = try LogReader(node.engine, reach: .disk).read(
      from: start, maxRecords: 10_000, maxBytes: 1 << 24)
    return all.filter { $0.offset < node.committedEnd }.compactMap(\.value.first)
  }

  @Test func `rule 32: damage in the first of several merged writes loses no acknowledged record`()
    throws
  {
    let group = try Group()
    let (leader, others) = try led(group)
    group.cutOff = [others[1]]
    // Three AppendEntries arrive while the follower's disk is held, and are written together.
    group.hold(others[0], true)
    let calls = (0..<4).map {
      group.propose(leader, [UInt8](repeating: 64 + UInt8($0), count: 800))
    }
    group.hold(others[0], false)
    group.deliver()
    #expect(calls.allSatisfy { if case .appended? = $0.outcomes.first { true } else { false } })
    group.cutPower(others[0])
    try group.damage(others[0], at: 65)
    try group.start(others[0])
    #expect(group[others[0]].core.isInDoubt)
    // The leader crashes as soon as the follower trusts its log again.
    group.run(milliseconds: 2_000) { !group[others[0]].core.isInDoubt }
    #expect(group[others[0]].core.log.lastIndex >= group[leader].core.commit)
    group.cutPower(leader)
    group.cutOff = []
    group.run(milliseconds: 3_000) { group.leader != nil }
    let next = try #require(group.leader)
    #expect(try records(group[next]) == [64, 65, 66, 67])
  }

  @Test func `rule 32: two healthy servers continue after a power cut, even if the third is dead`()
    throws
  {
    var losses = 0
    for seed in 0..<32 as Range<UInt64> {
      let group = try Group(seed: seed)
      let (leader, others) = try led(group)
      group.cutPower(others[1])
      for number in 1...5 as ClosedRange<UInt8> {
        group.propose(leader, [UInt8](repeating: number, count: 100))
      }
      group.hold(others[0], true)
      group.propose(leader, [UInt8](repeating: 9, count: 2_000))
      group.cutPower(others[0], seed % 2 == 0 ? .coin : .torn, calls: 1 + Int(seed / 2 % 4))
      group.run(milliseconds: 2_000)
      #expect(group[leader].core.role != .leader, "one of three servers cannot lead")
      // The second start must remember the loss that the first one noticed.
      for _ in 0..<2 {
        try group.start(others[0])
        if group[others[0]].core.isInDoubt { losses += 1 }
        group.cutPower(others[0])
      }
      try group.start(others[0])
      group.run(milliseconds: 5_000) { group.leader != nil }
      let next = try #require(group.leader, "seed \(seed)")
      #expect(try records(group[next]).starts(with: [1, 2, 3, 4, 5]))
    }
    #expect(losses > 4, "too few writes were torn")
  }

  @Test func `a leader whose clock jumps ahead expires no records, and stamps none in the future`()
    throws
  {
    let week: UInt64 = 7 * 86_400 * 1_000_000_000
    let group = try Group(retention: Retention(age: week))
    let (leader, _) = try led(group)
    for number in 0..<60 { group.propose(leader, [UInt8](repeating: UInt8(number), count: 300)) }
    group.run(milliseconds: 200)
    let truth = group.clocks[leader - 1].now
    group.clocks[leader - 1].now += 50 * week
    try group.applyRetention(leader)
    group.propose(leader, [200])
    group.run(milliseconds: 200)
    try group.applyRetention(leader)
    group.clocks[leader - 1].now -= 50 * week
    group.propose(leader, [201])
    group.run(milliseconds: 200)
    for number in 1...3 { try group.applyRetention(number) }
    #expect(try records(group[leader]).count == 62)
    #expect(group[leader].engine.tail.lastLogTime < truth + 2_000_000_000)
    // When the records have really reached their age, they expire.
    for clock in group.clocks { clock.now += 2 * week }
    group.run(milliseconds: 200)
    for _ in 0..<2 { for number in 1...3 { try group.applyRetention(number) } }
    #expect((1...3).allSatisfy { group[$0].engine.offsets.lowerBound > 50 })
  }

  private let week: UInt64 = 7 * 86_400 * 1_000_000_000

  @Test func `a group that grows from one server to two does not follow a clock that is ahead`()
    throws
  {
    let group = try Group(2, initialMembers: 1, retention: Retention(age: week))
    for number in 0..<60 { group.propose(1, [UInt8](repeating: UInt8(number), count: 300)) }
    group.change(1, voters: 1, learners: 1)
    group.run(milliseconds: 500)
    let truth = group.clocks[0].now
    group.clocks[0].now += 50 * week
    group.run(milliseconds: 500)
    // The learner becomes a voter, and has not responded since.
    group.change(1, voters: 2, delivers: false)
    try group.applyRetention(1)
    group.propose(1, [201])
    group.run(milliseconds: 1_000)
    for _ in 0..<2 { for number in 1...2 { try group.applyRetention(number) } }
    #expect((1...2).allSatisfy { group[$0].engine.offsets == 0..<61 })
    #expect(group[1].engine.tail.lastLogTime < truth + 10_000_000_000)
  }

  @Test func `the last remaining voter continues with the group time`() throws {
    let groups = (1...20 as ClosedRange<UInt64>).lazy.compactMap {
      try? Group(2, retention: Retention(age: self.week), seed: $0)
    }
    let group = try #require(groups.first { $0.leader == 1 })
    // n1 was started with a clock that is ahead.
    group.clocks[0].now += 50 * week
    group.steadyClocks[0].now += 50 * week
    group.run(milliseconds: 500)
    for number in 0..<60 { group.propose(1, [UInt8](repeating: UInt8(number), count: 300)) }
    group.change(1, voters: 1)
    group.run(milliseconds: 1_000)
    #expect(group[1].core.membership.voters.count == 1)
    for _ in 0..<2 { try group.applyRetention(1) }
    group.propose(1, [200])
    #expect(group[1].engine.offsets == 0..<61)
    #expect(group[1].engine.tail.lastLogTime < group.clocks[1].now + 10_000_000_000)
  }
}
