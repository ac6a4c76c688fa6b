import Raft
import Testing

/// What a server does with messages of non-members, and with claims that no member can make.
@Suite struct NonMemberTests {
  private let n1 = Lab.node(1)
  private let n2 = Lab.node(2)
  private let n9 = Lab.node(9)

  private func heartbeat(_ term: UInt64) -> Message {
    .heartbeat(Heartbeat(term: term, commit: 0, round: 1))
  }

  /// An AppendEntries with one entry after `previous`.
  private func append(_ term: UInt64, behind previous: LogPosition) -> Message {
    let run = TermRun(term: term, count: 1)
    return .append(
      AppendRequest(term: term, session: 1, previous: previous, runs: [run], commit: 0))
  }

  /// Three servers; n1 is the leader.
  private func led() -> Lab {
    var lab = Lab(voters: 3)
    lab.elect(1)
    lab.lines.removeAll()
    return lab
  }

  @Test func `messages from a non-member are ignored, even with the leader's term or a later one`()
  {
    var lab = led()
    let (term, last) = (lab[1].hard.term, lab[1].log.last)
    for number in 1...3 {
      for claimed in [term, term + 1] {
        let part = SnapshotChunk(
          term: claimed, session: 1, position: LogPosition(term: claimed, index: 99), start: 0,
          isLast: true)
        let messages = [
          heartbeat(claimed), append(claimed, behind: last), .snapshot(part),
          .timeoutNow(term: claimed), .readIndex(ReadIndexRequest(term: claimed, id: 1)),
          .heartbeatResponse(HeartbeatResponse(term: claimed, round: 1)),
          .voteResponse(
            VoteResponse(term: claimed, electionTerm: claimed, isGranted: true, last: .start)),
        ]
        for message in messages { lab.handle(number, .received(message, from: n9)) }
      }
      #expect(lab[number].hard.term == term && lab[number].leader == n1)
      #expect(lab[number].log.last == last)
      #expect(lab.lines.count { $0 == "n\(number) drops what n9 says: nonMember" } == 14)
    }
    #expect(lab.letters.isEmpty)
  }

  @Test func `a non-member's vote request deposes no leader, even if it claims a transfer`() {
    var lab = led()
    let term = lab[1].hard.term
    let request = VoteRequest(term: term + 1, last: lab[1].log.last, isTransfer: true)
    for number in 1...3 {
      lab.handle(number, .received(.vote(request), from: n9))
      #expect(lab[number].hard.term == term && lab[number].leader == n1)
    }
    lab.handle(2, .received(.vote(request), from: Lab.node(3)))
    #expect(
      lab[2].hard == HardState(term: term + 1, vote: Lab.node(3)),
      "from a member the same request is accepted")
  }

  @Test func `without a leader a non-member can get a vote, as the cluster may need it as leader`()
  {
    var lab = Lab(voters: 3)
    lab.handle(1, .received(.vote(VoteRequest(term: 5, last: .start)), from: n9))
    #expect(lab[1].hard == HardState(term: 5, vote: n9))
  }

  @Test func `rule 19: a member accepts the server that it voted for as leader, even a non-member`()
  {
    var lab = Lab(voters: 3)
    lab.handle(1, .received(.vote(VoteRequest(term: 5, last: .start)), from: n9))
    lab.handle(1, .received(heartbeat(5), from: Lab.node(8)))
    #expect(lab[1].leader == nil, "n1 has not voted for this server")
    lab.handle(1, .received(append(5, behind: .start), from: n9))
    #expect(lab[1].leader == n9 && lab[1].log.lastIndex == 1)
  }

  @Test func `a message whose term is far too high is ignored, whoever sends it`() {
    let far: UInt64 = 1 << 62 - 2
    for role in ["with", "without"] {
      var lab = role == "with" ? led() : Lab(voters: 3)
      let term = lab[1].hard.term
      for sender in [n2, n9] {
        let vote = VoteRequest(term: far, last: LogPosition(term: far, index: 9), isTransfer: true)
        for message in [heartbeat(far), .vote(vote), .preVote(vote), append(far, behind: .start)] {
          lab.handle(1, .received(message, from: sender))
        }
      }
      #expect(lab[1].hard.term == term)
      #expect(lab.letters.isEmpty)
    }
    var lab = led()
    let term = lab[2].hard.term
    lab.handle(2, .received(heartbeat(term + 1 << 32), from: n1))
    #expect(lab[2].hard.term == term + 1 << 32, "a term may be 2^32 ahead")
  }

  @Test func `a leader ignores a member that claims to lead the same term`() {
    var lab = led()
    let (term, last) = (lab[1].hard.term, lab[1].log.last)
    lab.handle(1, .received(heartbeat(term), from: n2))
    lab.handle(1, .received(append(term, behind: last), from: n2))
    #expect(lab[1].role == .leader && lab[1].log.last == last)
    #expect(lab.lines == Array(repeating: "n1 drops what n2 says: secondLeader", count: 2))
  }

  @Test func `a server without a cluster accepts entries from a leader that it does not know`() {
    var lab = led()
    lab.add(4, Membership(), RaftSettings())
    lab.handle(4, .received(append(3, behind: .start), from: n9))
    #expect(lab[4].leader == n9 && lab[4].log.lastIndex == 1)
  }

  @Test func `after ten election timeouts without a leader, a member accepts an unknown one`() {
    var lab = Lab(voters: 3)
    lab.now = lab.now + 5_000_000_000
    lab.handle(1, .received(append(3, behind: .start), from: n9))
    #expect(
      lab[1].leader == nil && lab[1].hard.term == 0, "5 s are less than ten election timeouts")
    lab.now = lab.now + 2_000_000_000
    lab.handle(1, .received(append(3, behind: .start), from: n9))
    #expect(lab[1].leader == n9 && lab[1].log.lastIndex == 1)
    lab.handle(1, .received(append(3, behind: LogPosition(term: 3, index: 1)), from: n9))
    #expect(lab[1].log.lastIndex == 2)
    lab.handle(1, .received(heartbeat(4), from: Lab.node(8)))
    #expect(lab[1].leader == n9, "n1 has a leader now")
  }
}
