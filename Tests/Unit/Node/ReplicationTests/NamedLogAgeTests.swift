import ClusterProtocol
import CommitLog
import LogState
import Raft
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
