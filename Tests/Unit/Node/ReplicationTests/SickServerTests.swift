import CommitLog
import Replication
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@Suite struct SickServerTests {
  private let group: Group
  private let leader: Int
  private let others: [Int]

  init() throws {
    group = try Group(4, initialMembers: 3)
    leader = try #require(group.leader)
    others = [1, 2, 3].filter { [leader] in $0 != leader }
  }

  private func id(_ number: Int) -> NodeID { NodeID(low: UInt64(number)) }

  private func storing() throws -> Set<NodeID>? {
    let (begun, effects) = group[leader].beginWriteTest(at: group.now)
    let test = try begun.get()
    group.carryOut(leader, effects)
    var passed: Set<NodeID>?
    group.run(milliseconds: 5_000) {
      passed = group[leader].result(of: test, among: Set(others.map(id)), at: group.now)
      return passed != nil
    }
    return passed
  }

  @Test func `rule 60: an idle follower whose disk hangs fails the write test`() throws {
    #expect(try storing() == Set(others.map(id)))
    group.hold(others[0], true)
    #expect(try storing() == [id(others[1])])
    #expect(group[leader].fitness(of: id(others[0])).obstacle(to: .acknowledge) == .diskHangs)
  }

  private func fill(_ numbers: [Int]) {
    for number in 1...3 { group.limit(number, room: numbers.contains(number) ? -1 : 1 << 20) }
    group.run(milliseconds: 200)
  }

  @Test(arguments: [0, 1], [false, true])
  func `rule 60: a full follower is not chosen to lead`(_ full: Int, _ isStopping: Bool) {
    fill([others[full]])
    #expect(group[others[full]].fitness.has(.full))
    group.carryOut(leader, group[leader].transferLeadership(to: id(others[full]), at: group.now))
    #expect(!group[leader].core.isHandingOver)
    group.carryOut(
      leader,
      isStopping
        ? group[leader].retire(at: group.now)
        : group[leader].transferLeadership(to: nil, at: group.now))
    group.deliver()
    #expect(group.leader == others[1 - full])
  }

  @Test func `rule 60: full disks prevent nothing while no majority stores records`() {
    fill([others[0]])
    fill([leader, others[0]])
    for number in 1...3 { #expect(group[leader].fitness(of: id(number)) == Fitness()) }
    #expect(group[leader].core.successor == id(others[1]))
  }

  @Test func `rule 23: a committed append is done, although the leader's own write fails`() throws {
    group.ownWriteGrace = 1_000_000_000
    for number in 1...3 {
      group.cutPower(number)
      try group.start(number)
    }
    group.run(milliseconds: 3_000) { group.leader != nil }
    group.run(milliseconds: 200)
    let leader = try #require(group.leader)
    group.hold(leader, true)
    let call = group.propose(leader, [1])
    try #require(group[leader].core.commit == group[leader].core.log.lastIndex)
    #expect(call.outcomes.isEmpty)
    group.disks[leader - 1].faults.failingCall = group.disks[leader - 1].calls + 1
    group.hold(leader, false)
    group.deliver()
    #expect(group[leader].diskFailure != nil && group[leader].fitness.has(.stale))
    let term = group[leader].core.log.last.term
    #expect(call.outcomes == [.appended(offset: 0, count: 1, term: term, isDuplicate: false)])
  }

  @Test func `rule 60: a learner whose disk hangs is not promoted, however short the log`() {
    group.hold(4, true)
    group.change(leader, voters: 3, learners: 1, wantVotes: true)
    group.run(milliseconds: 3_000)
    #expect(group[leader].core.voters.count == 3)
    group.hold(4, false)
    group.run(milliseconds: 3_000) { group[leader].core.voters.count == 4 }
    #expect(group[leader].core.voters.count == 4)
  }

  @Test
  func `rule 60: a server with a hanging disk serves reads until the others go on without it`() {
    for number in 1...3 { group.hold(number, true) }
    group.propose(leader, [1])
    group.run(milliseconds: 3_000)
    #expect(group[leader].fitness.obstacle(to: .takeClients) == .diskHangs)
    #expect(group[leader].fitness.allows(.serveReads))
    for number in others { group.hold(number, false) }
    group.run(milliseconds: 3_000) { group.leader != nil }
    group.run(milliseconds: 100)
    #expect(group[leader].fitness.obstacle(to: .serveReads) == .stale)
    group.hold(leader, false)
    group.run(milliseconds: 100)
    #expect(group[leader].fitness == Fitness())
  }
}
