import ClusterProtocol
import LogState
import Raft
import CommitLog
import Replication
import SimulatedDisk
import TestReplicas
import Testing

@Suite struct ClusterRecoveryTests {
  /// The data folder of one of three servers. A repair has cut its log, which now ends before some
  /// of its checkpoints.
  private func cutFolder() throws -> (disk: SimulatedDisk, options: CommitLog.Options) {
    let group = try Group()
    let leader = try #require(group.leader)
    for number in 0..<200 { group.propose(leader, Array("value \(number)".utf8)) }
    group.run(milliseconds: 300)
    try group.applyRetention(1)
    let options = group[1].settings.log
    group.cutPower(1)
    let disk = group.disks[0]
    let engine = try LogEngine("/data", disk: disk, options: options)
    try engine.truncateSuffix(fromIndex: engine.tail.nextIndex - 100)
    try engine.close()
    let own = Member(NodeID(low: 1), name: "n1", address: "h:1", isLearner: false)
    let identity = engine.identity
    let initialCluster = InitialCluster(
      clusterID: "\(identity.clusterID)", logID: "\(identity.logInstanceID)", members: [own])
    try BootstrapFile(in: "/data", disk: disk).write(
      .init(.member, identity.storageID, initialCluster))
    return (disk, options)
  }

  @Test func `after a recovery the server is not in doubt about its log`() throws {
    let (disk, options) = try cutFolder()
    let recovery = try ClusterRecovery("/data", disk: disk, options: options)
    #expect(recovery.loss != nil)
    _ = try recovery.run()
    try recovery.close()
    for _ in 0..<2 {
      let replica = try Single.open(disk)
      #expect(!replica.core.isInDoubt && replica.latest.members.map(\.id) == [NodeID(low: 1)])
      try replica.engine.close()
    }
  }

  @Test func `a loss that the operator has accepted is not reported again`() throws {
    let (disk, options) = try cutFolder()
    let recovery = try ClusterRecovery("/data", disk: disk, options: options)
    let loss = try #require(recovery.loss)
    #expect(loss.offset == recovery.offsets.upperBound)
    try recovery.acceptLoss()
    try recovery.close()
    let again = try ClusterRecovery("/data", disk: disk, options: options)
    #expect(again.loss == nil)
    try again.close()
  }
}
