import Raft
import Testing

/// Tests of the rules of replication, commit and reads in docs/internals/raft-rules.md.
@Suite struct ReplicationRuleTests {
  private let n1 = Lab.node(1)
  private let n2 = Lab.node(2)
  private let n3 = Lab.node(3)

  private func led(_ voters: Int = 3) -> Lab {
    var lab = Lab(voters: voters)
    lab.elect(1)
    return lab
  }

  private func matches(_ lab: Lab, from: NodeID) -> [UInt64] {
    lab.letters.compactMap { letter in
      guard letter.from == from, case .appendResponse(let answer) = letter.message,
        case .matches(let index) = answer.outcome
      else { return nil }
      return index
    }
  }

  @Test func `a waived commit notice comes with the next entries, after a delay, or for a read`() {
    var lab = led()
    lab[2].waivesNotice = true
    for index: UInt64 in 2...3 {
      lab.propose(1)
      lab.deliver()
      #expect(lab.desks.map(\.committed) == [index, index - 1, index])
    }
    lab.run(nanoseconds: lab[1].settings.noticeDelay)
    #expect(lab[2].commit == 3)
    lab.hold(2, true)
    lab.propose(1)
    lab.deliver()
    lab.handle(2, .read(id: 1))
    lab.deliver()
    lab.hold(2, false)
    lab.deliver()
    #expect(lab[2].commit == 4)
  }

  @Test func `rule 6: a follower acknowledges only entries that are on its disk`() {
    var lab = led()
    lab.hold(2, true)
    lab.propose(1, 3)
    lab.deliver { $0.to == n2 }
    #expect(lab[2].log.lastIndex == 4 && matches(lab, from: n2).allSatisfy { $0 <= 1 })
    lab.hold(2, false)
    #expect(matches(lab, from: n2).last == 4)
  }

  @Test func `rule 7: the leader counts itself only up to what is on its own disk`() {
    var lab = led()
    lab.crash(3)
    lab.hold(1, true)
    lab.propose(1, 3)
    lab.deliver()
    #expect(lab[1].commit == 1)
    lab.hold(1, false)
    #expect(lab[1].commit == 4)
  }

  @Test func `rule 7: entries can commit before the leader's own write, and are applied after it`()
  {
    var lab = led()
    lab.hold(1, true)
    lab.propose(1, 3)
    lab.deliver()
    #expect(lab[1].commit == 4 && lab.desks[0].committed == 1)
    lab.hold(1, false)
    #expect(lab.desks[0].committed == 4)
  }

  @Test func `rule 8: a leader whose disk has failed steps down and takes no further part`() {
    var lab = led()
    lab.handle(1, .diskFailed)
    #expect(lab[1].role == .follower && !lab[1].canPropose)
    lab.deliver()
    #expect(lab[2].role == .leader || lab[3].role == .leader)
    lab.run(nanoseconds: 2_000_000_000)
    #expect(lab[1].hard.term == 1, "a server with a failed disk ignores all messages")
    #expect(lab[1].log.lastIndex == 1)
  }

  /// Figure 8 of the paper: a majority has entry 2, but it is of an earlier term.
  @Test func `rule 9: an entry of an earlier term is not committed by counting replicas`() {
    var lab = led(5)
    lab.cutOff = [n3, Lab.node(4), Lab.node(5)]
    lab.propose(1)
    lab.deliver()
    lab.crash(1)
    lab.cutOff = []
    lab.maxEntries = 1
    lab.timeout(2)
    lab.deliver { if case .append = $0.message { false } else { true } }
    #expect(lab[2].role == .leader)
    // Each follower rejects the new leader's entry 3, and then gets entry 2 alone.
    for number in 3...5 {
      _ = lab.deliverOne { letter in
        if case .append = letter.message { letter.to == Lab.node(number) } else { false }
      }
    }
    lab.deliver { letter in
      guard case .append(let request) = letter.message else { return true }
      return request.lastIndex <= 2
    }
    #expect(lab[2].followers.count { $0.match == 2 } == 3 && lab[2].commit == 1)
    lab.deliver()
    #expect(lab[2].commit == 3)
  }

  @Test func `rule 10: a new leader appends an entry at once, and a single voter also commits it`()
  {
    var lab = Lab(voters: 1)
    lab.timeout(1)
    #expect(lab[1].role == .leader && lab[1].log.last == LogPosition(term: 1, index: 1))
    #expect(lab[1].commit == 1)
  }

  @Test
  func `rule 10: no read and no membership change before the leader has committed in its term`() {
    var lab = Lab(voters: 3)
    lab.timeout(1)
    lab.deliver { letter in
      if case .append = letter.message { false } else { true }
    }
    #expect(lab[1].role == .leader)
    #expect(lab[1].commit == 0)
    lab.handle(1, .read(id: 1))
    lab.deliver { letter in
      if case .append = letter.message { false } else { true }
    }
    #expect(lab.desks[0].reads[1] == nil)
    #expect(throws: RaftRefusal.notReady) {
      try lab[1].check(change: Membership(voters: [n1, n2]))
    }
    lab.deliver()
    #expect(lab.desks[0].reads[1] == .some(1))
  }

  @Test func `rule 11: a late AppendEntries with fewer entries removes nothing`() {
    var lab = led()
    lab.propose(1, 3)
    let early = AppendRequest(
      term: 1, session: 1, previous: LogPosition(term: 1, index: 1),
      runs: [TermRun(term: 1, count: 1)], commit: 1)
    lab.deliver()
    #expect(lab[2].log.lastIndex == 4)
    lab.handle(2, .received(.append(early), from: n1))
    #expect(lab[2].log.lastIndex == 4)
  }

  @Test func `rule 12: a follower commits only up to the last entry that the message confirms`() {
    var lab = led()
    // n2 has entries of term 1 that no other server has.
    lab.cutOff = [n3]
    lab.hold(1, true)
    lab.propose(1, 3)
    lab.deliver { $0.to == n2 }
    #expect(lab[2].log.lastIndex == 4)
    lab.letters = []
    let other = AppendRequest(
      term: 9, session: 1, previous: LogPosition(term: 1, index: 1), commit: 4)
    lab.handle(2, .received(.append(other), from: n3))
    #expect(lab[2].commit == 1)
  }

  @Test func `rule 13: a process stops before it removes a committed entry`() async {
    await #expect(processExitsWith: .failure) {
      var lab = Lab(voters: 3)
      lab.elect(1)
      lab.propose(1, 3)
      lab.deliver()
      let wrong = AppendRequest(
        term: 9, session: 1, previous: LogPosition(term: 1, index: 1),
        runs: [TermRun(term: 8, count: 1)], commit: 1)
      lab.handle(2, .received(.append(wrong), from: Lab.node(3)))
    }
  }

  @Test func `rule 14: a response to an earlier replication session changes nothing`() {
    var lab = led()
    lab.propose(1, 3)
    lab.deliver()
    lab.handle(1, .disconnected(n2))
    let late = AppendResponse(term: 1, session: 1, outcome: .matches(2))
    lab.handle(1, .received(.appendResponse(late), from: n2))
    lab.deliver()
    #expect(lab[1].followers.first { $0.node == n2 }?.match == 4)
    lab.handle(1, .received(.appendResponse(late), from: n2))
    #expect(lab[1].followers.first { $0.node == n2 }?.match == 4)
  }

  @Test func `rule 14: a follower that has lost acknowledged entries gets them again`() {
    var lab = led()
    lab.propose(1, 5)
    lab.deliver()
    lab.crash(2)
    lab.start(2, losing: 4)
    lab.propose(1)
    lab.run(nanoseconds: 200_000_000)
    #expect(lab[2].log.lastIndex == 7 && !lab[2].isInDoubt)
  }

  @Test func `rule 18: a read is not confirmed by a response to an earlier heartbeat`() {
    var lab = led()
    lab.letters = []
    lab.cutOff = [n1]
    lab.handle(1, .read(id: 1))
    lab.deliver()
    // A late response to an earlier heartbeat.
    let old = HeartbeatResponse(term: 1, round: 1)
    lab.handle(1, .received(.heartbeatResponse(old), from: n2))
    #expect(lab.desks[0].reads[1] == nil)
    lab.run(nanoseconds: 400_000_000)
    #expect(lab.desks[0].reads[1] == .some(nil), "the read fails when n1 steps down")
  }

  @Test func `rule 18: a read on a follower gets the leader's commit index`() {
    var lab = led()
    lab.propose(1, 4)
    lab.deliver()
    lab.handle(3, .read(id: 5))
    lab.deliver()
    #expect(lab.desks[2].reads[5] == .some(5))
  }

  @Test func `rule 18: a follower sends one request for many reads, and a new one for later reads`()
  {
    var lab = led()
    lab.handle(3, .read(id: 5))
    // The leader has confirmed its commit index. It commits more before the response arrives.
    lab.deliver { !$0.isReadIndexResponse }
    lab.propose(1, 4)
    lab.deliver { !$0.isReadIndexResponse }
    for id in 6...9 as ClosedRange<UInt64> { lab.handle(3, .read(id: id)) }
    #expect(lab.letters.count == 1, "only the response to the first request is on its way")
    _ = lab.deliverOne()
    #expect(lab.desks[2].reads == [5: 1])
    #expect(lab.letters.count == 1, "the other reads share one request")
    lab.deliver()
    #expect(lab.desks[2].reads == [5: 1, 6: 5, 7: 5, 8: 5, 9: 5])
  }

  @Test func `rule 18: a lost read index request is sent again`() {
    var lab = led()
    lab.propose(1, 4)
    lab.deliver()
    lab.handle(3, .read(id: 5))
    lab.letters.removeAll()
    lab.run(nanoseconds: 250_000_000)
    #expect(lab.desks[2].reads[5] == nil)
    lab.run(nanoseconds: 100_000_000)
    #expect(lab.desks[2].reads[5] == .some(5))
  }

  @Test func `rule 19: one voter changes at a time, and one change is in progress at a time`()
    throws
  {
    var lab = led()
    #expect(throws: RaftRefusal.notOneStep) {
      try lab[1].check(change: Membership(voters: [n1]))
    }
    lab.cutOff = [n2, n3]
    try lab.change(1, to: Membership(voters: [n1, n2]))
    #expect(throws: RaftRefusal.changeInProgress) {
      try lab[1].check(change: Membership(voters: [n1, n2, n3]))
    }
    // The change itself needs a majority of the new membership, which is both of two.
    lab.deliver()
    #expect(lab[1].commit == 1)
  }

  @Test func `rule 19: a membership ends when its log entry is removed`() throws {
    var lab = led()
    lab.cutOff = [n1]
    try lab.change(1, to: Membership(voters: [n1, n2]))
    #expect(lab[1].membership.voters == [n1, n2])
    lab.run(nanoseconds: 1_500_000_000)
    let leader = lab[2].role == .leader ? 2 : 3
    #expect(lab[leader].role == .leader)
    lab.cutOff = []
    lab.run(nanoseconds: 500_000_000)
    #expect(lab[1].membership.voters == [n1, n2, n3])
  }

  @Test func `rule 21: a snapshot replaces the log, and replication continues after it`() {
    var lab = led()
    lab.propose(1, 9)
    lab.crash(3)
    lab.deliver()
    lab.handle(1, .compacted(through: 8))
    lab.start(3)
    lab.handle(1, .disconnected(n3))
    lab.deliver()
    #expect(lab.lines.contains("n1 must send an image to n3"))
    let position = LogPosition(term: 1, index: 8)
    #expect(lab[3].log.lastIndex == 10 && lab[3].log.before == position)
    #expect(lab[1].followers.contains { $0.node == n3 && $0.match == 10 })
  }

  @Test func `rule 21: a server that has the snapshot's last entry keeps its log`() {
    var lab = led()
    lab.propose(1, 9)
    lab.deliver()
    let part = SnapshotChunk(
      term: 1, session: 99, position: LogPosition(term: 1, index: 8), start: 0, isLast: true)
    lab.handle(3, .received(.snapshot(part), from: n1))
    #expect(lab[3].log.before == .start && lab[3].log.lastIndex == 10)
  }

  @Test
  func `rule 21: while it installs a snapshot, a server takes no entries and never campaigns`() {
    var lab = led()
    lab.propose(1, 2)
    lab.deliver()
    lab.cutOff = [n3]
    lab.handle(3, .installing)
    let request = AppendRequest(
      term: 1, session: 99, previous: LogPosition(term: 1, index: 3),
      runs: [TermRun(term: 1, count: 1)], commit: 3)
    lab.handle(3, .received(.append(request), from: n1))
    #expect(lab[3].log.lastIndex == 3)
    lab.run(nanoseconds: 3_000_000_000)
    #expect(lab[3].role == .follower)
    lab.handle(3, .snapshotFailed)
    lab.run(nanoseconds: 3_000_000_000)
    #expect(lab[3].role == .preCandidate)
  }

  @Test func `a snapshot without a response is sent again`() {
    var lab = led()
    lab.propose(1, 9)
    lab.crash(3)
    lab.deliver()
    lab.handle(1, .compacted(through: 8))
    lab.cutOff = [n3]
    lab.start(3)
    lab.handle(1, .disconnected(n3))
    lab.run(nanoseconds: 5_000_000_000)
    #expect(lab.lines.count { $0 == "n1 must send an image to n3" } >= 2)
  }

  @Test func `rule 22: a follower applies committed entries when they are on its own disk`() {
    var lab = led()
    lab.hold(2, true)
    lab.propose(1, 3)
    lab.deliver()
    #expect(lab[1].commit == 4 && lab[2].commit <= 4 && lab.desks[1].committed == 1)
    lab.hold(2, false)
    lab.run(nanoseconds: 60_000_000)
    #expect(lab.desks[1].committed == 4)
  }

  @Test func `the number of unanswered AppendEntries to a follower is limited`() {
    var settings = RaftSettings()
    settings.windowMessages = 4
    var lab = Lab(voters: 3, settings: settings)
    lab.maxEntries = 1
    lab.elect(1)
    lab.letters = []
    lab.propose(1, 50)
    let appends = lab.letters.filter { letter in
      if case .append = letter.message { letter.to == n2 } else { false }
    }
    #expect(appends.count == 4)
    lab.deliver()
    #expect(lab[2].log.lastIndex == 51)
  }

  @Test func `the last entry in common with a diverged follower is found in a few steps`() {
    var lab = led(5)
    lab.cutOff = [n1]
    for _ in 0..<3 { lab.propose(1, 50) }
    lab.run(nanoseconds: 1_500_000_000)
    let leader = (2...5).first { lab[$0].role == .leader } ?? 2
    lab.propose(leader, 500)
    lab.deliver()
    lab.cutOff = []
    lab.lines = []
    lab.run(nanoseconds: 400_000_000)
    #expect(lab[1].log == lab[leader].log)
    let conflicts = lab.lines.count { $0.contains("conflict") }
    #expect(conflicts <= 3, "\(conflicts) conflicts")
  }

  @Test func `a leader whose disk hangs hands over its leadership`() {
    var lab = led()
    lab.propose(1)
    lab.handle(1, .diskStalled(true))
    lab.deliver()
    #expect(lab[1].role == .follower && lab[1].leader != nil && lab[1].leader != n1)
    for _ in 0..<3 { lab.timeout(1) }
    #expect(lab[1].role == .follower)
  }
}

extension Lab.Letter {
  fileprivate var isReadIndexResponse: Bool {
    if case .readIndexResponse = message { true } else { false }
  }
}
