package import ClusterProtocol
package import Raft

/// A requested change of the group's members.
package enum MembershipChange: Sendable {
  /// Replace the list of members.
  case set([Member])
  /// Add a server, first as a learner, or change a member's address, or what a learner is for. `featureLevel`: the highest that the server
  /// supports.
  case add(Member, featureLevel: UInt32)
  /// Turn a learner into a voter, if it has caught up with the leader's log.
  case promote(name: String)
  /// Remove a member. `responding` are the voters that have passed a `WriteTest`; the fit ones must be a majority of the
  /// remaining voters (nil: no check). `evenLeader` permits removing the leader. For a server that `leaves` as it stops, other
  /// stopping ones count: it goes in any case, and servers that leave together would keep each other members for good.
  case remove(name: String, responding: Set<NodeID>?, evenLeader: Bool, leaves: Bool = false)
  /// Store a member's Kafka address, and give a broker number to each member that has none.
  case kafkaAddress(String, of: NodeID)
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
  case majorityAtRisk(up: Int, voters: Int, down: [Down])

  package struct Down: Equatable, Sendable {
    package let name: String
    /// As in `Fitness.Condition.text`.
    package let why: String
  }
}

extension MembershipChange {
  /// The members after this change.
  func applied(
    to members: [Member], featureLevel: UInt32, leader: NodeID, hasCaughtUp: (NodeID) -> Bool,
    fitness: (NodeID) -> Fitness
  ) throws(MembershipRefusal) -> [Member] {
    var members = members
    func place(of name: String) throws(MembershipRefusal) -> Int {
      guard let place = members.firstIndex(where: { $0.hasName(name) }) else {
        throw .notMember
      }
      return place
    }
    switch self {
    case .set(let new): members = new
    case .add(let server, let level):
      // `ClusterAdministrator.add` relies on these refusals when it calls `ClusterFolder.prepareForOtherMembers`.
      guard level >= featureLevel else { throw .tooOld(level: featureLevel) }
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
      guard hasCaughtUp(member.id) else { throw .notCaughtUp }
      members = members.promoting(member.id)
    case .remove(let name, let responding, let evenLeader, let leaves):
      let member = members.remove(at: try place(of: name))
      let voters = members.filter { !$0.isLearner }
      guard !voters.isEmpty else { throw .lastVoter }
      if !member.isLearner, let responding {
        let down: [MembershipRefusal.Down] = voters.compactMap { voter in
          let hasPassed: Bool = voter.id == leader || responding.contains(voter.id)
          let counted: Fitness = leaves ? fitness(voter.id).without(.stopping) : fitness(voter.id)
          let why: String? = counted.obstacle(to: .acknowledge)?.text
          return (why ?? (hasPassed ? nil : "stores no entries")).map {
            MembershipRefusal.Down(name: voter.name, why: $0)
          }
        }
        guard voters.count - down.count > voters.count / 2 else {
          throw .majorityAtRisk(
            up: voters.count - down.count, voters: voters.count, down: down)
        }
      }
      guard member.id != leader || evenLeader else { throw .leads }
    case .kafkaAddress(let address, let id):
      guard let place = members.firstIndex(where: { $0.id == id }) else { throw .notMember }
      guard members[place].kafkaAddress != address else { throw .isAlready }
      members[place].kafkaAddress = address
      let unnumbered = members.indices.filter { members[$0].brokerNumber == 0 }
      for place in unnumbered.sorted(by: { members[$0].name < members[$1].name }) {
        members[place].brokerNumber = (members.map(\.brokerNumber).max() ?? 0) + 1
      }
    }
    return members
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
