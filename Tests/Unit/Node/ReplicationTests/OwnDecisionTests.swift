import ClusterProtocol
import CommitLog
import LogState
import Maintenance
import Raft
import Replication
import TestReplicas
import Testing

/// What a server does without a request.
@Suite struct OwnDecisionTests {
  // MARK: Members

  @Test func `a learner that wants a vote gets it when it has caught up, and no earlier`() throws {
    let group = try Group(4, initialMembers: 3)
    let leader = try #require(group.leader)
    for value in 0..<50 { group.propose(leader, [UInt8](repeating: UInt8(value), count: 100)) }
    group.cutOff = [4]
    group.change(leader, voters: 3, learners: 1, wantVotes: true)
    group.run(milliseconds: 1_000)
    #expect(group[leader].latest.members.map(\.isLearner) == [false, false, false, true])
    group.cutOff = []
    group.run(milliseconds: 2_000) { group[leader].core.membership.voters.count == 4 }
    #expect(group[leader].latest.members == group.members(voters: 4))
  }

  @Test func `leadership goes to the voter with the most complete log`() throws {
    let group = try Group()
    let leader = try #require(group.leader)
    let others = [1, 2, 3].filter { $0 != leader }
    group.cutOff = [others[0]]
    group.propose(leader, [1])
    let effects = group[leader].transferLeadership(to: nil, at: group.now)
    let heirs = effects.compactMap { effect -> UInt64? in
      guard case .send(let packet, let node) = effect, case .timeoutNow = packet.message else {
        return nil
      }
      return node.low
    }
    #expect(heirs == [UInt64(others[1])])
  }

  // MARK: Without a leader

  @Test func `a server without contact to the leader asks the others, and reports who leads`()
    throws
  {
    let group = try Group()
    let leader = try #require(group.leader)
    let away = leader % 3 + 1
    #expect(group[away].leaderAbsence == nil)
    group.cutOff = [away]
    group.run(milliseconds: 10_000) { group[away].leaderAbsence != nil }
    let members = group[away].latest.members
    let known = members.led(by: NodeID(low: UInt64(leader)))
    #expect(group[away].leaderAbsence == .cutOffFromLeader(members: known))
    #expect(group[leader].leaderAbsence == nil)
    group.cutOff = []
    group.run(milliseconds: 2_000) { group[away].leaderAbsence == nil }
    #expect(group[away].leaderAbsence == nil)
  }

  @Test func `if no server knows a leader, each one reports that writes have stopped`() throws {
    let group = try Group()
    group.cutOff = [1, 2, 3]
    group.silent = [1, 2, 3]
    group.run(milliseconds: 10_000)
    #expect(
      (1...3).map { group[$0].leaderAbsence } == [.writesStopped, .writesStopped, .writesStopped])
    group.cutOff = []
    group.run(milliseconds: 5_000) { group.leader != nil }
    group.run(milliseconds: 500)
    #expect((1...3).allSatisfy { group[$0].leaderAbsence == nil })
  }

  @Test func `a removed server learns who leads`() throws {
    let group = try Group()
    let leader = try #require(group.leader)
    let removed = leader % 3 + 1
    let change = MembershipChange.remove(name: "n\(removed)", responding: nil, evenLeader: false)
    #expect(group.change(leader, change) == .done)
    group.run(milliseconds: 10_000) { group[removed].leaderAbsence != nil }
    let known = group[leader].latest.members.led(by: NodeID(low: UInt64(leader)))
    #expect(group[removed].leaderAbsence == .cutOffFromLeader(members: known))
    // Whether writes have stopped is not its concern, so without answers it reports nothing.
    group.silent = [1, 2, 3]
    group.run(milliseconds: 10_000) { group[removed].leaderAbsence == nil }
    #expect(group[removed].leaderAbsence == nil)
  }

  // MARK: Writes

  @Test func `a leader reports stalled commits if its followers respond but do not write`() throws {
    let group = try Group()
    let leader = try #require(group.leader)
    let others = [1, 2, 3].filter { $0 != leader }
    group.run(milliseconds: 6_000)
    #expect(!group[leader].isCommitStalled)
    for follower in others { group.hold(follower, true) }
    group.propose(leader, [1])
    group.run(milliseconds: 4_000)
    #expect(!group[leader].isCommitStalled)
    group.run(milliseconds: 1_100)
    #expect(group[leader].isCommitStalled)
    group.hold(others[0], false)
    group.run(milliseconds: 100)
    #expect(!group[leader].isCommitStalled)
  }

  // MARK: Retention

  private static let failure = CommitLogError.io(file: "checkpoint", call: "fdatasync", code: 5)
  private static let segment = RetentionResult.removed(
    RetentionStep(cause: .bytes, removed: 0..<10, bytes: 100), through: 0)

  /// Results of retention runs, how many of them are reported, and whether the next one follows
  /// at once.
  @Test func `retention continues after a failure, which is reported once`() throws {
    let group = try Group(1)
    group.run(milliseconds: 1_100)
    let node = group[1]
    let looks: [(Result<RetentionResult, CommitLogError>, told: Int, goesOn: Bool)] = [
      (.success(Self.segment), 1, true), (.failure(Self.failure), 1, true),
      (.failure(Self.failure), 0, false), (.failure(.diskFull(file: "meta")), 0, false),
      (.success(.nothing), 0, false), (.failure(Self.failure), 1, true),
    ]
    var now = group.now
    for (result, told, goesOn) in looks {
      let effects = node.finish(.retention(result), at: now)
      let count = effects.count {
        switch $0 {
        case .maintained(.removed), .maintained(.retentionFailed): true
        default: false
        }
      }
      #expect(count == told, "\(result)")
      #expect(isLooking(node.endTurn(at: now)) == goesOn, "\(result)")
      guard !goesOn else { continue }
      now = now + 1_000_000_000
      #expect(node.deadline <= now)
      #expect(isLooking(node.endTurn(at: now)))
    }
  }

  @Test func `a request to delete old segments waits for a retention run that starts after it`()
    throws
  {
    let group = try Group(1)
    group.run(milliseconds: 1_100)
    let (node, now) = (group[1], group.now)
    #expect(!isAnswered(7, node.request(.removeBeforeStart, id: 7, at: now)))
    #expect(!isAnswered(7, node.finish(.retention(.success(.nothing)), at: now)))
    #expect(isLooking(node.endTurn(at: now)))
    #expect(!isAnswered(7, node.finish(.retention(.success(Self.segment)), at: now)))
    #expect(isLooking(node.endTurn(at: now)))
    #expect(isAnswered(7, node.finish(.retention(.success(.nothing)), at: now)))
  }

  @Test func `paused maintenance starts no job, and is idle only after a later run`() throws {
    let group = try Group(1)
    group.run(milliseconds: 100)
    let (node, now) = (group[1], group.now)
    node.maintenance.isPaused = true
    node.maintenance.recheck(at: now)
    #expect(!isLooking(node.endTurn(at: now)) && node.deadline > now)
    node.maintenance.isPaused = false
    for isRechecked in [true, false] {
      #expect(isLooking(node.endTurn(at: now)) && node.maintenance.isRunningJob)
      if isRechecked { node.maintenance.recheck(at: now) }
      _ = node.finish(.retention(.success(.nothing)), at: now)
      #expect(node.maintenance.idleIndex == (isRechecked ? nil : node.applied.position.index))
    }
  }

  private func isLooking(_ effects: [ReplicaEffect]) -> Bool {
    effects.contains { if case .maintain(.retention) = $0 { true } else { false } }
  }

  private func isAnswered(_ id: UInt64, _ effects: [ReplicaEffect]) -> Bool {
    effects.contains { if case .resolved(id, .done) = $0 { true } else { false } }
  }
}
