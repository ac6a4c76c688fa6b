package import Raft

/// Decides how a server without a cluster joins an existing one or forms a new one with others. A deterministic state
/// machine: it uses no clock, disk, network or random source of its own.
///
/// Servers exchange name, address, data folder id (`NodeID`), and the proposal that they have accepted. A proposal
/// names the initial members of a new cluster. It comes from the server with the lowest name among those that have not
/// accepted one. Once all servers in the proposal have accepted it, the cluster exists, and each of them may start it.
///
/// Two clusters cannot form. A data folder id accepts only one proposal, which is stored before other servers learn of
/// it, and the members of a proposal must be at a majority of the seed addresses. If one member has accepted a
/// different proposal, the other members give up: they continue with new data folder ids.
///
/// A server that is configured only to join a cluster never accepts a proposal. If a proposal names it nevertheless,
/// because its configuration has changed, it continues with a new data folder id, and so do the other members.
package struct ClusterBootstrap: Sendable {
  /// The next action for the caller.
  package enum Step: Equatable, Sendable {
    /// Store this proposal durably, then call `accepted`.
    case accept(InitialCluster)
    /// All initial members have accepted the proposal: start the cluster.
    case found(InitialCluster)
    /// A cluster exists. Ask its leader to add this server.
    case join(InitialCluster)
    /// Continue with a new data folder id. The old id must never accept another proposal.
    case restartWithNewID(because: String)
  }

  /// Servers that have not been heard from for this time are ignored, in nanoseconds.
  private static let contactTimeout: UInt64 = 3_000_000_000

  package let own: Member
  /// Number of initial members of a new cluster; 0 = only join an existing one.
  package let expected: Int
  private let seeds: Int
  private var accepted: InitialCluster?
  private let former: [InitialCluster]
  private let listensUntil: Instant
  private let featureLevel: UInt32
  private var peers: [Peer] = []
  /// Whether members of a cluster call this server. It may have been one of them, and has lost its disk.
  package var isCalled = false
  /// Data folder id of the server found at each seed address. The key is the address's position in the settings.
  private var serversAtSeeds: [Int: NodeID] = [:]
  /// For each data folder id, the id of the cluster whose proposal it has accepted. It accepts only one.
  private var clusters: [NodeID: String] = [:]

  private struct Peer: Sendable {
    var member: Member
    var initialCluster: InitialCluster?
    var isFormed: Bool
    var onlyJoins: Bool
    var featureLevel: UInt32
    var at: Instant
  }

  /// - Parameters:
  ///   - seeds: Number of configured seed addresses.
  ///   - accepted: The proposal that this data folder id has accepted.
  ///   - former: Earlier data folder ids of this server, as in `Introduction.former`.
  ///   - listensUntil: The server proposes no cluster before, as members of an existing one may call it.
  ///   - featureLevel: The highest feature level that this server's version supports.
  package init(
    _ own: Member, expected: Int, seeds: Int, accepted: InitialCluster? = nil,
    former: [InitialCluster] = [], listensUntil: Instant = .zero, featureLevel: UInt32 = 0
  ) {
    self.listensUntil = listensUntil
    self.featureLevel = featureLevel
    self.own = own
    self.expected = expected
    self.seeds = seeds
    self.accepted = accepted
    self.former = former
  }

  /// This server's introduction, to be sent to other servers.
  package var introduction: Introduction {
    Introduction(
      own, initialCluster: accepted, former: former, onlyJoins: expected == 0,
      featureLevel: featureLevel)
  }

  /// Records that the accepted proposal is durable.
  package mutating func accepted(_ initialCluster: InitialCluster) {
    precondition(accepted == nil, "accepted a second proposal")
    accepted = initialCluster
  }

  /// Handles the introduction of another server.
  ///
  /// - Parameter seed: Position of the seed address at which the server was found; nil if it was not a seed.
  package mutating func heard(
    _ introduction: Introduction, atSeed seed: Int? = nil, at now: Instant
  ) {
    guard let member = introduction.sender else { return }
    if let seed { serversAtSeeds[seed] = member.id }
    if let initialCluster = introduction.initialCluster,
      clusters[member.id] == nil || introduction.isFormed
    {
      clusters[member.id] = initialCluster.clusterID
    }
    for initialCluster in introduction.former {
      for earlier in initialCluster.members where clusters[earlier.id] == nil {
        clusters[earlier.id] = initialCluster.clusterID
      }
    }
    guard member.id != own.id else { return }
    // A server that restarted with a new id or address replaces its earlier entry.
    peers.removeAll { $0.member.id == member.id || $0.member.address == member.address }
    peers.append(
      Peer(
        member: member, initialCluster: introduction.initialCluster,
        isFormed: introduction.isFormed,
        onlyJoins: introduction.onlyJoins, featureLevel: introduction.featureLevel, at: now))
  }

  /// The next step; nil if this server has to wait for others.
  ///
  /// - Parameter makeIDs: Creates the ids of a new cluster and its log, and the time of the proposal.
  package func next(
    at now: Instant, makeIDs: () -> (clusterID: String, logID: String, time: UInt64)
  ) -> Step? {
    let recent = recentPeers(at: now)
    if let accepted { return step(afterAccepting: accepted) }
    if let formed = existingCluster(recent) { return .join(formed) }
    guard expected > 0 else { return stepIfProposed(recent) }
    let proposals = recent.compactMap(\.initialCluster).filter { accepts($0) }
    if let first = proposals.min(by: { $0.clusterID < $1.clusterID }) { return .accept(first) }
    guard now >= listensUntil, !isCalled, let members = proposal(recent) else { return nil }
    let ids = makeIDs()
    return .accept(
      InitialCluster(
        clusterID: ids.clusterID, logID: ids.logID, time: ids.time, members: members,
        featureLevel: commonLevel(of: members, recent)))
  }

  /// Why no cluster was formed or joined yet, as a message for the operator.
  package func obstacle(at now: Instant) -> String {
    let recent = recentPeers(at: now)
    if let accepted {
      let missing = accepted.members.filter {
        $0.id != own.id && clusters[$0.id] != accepted.clusterID
      }
      return "waiting for \(names(missing)) to accept cluster \(accepted.clusterID)"
    }
    if Set(recent.filter(\.isFormed).compactMap(\.initialCluster?.clusterID)).count > 1 {
      return "the seeds belong to different clusters: configure the seeds of one cluster"
    }
    if let message = duplicateName(recent) { return message }
    guard expected > 0 else { return "no seed is in a cluster yet" }
    let free = candidates(recent)
    guard free.count >= expected else {
      return "found \(free.count) of \(expected) servers: \(names(free))"
    }
    if isCalled { return "members of a cluster call this server, which cannot reach them" }
    if now < listensUntil { return "listening for members of an existing cluster" }
    if !holdsSeedMajority(Array(free.prefix(expected))) {
      return
        "\(names(Array(free.prefix(expected)))) would form the cluster, but were not found at a "
        + "majority of the \(seeds) seed addresses: check join.seeds"
    }
    return "waiting for \(free[0].name) to propose the initial members"
  }

  private func recentPeers(at now: Instant) -> [Peer] {
    peers.filter { now.since($0.at) <= Self.contactTimeout }
  }

  private func step(afterAccepting initialCluster: InitialCluster) -> Step? {
    for member in initialCluster.members where member.id != own.id {
      if let other = clusters[member.id], other != initialCluster.clusterID {
        return .restartWithNewID(because: "\(member.name) has already accepted cluster \(other)")
      }
    }
    // If another server is already a member of the cluster, all initial members have accepted the proposal.
    let isFormed = peers.contains {
      $0.isFormed && $0.initialCluster?.clusterID == initialCluster.clusterID
    }
    let all = initialCluster.members.allSatisfy {
      $0.id == own.id || clusters[$0.id] == initialCluster.clusterID
    }
    return isFormed || all ? .found(initialCluster) : nil
  }

  /// For a server that only joins clusters: continues with a new id if another server proposed it as an initial member.
  private func stepIfProposed(_ recent: [Peer]) -> Step? {
    let proposal = recent.first { other in
      other.initialCluster?.members.contains { $0.id == own.id } ?? false
    }
    return proposal.map {
      .restartWithNewID(
        because:
          "this server only joins clusters, but \($0.member.name) proposed it as an initial member")
    }
  }

  private func existingCluster(_ recent: [Peer]) -> InitialCluster? {
    let formed = recent.filter(\.isFormed).compactMap(\.initialCluster)
    guard let first = formed.first, formed.allSatisfy({ $0.clusterID == first.clusterID }) else {
      return nil
    }
    return first
  }

  /// Whether this server may accept the proposal: it names `expected` servers, this one among them, none of them twice,
  /// and they are at a majority of the seed addresses.
  private func accepts(_ initialCluster: InitialCluster) -> Bool {
    initialCluster.members.count == expected && initialCluster.members.contains { $0.id == own.id }
      && Set(initialCluster.members.map(\.name)).count == expected
      && Set(initialCluster.members.map(\.id)).count == expected
      && holdsSeedMajority(initialCluster.members)
  }

  /// The initial members that this server proposes; nil if another server has to propose, or if none can propose yet.
  private func proposal(_ recent: [Peer]) -> [Member]? {
    guard duplicateName(recent) == nil, !recent.contains(where: \.isFormed) else { return nil }
    let members = Array(candidates(recent).prefix(expected))
    guard members.count == expected, members[0].id == own.id, holdsSeedMajority(members) else {
      return nil
    }
    return members
  }

  private func commonLevel(of members: [Member], _ recent: [Peer]) -> UInt32 {
    recent.reduce(featureLevel) { common, other in
      members.contains { $0.id == other.member.id } ? min(common, other.featureLevel) : common
    }
  }

  /// Servers that can become initial members and have accepted no proposal, sorted by name.
  private func candidates(_ recent: [Peer]) -> [Member] {
    let others = recent.filter { $0.initialCluster == nil && !$0.onlyJoins }.map(\.member)
    return (others + [own]).sorted { ($0.name, $0.id) < ($1.name, $1.id) }
  }

  private func duplicateName(_ recent: [Peer]) -> String? {
    let all = recent.map(\.member) + [own]
    for (place, member) in all.enumerated() {
      guard let other = all[..<place].first(where: { $0.name == member.name }) else { continue }
      return "two servers are called \(member.name), at \(other.address) and \(member.address): "
        + "give each its own node.id"
    }
    return nil
  }

  /// Whether these members were found at a majority of the seed addresses. Two groups without a common server cannot
  /// both have a majority, so only one cluster can form.
  private func holdsSeedMajority(_ members: [Member]) -> Bool {
    let held = serversAtSeeds.values.count { holder in members.contains { $0.id == holder } }
    return 2 * held > seeds || seeds == 0 && expected == 1
  }

  private func names(_ members: [Member]) -> String {
    members.map(\.name).joined(separator: ", ")
  }
}
