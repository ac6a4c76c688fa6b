import Raft
import CommitLog
import Replication
import TestReplicas
import Testing

/// The leader needs several seconds to read a follower's snapshot.
@Suite struct SlowSnapshotTests {
  @Test(arguments: [0, 2_500, 10_000] as [UInt64])
  func `a follower gets its snapshot however long the leader needs to read it`(milliseconds: UInt64)
    throws
  {
    let group = try Group(retention: Retention(bytes: 6_000))
    let leader = try #require(group.leader)
    let away = (1...3).first { $0 != leader } ?? 0
    group.cutPower(away)
    for _ in 0..<80 { group.propose(leader, [UInt8](repeating: 7, count: 200)) }
    group.run(milliseconds: 200)
    try group.applyRetention(leader)
    #expect(group[leader].engine.firstIndex > 30)
    group.snapshotTime = milliseconds * 1_000_000
    try group.start(away)
    group.run(milliseconds: 300_000) { group[away].committedEnd == group[leader].committedEnd }
    #expect(
      group[away].committedEnd == group[leader].committedEnd,
      "not caught up after 5 minutes, with \(group.snapshotsRead) snapshots read")
  }
}
