import ClusterProtocol
import CommitLog
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// Membership changes that an operator requests, in a group of three voters.
@Suite struct MembershipChangeTests {
  private let group: Group
  private let leader: Int
  private let others: [Int]

  init() throws {
    group = try Group(4, initialMembers: 3)
    leader = try #require(group.leader)
    others = [1, 2, 3].filter { [leader] in $0 != leader }
  }

  private func entry(_ number: Int, name: String, address: String = "") -> Member {
    Member(NodeID(low: UInt64(number)), name: name, address: address, isLearner: true)
  }

  private func add(_ server: Member, _ level: UInt32 = FeatureLevel.floor) -> MembershipChange {
    .add(server, featureLevel: level)
  }

  private func ids(_ numbers: [Int]) -> Set<NodeID> { Set(numbers.map { NodeID(low: UInt64($0)) }) }

  private func refusal(_ change: MembershipChange) -> MembershipRefusal? {
    guard case .refused(.membership(let why)) = group.change(leader, change) else { return nil }
    return why
  }

  @Test func `servers that join by themselves become voters in pairs, or singly to replace one`()
    throws
  {
    let group = try Group(5, initialMembers: 3)
    let leader = try #require(group.leader)
    func voters() -> Int { group[leader].latest.members.count { !$0.isLearner } }
    func join(_ number: Int) -> CommandOutcome? {
      var server = entry(number, name: "n\(number)")
      server.mayVote = true
      return group.change(leader, add(server))
    }
    #expect(join(4) == .done)
    // Longer than `promotionDelay`.
    group.run(milliseconds: 31_000)
    #expect(voters() == 3)
    #expect(join(5) == .done)
    group.run(milliseconds: 31_000, until: { voters() == 5 })
    #expect(voters() == 5)
  }

  @Test func `a server is removed only if a majority of the others responds, unless forced`() {
    let (leaves, stays) = (others[0], others[1])
    let name = "n\(leaves)"
    #expect(
      refusal(.remove(name: name, responding: ids([leaves]), evenLeader: false))
        == .majorityAtRisk(
          up: 1, voters: 2, down: [.init(name: "n\(stays)", why: "stores no entries")]))
    #expect(group[leader].latest.members.count == 3)
    #expect(
      group.change(leader, .remove(name: name, responding: ids([stays]), evenLeader: false))
        == .done)
    #expect(
      group.change(leader, .remove(name: "n\(stays)", responding: nil, evenLeader: false)) == .done)
    #expect(
      refusal(.remove(name: "n\(leader)", responding: nil, evenLeader: true)) == .lastVoter)
  }

  @Test func `a leader must hand over before it is removed, unless forced`() {
    let name = "n\(leader)"
    #expect(refusal(.remove(name: name, responding: ids(others), evenLeader: false)) == .leads)
    #expect(
      group.change(leader, .remove(name: name, responding: ids(others), evenLeader: true)) == .done)
  }

  @Test func `a name belongs to one data folder, and a server can be added only once`() {
    #expect(refusal(add(entry(4, name: "n1"))) == .nameTaken)
    #expect(refusal(add(entry(1, name: "n1"))) == .isAlready)
    #expect(group.change(leader, add(entry(1, name: "n1", address: "elsewhere:1"))) == .done)
    #expect(group[leader].latest.members[0].address == "elsewhere:1")
    #expect(refusal(.promote(name: "n1")) == .isAlready)
    for change: MembershipChange in [
      .promote(name: "n9"), .remove(name: "n9", responding: nil, evenLeader: true),
    ] {
      #expect(refusal(change) == .notMember)
    }
  }

  @Test func `a learner is promoted only when it has caught up`() {
    group.cutOff = [4]
    #expect(group.change(leader, add(entry(4, name: "n4"))) == .done)
    #expect(refusal(.promote(name: "n4")) == .notCaughtUp)
    group.cutOff = []
    group.run(milliseconds: 2_000) { group[4].latest.members.count == 4 }
    group.run(milliseconds: 200)
    #expect(group.change(leader, .promote(name: "n4")) == .done)
    #expect(group[leader].core.membership.voters.count == 4)
  }

  @Test func `rule 31: the only voter's change is under the commit mark before anything commits`()
    throws
  {
    var wasMarkedAtStart = false
    for calls in 0..<100 {
      let group = try Group(2, initialMembers: 1)
      #expect(group.change(1, add(entry(2, name: "n2"))) == .done)
      group.run(milliseconds: 2_000)
      group.cutOff = [2]
      group.hold(1, true)
      #expect(group.change(1, .promote(name: "n2")) != .done)
      let index = group[1].core.membershipIndex
      group.cutPower(1, calls: calls)
      var random = SeededRandom(seed: 1)
      let copy = group.disks[0].afterPowerCut(.none, &random)
      let saved = try LogEngine.ofReplica("/data", disk: copy, options: CommitLog.Options()).tail
      guard saved.nextIndex > index else { continue }
      try group.start(1)
      group.hold(1, false)
      #expect(group[1].engine.tail.commitMark == index)
      group.cutOff = []
      group.run(milliseconds: 5_000) { group[2].core.membershipIndex == index }
      #expect(group[2].core.membership.voters.count == 2)
      if saved.commitMark == index {
        #expect(wasMarkedAtStart, "no power cut came between the entry and the mark")
        return
      }
      wasMarkedAtStart = true
    }
    Issue.record("the write never saves the mark")
  }

  @Test func `a server that does not support the feature level is not added`() {
    group.run(milliseconds: 500)
    #expect(group.finishUpgrade(leader) == .done)
    #expect(refusal(add(entry(4, name: "n4"), 0)) == .tooOld(level: FeatureLevel.current))
  }

  @Test func `only the leader accepts membership changes`() {
    let follower = others[0]
    #expect(
      group.change(follower, .promote(name: "n1"))
        == .refused(.raft(.notLeader(group[leader].id))))
  }
}
