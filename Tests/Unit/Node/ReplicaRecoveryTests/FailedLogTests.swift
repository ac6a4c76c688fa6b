import CommitLog
import Maintenance
import Replication
import SimulatedDisk
import TestReplicas
import Testing

@Suite struct FailedLogTests {
  @Test func `a leader whose log fails during retention steps down before the next write`() throws {
    let group = try Group()
    let leader = try #require(group.leader)
    let (node, disk) = (group[leader], group.disks[leader - 1])
    node.disk.meter.refillReserve()
    group.propose(leader, [1])
    disk.faults.failingCall = disk.calls + 1
    // The first run gets the I/O error, and the second finds that it has stopped the log.
    for run in 0..<2 {
      try #require(run == 0 || node.deadline <= group.now, "the second run is due at once")
      let result = Result { () throws(CommitLogError) in
        try node.disk.maintenance.applyRetention(node.retentionRun(at: group.now))
      }
      group.carryOut(leader, node.finish(.retention(result), at: group.now))
    }
    #expect(node.diskFailure != nil)
    group.run(milliseconds: 100)
    #expect(try #require(group.leader) != leader)
  }
}
