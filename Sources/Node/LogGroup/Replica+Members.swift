package import ClusterProtocol
import LogState
import Protobuf
import CommitLog
package import Raft

/// The result of asking other servers for the leader, after this server has known none for a long time.
package enum LeaderAbsence: Equatable, Sendable {
  /// No other server knows a leader either.
  case writesStopped
  /// The cluster has a leader, which has removed this server or cannot reach it. `members` starts with the leader.
  case cutOffFromLeader(members: [Member])
}

/// A requested change of the group's members.
package enum MembershipChange: Sendable {
  /// Replace the list of members.
  case set([Member])
  /// Add a server, first as a learner, or change a member's address, or what a learner is for. `featureLevel`: the highest that the server
  /// supports.
  case add(Member, featureLevel: UInt32)
  /// Turn a learner into a voter, if it has caught up with the leader's log.
  case promote(name: String)
  /// Remove a member. `responding` are the voters that reply to the leader; they must be a majority of the remaining
  /// voters (nil: no check). `evenLeader` permits removing the leader.
  case remove(name: String, responding: Set<NodeID>?, evenLeader: Bool)
}

/// Why a membership change is rejected.
package enum MembershipRefusal: Error, Equatable, Sendable {
  case notMember
  /// The member already has the requested role or address.
  case isAlready
  /// A member with another data folder already uses the name.
  case nameTaken
  case notCaughtUp
  /// The server does not support the group's feature level.
  case tooOld(level: UInt32)
  case lastVoter
  /// The server to remove is the leader. Its leadership should be transferred first.
  case leads
  case majorityAtRisk(up: Int, voters: Int, down: [String])
}

/// Membership changes, leadership transfer, and the search for a leader.
extension Replica {
  /// Changes the membership by at most one voter (rule 19).
  func changeMembers(_ change: MembershipChange) throws(CommandRefusal) {
    let entry: MembersEntry
    do throws(MembershipRefusal) {
      entry = MembersEntry(try members(after: change))
    } catch {
      throw .membership(error)
    }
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

  private func members(
    after change: MembershipChange
  ) throws(MembershipRefusal) -> [Member] {
    var members = latest.members
    func place(of name: String) throws(MembershipRefusal) -> Int {
      guard let place = members.firstIndex(where: { $0.hasName(name) }) else {
        throw .notMember
      }
      return place
    }
    switch change {
    case .set(let new): members = new
    case .add(let server, let level):
      // `ClusterAdministrator.add` relies on these refusals when it calls `ClusterFolder.prepareForOtherMembers`.
      guard level >= latest.featureLevel else { throw .tooOld(level: latest.featureLevel) }
      if let place = members.firstIndex(where: { $0.id == server.id }) {
        var member = members[place]
        member.address = server.address
        // `distlogd recover` knows no name for a server that its log does not list.
        if member.name.isEmpty { member.name = server.name }
        // An operator may add a learner that has joined by itself, to make it a voter soon or never.
        if member.isLearner, !server.mayVote {
          member.wantsVote = server.wantsVote
          member.mayVote = false
        }
        guard member != members[place] else { throw .isAlready }
        members[place] = member
      } else {
        guard !members.contains(where: { $0.hasName(server.name) }) else { throw .nameTaken }
        members.append(server)
      }
    case .promote(let name):
      let member = members[try place(of: name)]
      guard member.isLearner else { throw .isAlready }
      guard hasCaughtUp(member.id, at: now) else { throw .notCaughtUp }
      members = members.promoting(member.id)
    case .remove(let name, let responding, let evenLeader):
      let member = members.remove(at: try place(of: name))
      let voters = members.filter { !$0.isLearner }
      guard !voters.isEmpty else { throw .lastVoter }
      if !member.isLearner, let responding {
        let down = voters.filter {
          $0.id != id && !responding.contains($0.id) || isIncomplete($0.id)
        }
        guard voters.count - down.count > voters.count / 2 else {
          throw .majorityAtRisk(
            up: voters.count - down.count, voters: voters.count, down: down.map(\.name))
        }
      }
      guard member.id != id || evenLeader else { throw .leads }
    }
    return members
  }

  /// Turns the next learner into a voter: one that was added for that purpose or, if the group needs voters, one that has
  /// joined by itself.
  func promoteLearners() {
    guard core.role == .leader else { return }
    let ready = latest.members.filter { $0.isLearner && hasCaughtUp($0.id, at: now) }
    caughtUpSince = Dictionary(
      uniqueKeysWithValues: ready.map { ($0.id, caughtUpSince[$0.id] ?? now) })
    guard let next = ready.first(where: \.wantsVote) ?? neededVoter(among: ready) else { return }
    // If the change is not possible now, a later tick retries it.
    try? changeMembers(.set(latest.members.promoting(next.id)))
  }

  /// The joined learner to promote next; nil if the number of voters stays as it is. An even number survives the loss of
  /// no more voters than the odd one below it, so learners are promoted in pairs, or singly to make the number odd.
  private func neededVoter(among ready: [Member]) -> Member? {
    let waiting = ready.filter { member in
      member.mayVote
        && now.since(caughtUpSince[member.id] ?? now) >= settings.promotionDelay
    }
    let voters = latest.members.count { !$0.isLearner }
    // The second of a pair is promoted when the change for the first one is committed.
    let needed = voters % 2 == 0 ? 1 : 2
    return voters + needed <= settings.maxVoters && waiting.count >= needed ? waiting.first : nil
  }

  /// Whether a follower lags so little that commits would not have to wait for it as a voter.
  func hasCaughtUp(_ node: NodeID, at now: Instant) -> Bool {
    guard let follower = core.followers.first(where: { $0.node == node }) else { return false }
    return !isIncomplete(node) && follower.state == "replicate"
      && follower.match + Self.smallLag >= core.log.lastIndex
      && now.since(follower.lastHeard) < settings.raft.electionTimeout.lowerBound
  }

  /// Maximum lag of a follower that has caught up, in entries.
  private static var smallLag: UInt64 { 16 }

  /// Transfers leadership to `node`; if that is nil, to the complete voter with the most entries.
  package func transferLeadership(to node: NodeID?, at now: Instant) -> [ReplicaEffect] {
    let voters = core.followers.filter { core.membership.isVoter($0.node) }
    let best = voters.max {
      (isIncomplete($0.node) ? 0 : $0.match) < (isIncomplete($1.node) ? 0 : $1.match)
    }
    guard let successor = node ?? best?.node else { return [] }
    return handle(.transfer(to: successor), at: now)
  }

  // MARK: Without a leader

  /// Number of election timeouts without a leader after which this server asks the others who leads.
  private static var leaderlessTimeouts: UInt64 { 5 }

  /// Time at which to ask the other servers who the leader is.
  var leaderQueryDue: Instant {
    leaderlessSince.map { $0 + Self.leaderlessTimeouts * settings.raft.electionTimeout.upperBound }
      ?? .never
  }

  /// Asks the other servers who the leader is, if this server has known none for a long time.
  func checkLeader() {
    // A server with a failed disk does not ask: it ignores all messages, so it could not follow a leader. A server that is
    // no member does ask, because its clients may know no other server.
    guard core.leader == nil, diskFailure == nil else {
      guard leaderlessSince != nil else { return }
      leaderlessSince = nil
      return find(nil)
    }
    if leaderlessSince == nil { leaderlessSince = now }
    guard now >= leaderQueryDue else { return }
    // Wait as long again before asking the next time.
    leaderlessSince = now
    effects.append(.askForLeader(latest.members.filter { $0.id != id }))
  }

  /// Handles the answer of the other servers: the members with their leader first, or nil if no server knows a leader.
  package func heard(of members: [Member]?, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      guard leaderlessSince != nil else { return }
      // Ignores an answer that names this server as the leader. It is outdated: this server has lost leadership.
      let members = members.flatMap { $0.first?.id == id ? nil : $0 }
      let isMember = latest.members.contains { $0.id == id }
      find(members.map { .cutOffFromLeader(members: $0) } ?? (isMember ? .writesStopped : nil))
    }
  }

  private func find(_ new: LeaderAbsence?) {
    let old = leaderAbsence
    guard new != old else { return }
    leaderAbsence = new
    effects.append(.leaderAbsence(new, before: old))
  }
}

extension [Member] {
  /// The same members with the leader first; empty if the leader is unknown.
  package func led(by leader: NodeID?) -> [Member] {
    guard let leader = first(where: { $0.id == leader }) else { return [] }
    return [leader] + filter { $0.id != leader.id }
  }

  /// The same members, with `node` as a voter.
  package func promoting(_ node: NodeID) -> [Member] {
    map { $0.id == node ? $0.asVoter : $0 }
  }
}
