import ClusterProtocol
import CommitLog
import LogState
import Raft
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

@Suite struct NamedLogAgeTests {
  private static let second: UInt64 = 1_000_000_000

  @Test func `a record of a named log does not expire early if a slow clock has stamped it`() throws
  {
    let group = try Group(1)
    group.run(milliseconds: 100)
    _ = group.finishUpgrade(1)
    let settings = LogSettings(retentionBytes: 0, retentionMs: 5_000)
    _ = group.request(.changeLog(LogRequest("a", .create(settings, ifNotExists: false))), of: 1)
    group.propose(1, [1], to: "a")
    try group.applyRetention(1)
    for clock in group.clocks + group.steadyClocks { clock.now += 3_600 * Self.second }
    group.propose(1, [2])
    try group.applyRetention(1)
    #expect(group[1].applied.logs["a"]?.offsets == 0..<1)
    for _ in 0..<7 {
      group.run(milliseconds: 1_000)
      group.propose(1, [2])
      try group.applyRetention(1)
    }
    #expect(group[1].applied.logs["a"]?.offsets == 1..<1)
  }

  /// Gives both logs a limit of an hour.
  private func limitLogs(of group: Group) throws -> Int {
    group.run(milliseconds: 500)
    let leader: Int = try #require(group.leader)
    _ = group.finishUpgrade(leader)
    let settings = LogSettings(retentionBytes: 0, retentionMs: 3_600_000)
    _ = group.request(
      .changeLog(LogRequest("a", .create(settings, ifNotExists: false))), of: leader)
    group.configure(leader, settings)
    return leader
  }

  /// Stops all servers for so many seconds, starts those in `numbers`, and returns their leader.
  private func restart(_ numbers: [Int], of group: Group, after seconds: UInt64) throws -> Int {
    group.run(milliseconds: 200)
    for number in 1...group.disks.count { group.cutPower(number) }
    for clock in group.clocks + group.steadyClocks { clock.now += seconds * Self.second }
    for number in numbers { try group.start(number) }
    group.run(milliseconds: 10_000) { group.leader != nil }
    let leader: Int = try #require(group.leader)
    for _ in 0..<3 { try group.applyRetention(leader) }
    return leader
  }

  private func starts(of node: Int, in group: Group) -> [UInt64?] {
    [group[node].applied.logs["a"]?.offsets.lowerBound, group[node].applied.start.offset]
  }

  @Test(arguments: [[1], [1, 2, 3]])
  func `a record expires at most a tenth of its limit late, also after restarts`(servers: [Int])
    throws
  {
    let group = try Group(servers.count)
    var leader: Int = try limitLogs(of: group)
    for pause: UInt64 in [1_800, 1_700] {
      group.propose(leader, [1], to: "a")
      group.propose(leader, [1])
      leader = try restart(servers, of: group, after: pause)
      #expect(starts(of: leader, in: group) == [0, 0])
    }
    leader = try restart(servers, of: group, after: 440)
    #expect(starts(of: leader, in: group) == [1, 1])
  }

  @Test func `log times of two servers that disagree expire nothing early after a restart`() throws
  {
    let group = try Group()
    _ = try limitLogs(of: group)
    _ = try restart([1, 2, 3], of: group, after: 7_200)
    group.clocks[0].now -= 7_000 * Self.second
    var leader: Int = try restart([1, 2], of: group, after: 7_000)
    group.propose(leader, [1], to: "a")
    group.propose(leader, [1])
    #expect(group[leader].applied.doubtedUntil == .max)
    leader = try restart([2, 3], of: group, after: 10)
    #expect(starts(of: leader, in: group) == [0, 0])
    leader = try restart([2, 3], of: group, after: 3_900)
    #expect(starts(of: leader, in: group) == [1, 1])
  }

  @Test func `the age of an entry is never too high, and at most an eighth too low`() {
    var ages = EntryAges()
    let last: UInt64 = 100_000
    for index in 1...last {
      ages.note(applied: index, at: Instant(nanoseconds: index * Self.second))
    }
    for age: UInt64 in [0, 1, 10, 1_000, 50_000] {
      let index = ages.lastIndex(
        olderThan: age * Self.second, at: Instant(nanoseconds: last * Self.second))
      #expect((age...age + age / 8).contains(last - index))
    }
  }
}
