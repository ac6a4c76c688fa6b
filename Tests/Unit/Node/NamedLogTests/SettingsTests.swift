import ClusterProtocol
import LogState
import Maintenance
import Raft
import CommitLog
import Replication
import TestReplicas
import Testing

/// The log's settings are entries in the log. Whatever their values, servers must go on and restart
/// with them.
@Suite struct SettingsTests {
  @Test(
    arguments: [
      1, UInt64.max / 1_000_000, UInt64.max / 1_000_000 + 1, 1 << 53, UInt64(Int64.max),
    ])
  func `servers go on and restart with any retention setting`(limit: UInt64) throws {
    let group = try Group()
    for value in [Int64(limit), -Int64(limit), .min] {
      let leader = try #require(group.leader)
      for _ in 0..<30 { group.propose(leader, [UInt8](repeating: 7, count: 200)) }
      group.configure(leader, LogSettings(retentionBytes: value, retentionMs: value))
      group.run(milliseconds: 500)
      for number in 1...3 {
        #expect(group[number].applied.settings.retentionMs == value)
        try group.applyRetention(number)
        group.cutPower(number)
        try group.start(number)
        try group.applyRetention(number)
      }
      group.run(milliseconds: 3_000) { group.leader != nil }
    }
  }

  @Test func `a retention age that does not fit in nanoseconds becomes the maximum`() {
    func age(_ milliseconds: Int64) -> UInt64 {
      RetentionDefaults().limits(of: LogSettings(retentionBytes: 0, retentionMs: milliseconds)).age
    }
    #expect(age(5) == 5_000_000)
    #expect(age(18_446_744_073_709) == 18_446_744_073_709_000_000)
    #expect(age(18_446_744_073_710) == .max)
    #expect(age(.max) == .max)
    #expect(age(-1) == 0)
  }

  @Test func `retention writes nothing to a log that gets no records`() throws {
    let group = try Group(retention: Retention(age: 1_000_000_000))
    let leader = try #require(group.leader)
    for _ in 0..<20 { group.propose(leader, [UInt8](repeating: 7, count: 200)) }
    func look(seconds: Int) throws {
      for _ in 0..<seconds {
        group.run(milliseconds: 1_000)
        for number in 1...3 { try group.applyRetention(number) }
      }
    }
    try look(seconds: 20)
    let (end, segments) = (group[leader].core.log.lastIndex, group[leader].engine.segmentCount)
    #expect(group[leader].engine.offsets == 20..<20)
    try look(seconds: 60)
    #expect(group.leader == leader)
    #expect(group[leader].core.log.lastIndex == end)
    #expect(group[leader].engine.segmentCount == segments)
  }
}
