package import ClusterProtocol
import LogState
import Mutants
import Protobuf
import CommitLog
package import Raft

/// Routes the events about members to the parts in `Members`.
extension Replica {
  /// Changes the membership by at most one voter (rule 19).
  func changeMembers(_ change: MembershipChange) throws(CommandRefusal) {
    var entry: MembersEntry
    do throws(MembershipRefusal) {
      entry = MembersEntry(
        try change.applied(
          to: latest.members, featureLevel: latest.featureLevel, leader: id,
          hasCaughtUp: mayVote, fitness: fitness(of:)))
    } catch {
      if case .majorityAtRisk = error, lacksMajorityWithSpace { throw .diskFull }
      throw .membership(error)
    }
    // The new members commit the change. A new address may bring a silent one back.
    if spaceShortage(among: entry.members) != nil,
      entry.members.map(\.address) == latest.members.map(\.address)
        || entry.members.count != latest.members.count
    {
      throw .diskFull
    }
    entry.members = sharedRetention.storing(in: entry.members, after: latest.members)
    do throws(RaftRefusal) {
      try core.check(change: entry.membership)
    } catch {
      throw .raft(error)
    }
    guard !diskQueue.isBlocked else { throw .diskFull }
    let index = latest.tail.nextIndex
    submit(
      control(.configuration, entry.serialized()),
      memberships: [StoredMembership(index: index, membership: entry.membership)])
  }

  private func mayVote(_ node: NodeID) -> Bool {
    core.hasCaughtUp(node) && fitness(of: node).allows(.acknowledge)
  }

  /// Whether this leader should hand over to `node` of its own accord.
  func mayTakeOver(_ node: NodeID) -> Bool { core.mayLead(node) && core.hasCaughtUp(node) }

  /// Lets a complete voter lead in place of this one.
  func yieldLeadership() {
    guard core.role == .leader,
      let successor = core.membership.voters.first(where: mayTakeOver)
    else { return }
    perform(core.handle(.transfer(to: successor), at: now))
  }

  func promoteLearners() {
    guard core.role == .leader,
      let next = promotion.next(of: latest.members, at: now, hasCaughtUp: mayVote)
    else { return }
    // If the change is not possible now, a later tick retries it.
    try? changeMembers(.set(latest.members.promoting(next)))
  }

  /// Transfers leadership to `node`; if that is nil, to the fit voter with the most entries.
  package func transferLeadership(to node: NodeID?, at now: Instant) -> [ReplicaEffect] {
    guard let successor = node ?? (core.isHandingOver ? nil : core.successor) else { return [] }
    return handle(.transfer(to: successor), at: now)
  }

  // MARK: Retention

  /// The longest retention of all members.
  package var retention: RetentionDefaults { sharedRetention.inForce(among: latest.members) }

  /// On the leader: the names of the members with other settings for retention.
  package var otherDefaults: [String] { sharedRetention.others }

  func storeRetention() {
    guard core.role == .leader, case let members = latest.members else { return }
    sharedRetention.compare(members)
    guard members.count > 1, sharedRetention.storing(in: members, after: members) != members
    else { return }
    // If the change is not possible now, a later tick retries it.
    try? changeMembers(.set(members))
  }

  // MARK: Feature levels

  var commonLevel: UInt32 {
    if Mutant.levelWithoutAll.isOn { return settings.featureLevel }
    return upgrade.commonLevel(of: latest.members, hasCaughtUp: core.hasCaughtUp)
  }

  func finishUpgrade() {
    let level = core.role == .leader ? commonLevel : 0
    guard upgrade.isDue(from: latest.featureLevel, to: level, at: now), core.canPropose,
      diskFullError == nil
    else { return }
    propose(.level, LevelEntry(level))
  }

  // MARK: Without a leader

  package var leaderAbsence: LeaderAbsence? { leaderSearch.absence }

  /// Handles a change of the connections to another server. If the leader's process has ended, the next election starts
  /// at once (rule 45).
  package func note(_ event: LinkEvent, of node: NodeID, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      let finding = processes.note(event, of: node)
      if finding != .hasStreams { space.cluster.lostConnection(to: node) }
      if finding == .ended || finding == .hasNoStreams && Mutant.electsWithoutProof.isOn {
        perform(core.handle(.processEnded(node), at: self.now))
      } else if case .closed = event, finding == .hasNoStreams, core.leader == node {
        effects.append(.probe(node))
      }
    }
  }

  @inline(__always)
  func checkLeader() {
    if core.leader != nil, !leaderSearch.isRunning { return }
    // A server with a failed disk does not ask: it ignores all messages, so it could not follow a leader.
    let searches = core.leader == nil && diskFailure == nil
    emit(searches ? leaderSearch.search(among: latest.members, at: now) : leaderSearch.end())
  }

  /// Handles the answer of the other servers: the members with their leader first, or nil if no server knows a leader.
  package func heard(of members: [Member]?, at now: Instant) -> [ReplicaEffect] {
    within(now) { emit(leaderSearch.heard(members, members: latest.members)) }
  }
}
