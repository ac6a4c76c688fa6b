import Raft
import CommitLog
import Replication
import TestReplicas
import Testing

/// A server with a wrong clock leaves, and another clock is wrong later.
@Suite struct AwayClockTests {
  private let week: UInt64 = 7 * 86_400 * 1_000_000_000

  @Test func `the last known clock of an absent server does not confirm another wrong clock`() {
    let voters = (1...3).map { NodeID(low: $0) }
    let start = Instant(nanoseconds: 1_000)
    var time = ClusterTime()
    time.note(100_000, of: voters[0], voters: voters, at: start)
    time.note(100_000, of: voters[1], voters: voters, at: start)
    time.note(900_000, of: voters[2], voters: voters, at: start)
    #expect(time.time(at: start) == 100_000)
    // n3 is absent for an hour. Then n1's clock is wrong, and n2's is right.
    let later = start + 3_600_000_000_000
    time.note(3_600_000_900_000, of: voters[0], voters: voters, at: later)
    time.note(3_600_000_100_000, of: voters[1], voters: voters, at: later)
    #expect(time.time(at: later) == 3_600_000_100_000)
  }

  @Test(arguments: [true, false])
  func `no record expires when first an absent server's clock is ahead, then the leader's`(
    isStopped: Bool
  ) throws {
    let group = try Group(retention: Retention(age: week))
    let leader = try #require(group.leader)
    let other = (1...3).first { $0 != leader } ?? 0
    for number in 0..<60 { group.propose(leader, [UInt8](repeating: UInt8(number), count: 300)) }
    group.run(milliseconds: 200)
    let truth = group.clocks[leader - 1].now
    // One of three clocks is wrong. Its server is stopped or cut off, and the clock is corrected.
    group.clocks[other - 1].now += 50 * week
    group.run(milliseconds: 500)
    if isStopped { group.cutPower(other) } else { group.cutOff = [other] }
    group.clocks[other - 1].now -= 50 * week
    group.run(milliseconds: 60_000)
    // A minute later, again one of three clocks is wrong: the leader's.
    #expect(group.leader == leader)
    group.clocks[leader - 1].now += 50 * week
    group.run(milliseconds: 500)
    for _ in 0..<3 { try group.applyRetention(leader) }
    group.propose(leader, [200])
    group.run(milliseconds: 200)
    #expect(group[leader].engine.offsets == 0..<61)
    #expect(group[leader].engine.tail.lastLogTime < truth + 120_000_000_000)
  }
}
