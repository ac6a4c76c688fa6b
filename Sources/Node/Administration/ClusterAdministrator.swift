package import ClusterProtocol
import GRPCWire
package import ReplicaAccess
package import ReplicaRunner
package import LogAPI
import Replication
package import LogOperations
import NIOCore
import RPC
import Raft

/// Reports the status of the cluster's servers, and changes the membership and leadership on an operator's request.
package struct ClusterAdministrator: ClusterOperations {
  let runner: ReplicaRunner
  private let about: ServerDescription
  private let started: UInt64
  private let limits: [(String, UInt64)]
  private let dataFolder: String

  /// - Parameters:
  ///   - started: time at which this server started, in nanoseconds since 1970.
  ///   - limits: this server's configured limits, each with the key of its setting.
  package init(
    _ runner: ReplicaRunner, _ about: ServerDescription, started: UInt64,
    limits: [(String, UInt64)],
    dataFolder: String
  ) {
    self.runner = runner
    self.about = about
    self.started = started
    self.limits = limits
    self.dataFolder = dataFolder
  }

  // MARK: - Status

  package func status() async -> StatusResponse {
    let own: ServerReport = await runner.reportWithBucket()
    let status = runner.status
    var response = StatusResponse()
    response.serverID = about.nodeID
    response.clusterID = about.clusterID
    response.version = ProjectVersion.current
    response.raftState = own.state
    response.leaderID = status.leaderEntry?.name ?? ""
    response.term = status.term
    response.lastIndex = status.lastIndex
    response.commitIndex = status.commitIndex
    response.appliedIndex = status.appliedIndex
    response.diskFreeBytes = own.diskFreeBytes
    response.diskUsedBytes = own.diskUsedBytes
    (response.cleaning, response.cleaningIndex) = await runner.cleaning() ?? ("", 0)
    response.startedUnixNano = started
    response.featureLevel = status.featureLevel
    response.set(limits: limits)
    let followers = await runner.followers()
    response.peers = followers.map { follower in
      var peer = PeerProgress()
      peer.serverID = status.members.first { $0.id == follower.status.node }?.name ?? ""
      peer.matchIndex = follower.status.match
      peer.lagEntries = status.lastIndex - min(status.lastIndex, follower.status.match)
      peer.lastContactMs = follower.silence / 1_000_000
      peer.state = follower.status.state
      return peer
    }
    var reports = await reports(status)
    let replaced = await replaced(status.members.filter { reports[$0.id]?.report.state == "none" })
    for member in replaced { reports[member.id] = nil }
    let elsewhere = status.members.filter { member in
      guard let report = reports[member.id]?.report, !report.clusterID.isEmpty else { return false }
      return report.clusterID != about.clusterID
    }
    for member in elsewhere { reports[member.id] = nil }
    reports[runner.id] = (own, .zero)
    response.replicas = replicas(status, reports)
    response.bucket = bucketInfo(status, reports.mapValues { $0.report })
    response.alarms = status.members.flatMap { member in
      (reports[member.id]?.report.alarms ?? []).map {
        Alarm(member.name, $0.kind, $0.message, since: $0.sinceUnixNano)
      }
    }
    response.alarms += replaced.map { member in
      Alarm(
        member.name, AlarmKind.newDataFolder.name,
        "replaced by a server with an empty data folder: run `cluster remove \(member.name)`, and it joins again by itself",
        since: 0)
    }
    for member in elsewhere {
      let text: String = await adviceForOtherCluster(at: member, hasLeader: status.leader != nil)
      response.alarms.append(Alarm(member.name, AlarmKind.otherCluster.name, text, since: 0))
    }
    return response
  }

  /// `distlogd recover` keeps a data folder's id. Under another id, a server has none of this cluster's history, or a backup's.
  private func adviceForOtherCluster(at member: Member, hasLeader: Bool) async -> String {
    let fact: String =
      "the server at \(member.address) belongs to another cluster than \(about.nodeID)"
    guard let address = PeerAddress(member.address),
      let server = try? await runner.meet(at: address)?.sender
    else { return fact }
    guard server.id == member.id else {
      return fact
        + ", with a new data folder. This cluster has the history: keep it, unless that server was restored to replace it. "
        + "Copy that server's records (docs/operations.md#the-cluster-is-split), stop it, and move its data folder aside. Run "
        + "`cluster remove \(member.name)`, and start it with this cluster's servers in join.seeds and join.bootstrapExpect: 0"
    }
    return fact + ", after `distlogd recover`"
      + (hasLeader
        ? ". This cluster still has a majority, so each may have records that the other lacks: see docs/operations.md#the-cluster-is-split"
        : ": if that has the latest entries, stop the servers of the old cluster, move their data folders aside, and add them to the new one")
  }

  /// Returns those of `members` at whose address a server with another id responds. Its data folder was replaced, so
  /// the member never catches up. Only the ids prove this: a server that was just added may not know yet that it is a
  /// member.
  private func replaced(_ members: [Member]) async -> [Member] {
    var replaced: [Member] = []
    for member in members {
      guard let address = PeerAddress(member.address),
        let server = try? await runner.meet(at: address)?.sender, server.id != member.id
      else { continue }
      replaced.append(member)
    }
    return replaced
  }

  /// Asks all other members for their status at the same time. Members that do not respond are missing in the result.
  private func reports(
    _ status: RaftStatus
  ) async -> [NodeID: (report: ServerReport, took: Duration)] {
    let asked = ContinuousClock.now
    return await withTaskGroup(of: (NodeID, ServerReport?, Duration).self) { group in
      for member in status.members where member.id != runner.id {
        group.addTask { [runner] in
          let report = await runner.report(of: member)
          return (member.id, report, ContinuousClock.now - asked)
        }
      }
      var found: [NodeID: (report: ServerReport, took: Duration)] = [:]
      for await (id, report, took) in group {
        if let report { found[id] = (report, took) }
      }
      return found
    }
  }

  private func replicas(
    _ status: RaftStatus, _ reports: [NodeID: (report: ServerReport, took: Duration)]
  ) -> [ReplicaStatus] {
    let leader = status.leader.flatMap { reports[$0]?.report }
    let fitness: [NodeID: Fitness] = runner.fitness(from: reports.mapValues { $0.report })
    return status.members.compactMap { member in
      guard let (report, took) = reports[member.id] else { return nil }
      var replica = ReplicaStatus()
      replica.serverID = member.name
      replica.startOffset = report.startOffset
      replica.endOffset = report.endOffset
      replica.diskFreeBytes = report.diskFreeBytes
      replica.diskUsedBytes = report.diskUsedBytes
      replica.featureLevel = report.featureLevel
      replica.version = report.version
      replica.certificateNotAfter = report.certificateNotAfter
      replica.writeDurations = report.writeDurations
      replica.term = report.term
      replica.appliedIndex = report.appliedIndex
      replica.logs = report.logs
      replica.records = report.records
      replica.mayBeIncomplete = report.mayBeIncomplete
      replica.unfit = fitness[member.id]?.obstacle(to: .acknowledge)?.text ?? ""
      replica.lastContactMs = UInt64(clamping: took.inNanoseconds) / 1_000_000
      if let leader {
        replica.lagRecords = leader.endOffset - min(leader.endOffset, report.endOffset)
        if report.namedRecords > 0, report.appliedIndex < leader.appliedIndex {
          replica.lagRecords &+= leader.namedRecords - min(leader.namedRecords, report.namedRecords)
        }
        let newest = leader.newestLogTime
        // A server without entries has no newest timestamp. Report 0 ms; `lagRecords` shows how far it is behind.
        let own = report.newestLogTime == 0 ? newest : report.newestLogTime
        replica.lagMs = (newest - min(newest, own)) / 1_000_000
      }
      return replica
    }
  }

  // MARK: - Membership

  /// Adds the server at `request.rpcAddr`, at first as a learner, which has no vote. Returns nil on success.
  package func add(_ request: AddServerRequest, _ rights: CallRights) async -> OperationError? {
    if let refusal = leaderRefusal() { return refusal }
    let found: Introduction
    do { found = try await introduction(at: request.rpcAddr) } catch { return error }
    guard let server = found.sender, server.hasName(request.id) else {
      return .invalid(
        "id",
        "the server at \(request.rpcAddr) is called \"\(found.sender?.name ?? "")\": use that id")
    }
    var entry = Member(server.id, name: server.name, address: request.rpcAddr, isLearner: true)
    entry.wantsVote = request.role == .voter
    if let refusal = await add(entry, found, rights) { return refusal }
    // The response says which servers are reachable, so wait until the new one is connected.
    await runner.wait(within: .seconds(1)) { $0.reachable.contains(server.id) }
    return nil
  }

  private func add(
    _ entry: Member, _ introduction: Introduction, _ rights: CallRights?
  ) async -> OperationError? {
    guard introduction.isFormed, introduction.initialCluster?.clusterID == about.clusterID else {
      return OperationError(
        reason: .clusterMismatch,
        "\(entry.name) has not joined this cluster: start it with --join and an empty data folder",
        metadata: [("expected", about.clusterID)])
    }
    // `MembershipChange.applied` adds no server that is too old, or has the id or name of a member. An old status errs on
    // the safe side: the level only rises, and an only member keeps its id and name.
    let status = runner.status
    let mayGrow =
      introduction.featureLevel >= status.featureLevel
      && !status.members.contains { $0.id == entry.id || $0.hasName(entry.name) }
    do {
      if mayGrow { try ClusterFolder(dataFolder).prepareForOtherMembers() }
    } catch {
      return OperationError(
        reason: .storageFailed, "\(entry.name) was not added: \(error)")
    }
    let add = MembershipChange.add(entry, featureLevel: introduction.featureLevel)
    return refusal(await runner.request(.changeMembers(add), by: rights), entry.name)
  }

  /// Calls the server at an address: only that proves that the cluster can reach it there, and who it is.
  private func introduction(at address: String) async throws(OperationError) -> Introduction {
    guard let parsed = PeerAddress(address) else { throw .invalid("rpc_addr", "not host:port") }
    var why: String = "does not identify itself"
    do throws(RPCError) {
      if let found = try await runner.meet(at: parsed) { return found }
    } catch .status(let status) where status.code == .permissionDenied {
      throw OperationError(
        reason: .peerRefused,
        "the server at \(address) does not accept the certificate of \(about.nodeID): its setting tls.peerNames "
          + "must match the certificate names of all servers (\(status.message))",
        metadata: [("addr", address)])
    } catch {
      why = "does not answer: \(error)"
    }
    throw OperationError(
      reason: .serverUnreachable, "the server at \(address) \(why)", metadata: [("addr", address)])
  }

  /// Carries out a server's request about its own membership. Returns nil on success.
  package func change(_ request: JoinRequest) async -> OperationError? {
    if let refusal = leaderRefusal() { return refusal }
    guard let server = request.server else { return .invalid("server", "missing") }
    let found: Introduction
    do { found = try await introduction(at: server.address) } catch { return error }
    guard found.sender?.id == server.id else {
      return OperationError(
        reason: .serverUnreachable,
        "another server than \(server.name) answers at \(server.address)",
        metadata: [("addr", server.address)])
    }
    let member = runner.status.members.first { $0.id == server.id }
    if request.leaves {
      // Not by the name in the request: the server may have been started with that of another member.
      guard let member else { return nil }
      return await remove(member.name, isForced: false, leaves: true, nil)
    }
    guard member != nil || request.isNew else {
      return OperationError(
        reason: .serverNotFound,
        "\(server.name) was removed from the cluster: add it again with `cluster add \(server.name) \(server.address)`",
        metadata: [("id", server.name)])
    }
    var entry = Member(server.id, name: server.name, address: server.address, isLearner: true)
    entry.mayVote = true
    let refusal = await add(entry, found, nil)
    guard let member, refusal == nil || refusal?.reason == .serverExists else { return refusal }
    guard member.kafkaAddress != server.kafkaAddress else { return nil }
    guard server.kafkaAddress.isEmpty || PeerAddress(server.kafkaAddress) != nil else {
      return .invalid("kafka_address", "not host:port")
    }
    let change = MembershipChange.kafkaAddress(server.kafkaAddress, of: server.id)
    let outcome = await runner.request(.changeMembers(change), by: nil)
    if case .refused(.membership(.isAlready)) = outcome { return nil }
    return self.refusal(outcome, member.name)
  }

  package func promote(_ request: PromoteServerRequest, _ rights: CallRights) async
    -> OperationError?
  {
    if let refusal = leaderRefusal() { return refusal }
    if let learner = runner.status.members.first(where: { $0.isLearner && $0.hasName(request.id) })
    {
      do {
        guard try await runner.storing(among: [learner.id]) == [learner.id] else {
          return leaderRefusal() ?? refusal(.notCaughtUp, request.id)
        }
      } catch {
        return refusal(.refused(error), request.id)
      }
    }
    let promote = MembershipChange.promote(name: request.id)
    let outcome = await runner.request(.changeMembers(promote), by: rights)
    guard case .refused(.membership(.isAlready)) = outcome else {
      return refusal(outcome, request.id)
    }
    return OperationError(
      reason: .serverExists, "\(request.id) is a voter already",
      metadata: [("id", request.id)])
  }

  package func remove(_ request: RemoveServerRequest, _ rights: CallRights) async -> OperationError?
  {
    if let refusal = leaderRefusal() { return refusal }
    return await remove(request.id, isForced: request.force, rights)
  }

  private func remove(_ id: String, isForced: Bool, leaves: Bool = false, _ rights: CallRights?)
    async -> OperationError?
  {
    var responding: Set<NodeID>?
    let voters = runner.status.members.filter { !$0.isLearner }
    if !isForced, voters.contains(where: { $0.hasName(id) }) {
      let others = voters.filter { !$0.hasName(id) && $0.id != runner.id }
      do {
        responding = try await runner.storing(among: Set(others.map(\.id)))
      } catch {
        return refusal(.refused(error), id)
      }
    }
    func remove(evenLeader: Bool) -> MembershipChange {
      .remove(name: id, responding: responding, evenLeader: evenLeader, leaves: leaves)
    }
    let outcome = await runner.request(.changeMembers(remove(evenLeader: false)), by: rights)
    guard case .refused(.membership(.leads)) = outcome else { return refusal(outcome, id) }
    // The leader removes itself only if no other server takes over. Otherwise the client must ask the new leader.
    if let refusal = await runner.transferLeadership(within: .seconds(2), by: rights) {
      return OperationError(.caller(refusal))
    }
    if let refusal = leaderRefusal() { return refusal }
    let last = await runner.request(.changeMembers(remove(evenLeader: true)), by: rights)
    return refusal(last, id)
  }

  package func transfer(_ request: TransferLeadershipRequest, _ rights: CallRights) async
    -> OperationError?
  {
    guard LogName.isLog(LogName.meant(by: request.log)) else { return .noSuchLog(request.log) }
    if let refusal = leaderRefusal() { return refusal }
    let members = runner.status.members
    var target: NodeID?
    if !request.toID.isEmpty {
      guard let member = members.first(where: { $0.hasName(request.toID) }) else {
        return notFound(request.toID)
      }
      guard !member.isLearner else {
        return .invalid("to_id", "\(request.toID) is a learner, which cannot lead")
      }
      if member.id == runner.id { return nil }
      // A server that has just started can be healthy before this one has connected to it.
      await runner.wait(within: .seconds(1)) { $0.reachable.contains(member.id) }
      guard runner.status.reachable.contains(member.id) else {
        return OperationError(
          reason: .serverUnreachable, "\(request.toID) is down: choose another server",
          metadata: [("id", request.toID)])
      }
      if let obstacle = await obstacleToLeading(of: member.id) {
        return leaderRefusal()
          ?? OperationError(
            reason: .transferFailed,
            "\(request.toID) \(obstacle): wait for `cluster health`, or choose another server",
            metadata: [("id", request.toID)])
      }
      target = member.id
    } else if members.count(where: { !$0.isLearner }) > 1 {
      await runner.awaitSuccessor(within: .seconds(1))
      guard await runner.testSuccessor(nil, within: .seconds(2)) else {
        return leaderRefusal() ?? Self.notTransferred("no other voter is fit to lead")
      }
    }
    if let refusal = await runner.transferLeadership(to: target, within: .seconds(2), by: rights) {
      return OperationError(.caller(refusal))
    }
    guard runner.status.role == .leader else { return nil }
    guard members.count(where: { !$0.isLearner }) > 1 else {
      return OperationError(
        reason: .transferFailed, "there is no other voter: add servers first"
      )
    }
    return Self.notTransferred("no other voter took over in time")
  }

  private static func notTransferred(_ why: String) -> OperationError {
    OperationError(
      reason: .transferFailed, as: .unavailable, "leadership was not transferred: \(why)",
      retryAfter: .seconds(1))
  }

  /// Why a voter should not lead, as in `Fitness.Condition.text`; nil if it may.
  private func obstacleToLeading(of node: NodeID) async -> String? {
    if let known = await runner.obstacle(of: node, to: .lead, patience: .seconds(1)) {
      return known.text
    }
    if await runner.testSuccessor(node, within: .seconds(2)) { return nil }
    return await runner.obstacle(of: node, to: .lead, patience: .zero)?.text ?? "stores no entries"
  }

  func leaderRefusal() -> OperationError? {
    runner.status.role == .leader ? nil : OperationError(runner.changeRefusal)
  }

  func address(of id: String) -> String {
    runner.status.members.first { $0.hasName(id) }?.address ?? "an unknown address"
  }

  func notFound(_ id: String) -> OperationError {
    guard id.utf8.count <= 64 else { return .invalid("id", "a server id has 1 to 64 characters") }
    return OperationError(
      reason: .serverNotFound, "\"\(id)\" is not a member: `servers` lists the members",
      metadata: [("id", id)])
  }

  // MARK: - Feature level

  /// Completes an upgrade: turns on all new functions that every member supports, by raising the feature level.
  package func finishUpgrade(_ rights: CallRights) async -> OperationError? {
    if let refusal = leaderRefusal() { return refusal }
    // Waits for new heartbeat responses. They contain the highest feature level that each member supports, which
    // changes when a server is upgraded.
    let others = runner.status.members.map(\.id).filter { $0 != runner.id }
    _ = await runner.responding(among: Set(others))
    let outcome = await runner.request(.finishUpgrade, by: rights)
    guard case .refused(.featureLevel) = outcome else { return refusal(outcome, about.nodeID) }
    let known = await status().replicas.filter { $0.featureLevel > runner.status.featureLevel }
    let behind = runner.status.members.map(\.name).filter { name in
      !known.contains { $0.serverID == name }
    }
    guard !behind.isEmpty else {
      return OperationError(
        reason: .featureLevel, as: .unavailable,
        "not all servers have caught up with the log: try again", retryAfter: .seconds(1))
    }
    return OperationError(
      reason: .featureLevel,
      "\(behind.joined(separator: ", ")) must be up and have the new version, or be removed from the cluster",
      metadata: [
        ("have", "\(runner.status.featureLevel)"), ("need", "\(runner.introduction.featureLevel)"),
      ])
  }
}
