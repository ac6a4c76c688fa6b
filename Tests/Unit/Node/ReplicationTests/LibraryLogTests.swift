import ClusterProtocol
import CommitLog
import LogState
import Maintenance
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Replication

/// A cluster whose log the library has written, so that the first entry with members follows the records.
@Suite struct LibraryLogTests {
  @Test func `a snapshot without members is installed`() throws {
    let group = try Group(initialMembers: 1, retention: Retention(bytes: 12_000))
    let options: CommitLog.Options = group[1].engine.options
    group.cutPower(1)
    group.disks[0] = SimulatedDisk()
    let log = try LogEngine("/data", disk: group.disks[0], options: options)
    for _ in 0..<80 { _ = try log.append([Record(value: [UInt8](repeating: 7, count: 200))]) }
    try log.close()
    try group.start(1, isNew: true)
    group.run(milliseconds: 3_000) { group.leader != nil }
    group.change(1, voters: 1, learners: 1, wantVotes: true)
    group.run(milliseconds: 3_000)
    // Unlike n1, n2 has no initial members to put into a snapshot.
    group.carryOut(1, group[1].transferLeadership(to: nil, at: group.now))
    group.run(milliseconds: 1_000)
    try #require(group.leader == 2)
    try group.applyRetention(2)
    let snapshot = try group[2].disk.readSnapshot(session: 0, nil).get()
    try #require(snapshot.position.index > 0)
    try #require(try ReplicatedState(serialized: snapshot.bytes).members.isEmpty)
    group.change(2, voters: 2, learners: 1)
    group.run(milliseconds: 3_000)
    #expect(group[3].committedEnd == 80 && group[3].applied.members.count == 3)
  }
}
