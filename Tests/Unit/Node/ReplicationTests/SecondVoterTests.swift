import CommitLog
import Maintenance
import Replication
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@Suite struct SecondVoterTests {
  /// The only voter, which is about to write the entry that promotes its learner.
  private func promoting() throws -> Group {
    let group = try Group(2, initialMembers: 1)
    group.change(1, voters: 1, learners: 1)
    group.run(milliseconds: 500)
    group.hold(1, true)
    group.change(1, voters: 2)
    try #require(group[1].core.changeByOnlyVoter != nil)
    return group
  }

  @Test func `rule 31: the second voter gets its promotion only when the first has written it`()
    throws
  {
    let group = try promoting()
    group.run(milliseconds: 200)
    #expect(group[2].core.membership.voters.count == 1)
    group.hold(1, false)
    group.deliver()
    #expect(group[2].core.membership.voters.count == 2)
  }

  @Test func `rule 31: the promotion waits while a full disk refuses the commit mark`() throws {
    var hasWaited = false
    var random = SeededRandom(seed: 1)
    for call in 1...8 {
      let group = try promoting()
      let (disk, index) = (group.disks[0], group[1].core.membershipIndex)
      disk.faults.code = 28  // ENOSPC
      disk.faults.failingCall = disk.calls + call
      group.hold(1, false)
      group.run(milliseconds: 100)
      let saved = try LogEngine.ofReplica(
        "/data", disk: disk.afterPowerCut(.none, &random), options: CommitLog.Options()
      ).tail
      guard saved.commitMark < index else { continue }
      #expect(group[2].core.membershipIndex < index, "call \(call)")
      guard saved.nextIndex > index, group[1].diskFailure == nil else { continue }
      hasWaited = true
      try group.applyRetention(1)
      group.run(milliseconds: 500)
      #expect(group[1].core.commit >= index, "call \(call)")
    }
    #expect(hasWaited)
  }
}
