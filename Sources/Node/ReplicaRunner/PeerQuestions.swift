import Maintenance
package import ClusterProtocol
import ReplicaAccess
import LogAPI
import LogState
package import Raft
import CommitLog
package import GRPCWire
import NIOCore
import Protobuf
package import RPC
import Replication
import Synchronization

/// Single requests to other servers, such as for their status. Raft messages are sent in streams instead.
extension ReplicaRunner {
  /// A client for requests to other servers, with this server's current certificate.
  var questions: PeerClient { PeerClient(tls: tlsInUse, on: eventLoop) }

  /// What this server tells others about itself: name, id, address and cluster.
  package var introduction: Introduction {
    let own = Member(id, name: settings.name, address: settings.address, isLearner: false)
    let initialCluster = InitialCluster(
      clusterID: "\(identity.clusterID)", logID: "\(identity.logInstanceID)")
    return Introduction(
      own, initialCluster: initialCluster, isFormed: true, featureLevel: FeatureLevel.current)
  }

  /// Exchanges introductions with the server at `address`, and returns that server's introduction.
  package func meet(at address: PeerAddress) async throws(RPCError) -> Introduction? {
    try await questions.meet(introduction, at: address, timeout: .seconds(1))
  }

  /// The address at which this server reaches a member, which may have moved since the log was written.
  package func address(of node: NodeID) async -> PeerAddress? {
    let known = status.members.first { $0.id == node }.flatMap { PeerAddress($0.address) }
    return await onLoop { [self] in links[node]?.address } ?? known
  }

  /// Asks the leader to change this server's membership. Returns the reason if it does not.
  package func ask(_ request: JoinRequest, at leader: PeerAddress) async -> Status? {
    do throws(RPCError) {
      _ = try await questions.ask(
        .join, request.serialized(), at: leader, timeout: .seconds(10))
      return nil
    } catch .status(let status) {
      return status
    } catch {
      return Status(reason: .noLeader, "\(error)")
    }
  }

  /// Asks another member for its status; nil if it does not respond. Uses the existing connection, because clients may
  /// cause many such requests. If that connection is broken, asks again on a new one.
  package func report(
    of member: Member, _ request: ReportRequest = .init(), timeout: Duration = .seconds(1)
  ) async -> ServerReport? {
    let asked = ContinuousClock.now
    let link = try? await eventLoop.submit { self.links[member.id]?.requestChannel }.get()
    let answer = try? await (link ?? nil)?.unary(
      RaftMethod.report.path, request.serialized(), timeout: timeout)
    if let answer { return try? ServerReport(serialized: answer) }
    guard asked.duration(to: .now) < .milliseconds(500), let address = PeerAddress(member.address)
    else { return nil }
    return await report(at: address, request, timeout: timeout)
  }

  /// Asks the server at `address` for its status, on a new connection; nil if it does not respond.
  package func report(
    at address: PeerAddress, _ request: ReportRequest, timeout: Duration = .seconds(1)
  ) async -> ServerReport? {
    try? await ServerReport(
      serialized: questions.ask(.report, request.serialized(), at: address, timeout: timeout))
  }

  /// Each follower's progress; empty if this server does not lead. `silence`: nanoseconds since its last response.
  package func followers() async -> [(status: FollowerStatus, silence: UInt64)] {
    await onLoop { [self] in
      let now = Self.now()
      return replica.core.followers.map { ($0, now.since($0.lastHeard)) }
    }
  }

  /// Returns the servers in `nodes` that respond within an election timeout to a heartbeat sent from now on. Earlier
  /// responses do not count: the follower may have crashed since, and a new leader first assumes that all are up.
  package func responding(among nodes: Set<NodeID>) async -> Set<NodeID> {
    let raft = replica.settings.raft
    let limit = Self.now() + raft.electionTimeout.lowerBound
    let lastSent = await onLoop { [self] in replica.core.round }
    while true {
      let followers = await onLoop { [self] in replica.core.followers }
      let answered = nodes.intersection(followers.filter { $0.round > lastSent }.map(\.node))
      guard answered != nodes, Self.now() < limit,
        (try? await Task.sleep(for: .nanoseconds(Int64(raft.heartbeatInterval)))) != nil
      else { return answered }
    }
  }

  func onLoop<Value: Sendable>(_ look: @escaping @Sendable () -> Value) async -> Value {
    await withCheckedContinuation { continuation in
      eventLoop.execute { continuation.resume(returning: look()) }
    }
  }

  package func reportWithBucket() async -> ServerReport {
    // First, because it updates the alarms.
    let info: BucketInfo? = await bucket?.info()
    var report: ServerReport = self.report
    report.bucket = info?.serialized() ?? []
    return report
  }

  /// The answer to `ReportRequest.awaitedIndex`.
  package func report(awaiting index: UInt64) async -> ServerReport {
    if logs.index < index { await wait(within: .seconds(1)) { $0.appliedIndex >= index } }
    var report: ServerReport = ServerReport()
    report.name = status.members.first { $0.id == id }?.name ?? ""
    report.clusterID = "\(identity.clusterID)"
    guard logs.index >= index else { return report }
    let isSaved: Bool = await withCheckedContinuation { caller in
      eventLoop.execute { [self] in
        guard !isStopping else { return caller.resume(returning: false) }
        readerThread.run { [disk = replica.disk] in
          caller.resume(returning: disk.confirm(through: index))
        }
      }
    }
    if isSaved { report.appliedIndex = index }
    return report
  }

  /// The status of this server, as reported to other servers.
  package var report: ServerReport {
    let status = status
    var report = ServerReport()
    report.clusterID = "\(identity.clusterID)"
    report.name = status.members.first { $0.id == id }?.name ?? ""
    report.state = status.stateName(of: id)
    report.term = status.term
    report.lastIndex = status.lastIndex
    report.commitIndex = status.commitIndex
    report.appliedIndex = status.appliedIndex
    report.startOffset = log.offsets.lowerBound
    report.endOffset = status.committedEnd
    report.namedRecords = logs.named.recordsEver &+ 1
    report.logs = UInt64(logs.named.count) + 1
    report.records = logs.named.records &+ UInt64(available.count)
    report.conditions = fitness.without(.full).bits
    report.mayBeIncomplete = fitness.has(.incomplete)
    report.newestLogTime = log.tail.lastLogTime
    let space = DiskSpace(replica.disk.engine.folder)
    // As for storage.low and storage.full, the reserve counts as free.
    let reserved = min(space.used, replica.disk.engine.reserve.bytes)
    report.diskFreeBytes = space.free + reserved
    report.diskUsedBytes = space.used - reserved
    report.alarms = status.alarms
    report.featureLevel = FeatureLevel.current
    report.rulesHash = rulesHash.load(ordering: .relaxed)
    (report.sweptIndex, report.unswept) = replica.disk.maintenance.sweeper.progress
    settings.completeReport(&report)
    return report
  }
}

extension RPCChannel {
  /// Sends this server's introduction, and returns that of the other server.
  package func meet(
    _ own: Introduction, timeout: Duration
  ) async throws(RPCError) -> Introduction? {
    let answer = try await unary(RaftMethod.meet.path, own.serialized(), timeout: timeout)
    return try? Introduction(serialized: answer)
  }
}

extension RaftStatus {
  /// The server's state as a word: leader, candidate, follower or learner; "none" for a non-member.
  package func stateName(of id: NodeID) -> String {
    guard let member = members.first(where: { $0.id == id }) else { return "none" }
    switch role {
    case .leader: return "leader"
    case .candidate, .preCandidate: return "candidate"
    case .follower: return member.isLearner ? "learner" : "follower"
    }
  }
}
