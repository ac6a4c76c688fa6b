import Raft
import Testing

/// Elections during membership changes. The simulator found clusters here that could not elect a
/// leader.
@Suite struct MemberElectionTests {
  private let n1 = Lab.node(1)
  private let n2 = Lab.node(2)
  private let n3 = Lab.node(3)

  @Test func `rule 15: the pre-vote of a voter that is still in term 0 counts`() throws {
    var log = LogTerms()
    log.append(count: 7, term: 3)
    let core = RaftCore(
      n1,
      start: RaftCore.Start(
        hard: HardState(term: 3), log: log,
        memberships: [StoredMembership(index: 0, membership: Membership(voters: [n1, n2]))],
        commit: 7),
      random: SeededRandom(seed: 1), at: .zero)
    let rounds = core.handle(.tick, at: core.deadline).compactMap { action in
      if case .send(.preVote(let request), _) = action { request.round } else { nil }
    }
    #expect(core.role == .preCandidate)
    let round = try #require(rounds.first)
    let old = VoteResponse(term: 0, electionTerm: 3, isGranted: true, last: .start, round: round)
    _ = core.handle(.received(.preVoteResponse(old), from: n2), at: core.deadline)
    #expect(core.role == .preCandidate, "the response is to a request of another election")
    let answer = VoteResponse(term: 0, electionTerm: 4, isGranted: true, last: .start, round: round)
    _ = core.handle(.received(.preVoteResponse(answer), from: n2), at: core.deadline)
    #expect(core.role == .candidate)
  }

  @Test func `rule 19: a server can be elected until its own removal is committed`() throws {
    var lab = Lab(voters: 2)
    lab.elect(1)
    // n1 removes itself. The entry reaches no other server, and n1 steps down.
    lab.cutOff = [n2]
    try lab.change(1, to: Membership(voters: [n2]))
    lab.run(nanoseconds: 1_000_000_000)
    #expect(lab[1].role != .leader && !lab[1].membership.isVoter(n1))
    #expect(lab[1].log.last > lab[2].log.last)
    lab.cutOff = []
    lab.run(nanoseconds: 2_000_000_000)
    #expect(lab[2].role == .leader, "n2 has the entry that makes it the only voter")
    #expect(lab[2].membership.voters == [n2] && lab[2].commit == lab[2].log.lastIndex)
    #expect(lab[1].role != .leader)
  }

  @Test func `rule 19: a candidate that is not a voter does not count its own vote`() throws {
    var lab = Lab(voters: 3)
    lab.elect(1)
    lab.cutOff = [n2, n3]
    try lab.change(1, to: Membership(voters: [n2, n3]))
    lab.run(nanoseconds: 1_000_000_000)
    lab.cutOff = [n3]
    while lab[1].role != .preCandidate { lab.timeout(1) }
    lab.deliver()
    #expect(lab[1].role != .leader, "one of two voters is no majority")
  }
}
