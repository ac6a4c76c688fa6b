import Raft
import Testing

@Suite struct FitnessTests {
  private let n2 = Lab.node(2)
  private let n3 = Lab.node(3)
  private let stopping = Fitness().with(.stopping)

  private func elected() -> Lab {
    var lab = Lab(voters: 3)
    lab.elect(1)
    return lab
  }

  @Test func `rule 60: a server that may be chosen may campaign, and a ready one serves reads`() {
    for bits in 0..<UInt32(1) << Fitness.Condition.allCases.count {
      let fitness = Fitness(bits: bits)
      #expect(!fitness.allows(.lead) || fitness.allows(.campaign))
      #expect(!fitness.allows(.takeClients) || fitness.allows(.serveReads))
    }
  }

  @Test func `rule 60: conditions of a later version are ignored`() {
    #expect(Fitness(bits: 1 << 31).allows(.lead))
  }

  @Test(arguments: [Fitness.Condition.stopping, .diskHangs, .diskFailed, .incomplete, .inDoubt])
  func `rule 60: an unfit follower is never chosen`(condition: Fitness.Condition) {
    for (unfit, fit) in [(2, 3), (3, 2)] {
      var lab = elected()
      lab.handle(1, .reported(Fitness().with(condition), by: Lab.node(unfit)))
      lab.handle(1, .transfer(to: Lab.node(unfit)))
      #expect(lab[1].canPropose)
      lab.handle(1, .diskStalled(true))
      lab.deliver()
      #expect(lab[fit].role == .leader)
    }
  }

  @Test func `rule 60: a stopping server votes, but does not campaign`() {
    var lab = elected()
    lab.handle(2, .stopping)
    lab.crash(1)
    lab.handle(2, .received(.timeoutNow(term: 1), from: Lab.node(1)))
    lab.timeout(2)
    #expect(lab[2].role == .follower && lab[2].hard.term == 1)
    lab.run(nanoseconds: 2_000_000_000)
    #expect(lab[3].role == .leader)
  }

  @Test func `rule 60: the only voter leads until its stop has ended`() {
    var lab = Lab(voters: 1)
    lab.elect(1)
    for event in [Event.stopping, .diskStalled(true), .diskStalled(false)] { lab.handle(1, event) }
    lab.elect(1)
    #expect(lab[1].canPropose)
  }

  @Test func `rule 60: a transfer ends when its target begins to stop`() {
    var lab = elected()
    lab.hold(2, true)
    lab.propose(1)
    lab.handle(1, .transfer(to: n2))
    #expect(!lab[1].canPropose)
    lab.handle(1, .reported(stopping, by: n2))
    #expect(lab[1].canPropose)
  }

  @Test func `rule 60: a stopping leader hands over as soon as a follower is fit`() {
    var lab = elected()
    for node in [n2, n3] { lab.handle(1, .reported(stopping, by: node)) }
    lab.handle(1, .stopping)
    lab.deliver()
    #expect(lab[1].canPropose)
    lab.handle(1, .reported(Fitness(), by: n3))
    lab.deliver()
    #expect(lab[3].role == .leader)
  }

  @Test(arguments: [1, 3])
  func `rule 61: a leader hands over only when its whole log is committed`(last: Int) {
    var lab = elected()
    for slow in [1, 3] { lab.hold(slow, true) }
    lab.propose(1)
    lab.handle(1, .transfer(to: n2))
    lab.deliver()
    #expect(lab[1].role == .leader && lab[1].match(of: n2) == 2 && lab[2].hard.term == 1)
    lab.hold(last, false)
    lab.deliver()
    #expect(lab[2].role == .leader)
  }

  @Test func `rule 61: after a slow commit the successor still has a whole election timeout`() {
    var lab = elected()
    let timeout = lab[1].settings.electionTimeout.lowerBound
    for slow in [1, 3] { lab.hold(slow, true) }
    lab.propose(1)
    lab.handle(1, .transfer(to: n2))
    lab.run(nanoseconds: timeout * 3 / 4)
    lab.cutOff = [n2]
    lab.hold(1, false)
    lab.run(nanoseconds: timeout * 3 / 4)
    #expect(lab[1].role == .leader && !lab[1].canPropose)
    lab.run(nanoseconds: timeout / 2)
    #expect(lab[1].canPropose)
  }

  @Test func `rule 61: responses of other servers do not prolong a transfer`() {
    var lab = elected()
    let timeout = lab[1].settings.electionTimeout.lowerBound
    lab.cutOff = [n2]
    lab.handle(1, .transfer(to: n2))
    #expect(!lab[1].canPropose)
    for _ in 0..<3 {
      // The leader probes, and gets a response.
      lab.handle(1, .disconnected(n3))
      lab.run(nanoseconds: timeout / 2)
    }
    #expect(lab[1].canPropose)
  }

  @Test func `rule 61: a leader that removes itself appends nothing more`() throws {
    var lab = elected()
    try lab.change(1, to: Membership(voters: [n2, n3]))
    #expect(lab[1].role == .leader && !lab[1].canPropose)
    lab.deliver()
    #expect(lab[1].role == .follower && lab[1].commit == lab[1].log.lastIndex)
  }
}
