import Raft
import Testing

/// Servers in doubt: their logs may have lost acknowledged entries (rules 31 and 32). The tests
/// show when such a server trusts its log again, and for whom it votes before that.
@Suite struct DoubtTests {
  private let n1 = Lab.node(1)
  private let n2 = Lab.node(2)
  private let n3 = Lab.node(3)

  /// n1 leads, n2 has all of its entries, and n3 is cut off with only the first one. Then n2
  /// restarts without its last `losing` entries.
  private func torn(losing: UInt64, of entries: UInt64 = 10) -> Lab {
    var lab = Lab(voters: 3)
    lab.elect(1)
    lab.cutOff = [n3]
    lab.propose(1, entries)
    lab.deliver()
    lab.crash(2)
    lab.start(2, losing: losing)
    return lab
  }

  @Test
  func `rule 32: a server trusts its log when it has all committed entries, not just the first`() {
    var lab = torn(losing: 10)
    lab.maxEntries = 1
    lab.handle(1, .disconnected(n2))
    var steps = 0
    while lab[2].isInDoubt, steps < 1_000 {
      if lab.deliverOne(where: { $0.to != n3 }) == nil { lab.timeout(1) }
      steps += 1
    }
    #expect(lab[2].log.lastIndex == lab[1].commit)
    lab.crash(1)
    lab.cutOff = []
    lab.run(nanoseconds: 3_000_000_000)
    #expect(lab[2].role == .leader && lab[2].log.lastIndex > 10)
  }

  @Test func `rule 32: a heartbeat that was sent before the loss does not end the doubt`() {
    var lab = Lab(voters: 3)
    lab.elect(1)
    lab.cutOff = [n3]
    // These heartbeats arrive only after n2 has lost entries. They confirm the log that it had
    // before.
    lab.timeout(1)
    let early = lab.letters.filter { $0.to == n2 }
    #expect(!early.isEmpty)
    lab.propose(1, 5)
    lab.deliver()
    lab.crash(2)
    lab.start(2, losing: 5)
    lab.letters = early
    while lab.deliverOne(where: { $0.to == n2 }) != nil {}
    #expect(lab[2].isInDoubt && lab[2].log.lastIndex == 1)
  }

  @Test func `rule 14: a leader that missed a follower's restart sends it the lost entries again`()
  {
    var lab = Lab(voters: 3)
    lab.elect(1)
    lab.cutOff = [n3]
    lab.hold(1, true)
    lab.propose(1, 5)
    lab.deliver()
    let late = lab.letters
    #expect(late.isEmpty && lab[1].commit == 1, "the leader's own write is still pending")
    // The leader gets no `disconnected` event for this restart.
    lab.crash(2)
    lab.start(2, losing: 5)
    lab.propose(1)
    lab.deliver()
    lab.run(nanoseconds: 100_000_000)
    #expect(lab[2].log.lastIndex == 7, "the leader sends the lost entries again")
    lab.hold(1, false)
    lab.run(nanoseconds: 100_000_000)
    #expect(lab[1].commit == 7 && !lab[2].isInDoubt)
  }

  @Test
  func `rule 32: a voter in doubt re-elects the leader of its last term without a third server`() {
    var lab = torn(losing: 1)
    lab.crash(3)
    lab.crash(2)
    lab.run(nanoseconds: 2_000_000_000)
    #expect(lab[1].role != .leader, "n1 has no contact with a majority")
    lab.start(2, losing: 1)
    lab.run(nanoseconds: 3_000_000_000)
    #expect(lab[1].role == .leader && lab[1].commit > 11)
    #expect(lab[2].log.lastIndex == lab[1].log.lastIndex && !lab[2].isInDoubt)
  }

  @Test func `rule 32: a voter in doubt does not re-elect a leader that has restarted`() {
    var lab = torn(losing: 1)
    lab.crash(3)
    lab.crash(1)
    lab.start(1)
    lab.run(nanoseconds: 5_000_000_000)
    #expect(
      (1...2).allSatisfy { lab[$0].role != .leader }, "n3 may have entries that n1 and n2 lack")
    lab.start(3)
    lab.cutOff = []
    lab.run(nanoseconds: 3_000_000_000)
    #expect((1...3).contains { lab[$0].role == .leader })
  }

  @Test func `rule 32: a late pre-vote response does not prove where a voter's log ends now`() {
    var lab = Lab(voters: 3)
    lab.elect(2)
    lab.propose(2, 5)
    lab.deliver()
    // n1 hears from nobody and asks for pre-votes. The response of n2, the leader, is delayed.
    lab.cutOff = [n1]
    while lab[1].role == .follower { lab.run(nanoseconds: 10_000_000) }
    lab.timeout(1)
    let late = VoteResponse(
      term: 1, electionTerm: 2, isGranted: false, last: lab[2].log.last, round: lab.lastRound)
    lab.letters = []
    // n2 and n3 continue without n1. Then n3 loses entries that it has acknowledged.
    lab.propose(2, 5)
    lab.deliver()
    #expect(lab[2].commit == 11)
    lab.crash(3)
    lab.start(3, losing: 5)
    lab.cutOff = [n2]
    lab.letters = []
    for _ in 0..<5 {
      lab.timeout(1)
      lab.handle(1, .received(.preVoteResponse(late), from: n2))
      lab.deliver()
    }
    #expect(lab[1].role != .leader && lab[3].role != .leader, "n2 has entries that n1 and n3 lack")
  }

  @Test func `after repeated disconnects the leader does not send the whole log again`() {
    var lab = Lab(voters: 3)
    lab.elect(1)
    lab.propose(1, 50)
    lab.deliver()
    lab.crash(2)
    for _ in 0..<3 { lab.handle(1, .disconnected(n2)) }
    lab.propose(1)
    lab.letters = []
    lab.start(2)
    lab.handle(1, .disconnected(n2))
    var sent: UInt64 = 0
    while let letter = lab.deliverOne() {
      if case .append(let request) = letter.message, letter.to == n2 { sent += request.count }
    }
    #expect(lab[2].log.lastIndex == 52)
    #expect(sent <= 2, "n2 has all other entries already")
  }

  @Test func `rule 32: a follower's doubt ends under load, although it is always slightly behind`()
  {
    var lab = Lab(voters: 3)
    lab.elect(1)
    lab.propose(1, 10)
    lab.deliver()
    lab.crash(2)
    lab.start(2, losing: 1)
    lab.handle(1, .disconnected(n2))
    // A batch every 2 ms. Messages from and to n2 take 3 ms longer than those of n3.
    var late: [(due: Instant, letter: Lab.Letter)] = []
    for _ in 0..<500 {
      lab.now = lab.now + 2_000_000
      lab.propose(1)
      for number in 1...3 where lab[number].deadline <= lab.now { lab.handle(number, .tick) }
      repeat {
        late += lab.letters.filter { $0.to == n2 || $0.from == n2 }
          .map { (lab.now + 3_000_000, $0) }
        lab.letters.removeAll { $0.to == n2 || $0.from == n2 }
      } while lab.deliverOne() != nil
      let due = late.filter { $0.due <= lab.now }
      late.removeAll { $0.due <= lab.now }
      for (_, letter) in due {
        lab.handle(Int(letter.to.low), .received(letter.message, from: letter.from))
      }
    }
    #expect(lab[2].log.lastIndex < lab[1].log.lastIndex && lab[1].commit > 400)
    #expect(!lab[2].isInDoubt)
  }
}
