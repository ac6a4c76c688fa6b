import ClusterProtocol
import CommitLog
import GRPCWire
import ReplicaAccess
package import ReplicaRunner
import Replication
package import Logging
import NIOCore
package import Settings

/// Keeps this server in its cluster's list of members: asks the leader to add it after it has joined, and to note its
/// address after it has moved.
package struct MembershipKeeper: Sendable {
  /// Interval between two attempts.
  private static let pause = Duration.seconds(1)
  /// Maximum time to leave the cluster when the server stops.
  private static let maxLeave = Duration.seconds(5)

  private let runner: ReplicaRunner
  private let own: Member
  private let seeds: [PeerAddress]
  private let bootstrapsAlone: Bool
  private let folder: ClusterFolder<LinuxDisk>
  private let endpoint: RaftEndpoint
  private let logger: Logger

  /// - Parameter address: this server's advertised address. `kafka` is that for Kafka's clients.
  package init(
    _ configuration: AgentConfiguration, at address: PeerAddress, kafka: PeerAddress? = nil,
    _ runner: ReplicaRunner,
    _ endpoint: RaftEndpoint, _ logger: Logger
  ) {
    self.runner = runner
    self.endpoint = endpoint
    self.logger = logger
    var own = configuration.member(runner.id, at: address)
    own.kafkaAddress = kafka.map { "\($0)" } ?? ""
    self.own = own
    seeds = configuration.seeds
    bootstrapsAlone = configuration.expected == 1
    folder = ClusterFolder(configuration.dataFolder)
  }

  /// Runs until the task is cancelled.
  package func keep() async {
    if bootstrapsAlone, runner.status.members.count > 1 {
      logger.warning(
        "with an empty data folder, this server could form a second cluster: list all servers in join.seeds, and set join.bootstrapExpect to 0"
      )
    }
    async let kafka: Void = keepKafkaAddress()
    await keepMembership()
    await kafka
  }

  /// Has the leader store this server's Kafka address, or that it has none. Clients wait for that, and the servers of a new
  /// cluster all ask at once, so the first retries come quickly.
  private func keepKafkaAddress() async {
    var pause = Duration.milliseconds(20)
    while !Task.isCancelled {
      let status = runner.status
      let stored = status.members.first { $0.id == own.id }?.kafkaAddress
      // `keepMembership` notices a later difference, as after this server was removed and added again.
      if stored ?? "" == own.kafkaAddress { return }
      if stored != nil {
        if status.leader == own.id {
          // Not over the network: the certificate of a single server need not be valid for a client.
          _ = await runner.request(
            .changeMembers(.kafkaAddress(own.kafkaAddress, of: own.id)), by: nil)
        } else if status.leader != nil {
          _ = await ask(JoinRequest(own, isNew: false), status)
        }
      }
      pause = min(pause * 11 / 10, Self.pause)
      try? await Task.sleep(for: pause)
    }
  }

  private func keepMembership() async {
    var wantsToJoin = folder.wantsToJoin
    var lastRefusal: Status?
    var unreached = UnreachedReport(own.address, logger)
    // The log of a server that has left may still list it.
    let wasListed: Bool = runner.status.members.contains { $0.id == own.id }
    func noteJoined() {
      guard exchange(&wantsToJoin, with: false) else { return }
      forgetJoin()
      logger.notice("this server is a member of the cluster now")
    }
    while !Task.isCancelled {
      let status = runner.status
      if wantsToJoin || status.leader == nil || hasMoved(status) {
        let refusal = await ask(JoinRequest(own, isNew: wantsToJoin), status)
        if refusal == nil { noteJoined() }
        if let refusal, refusal.errorInfo()?.reason == .serverUnreachable {
          unreached.note(why: refusal.message)
        } else if let refusal, refusal != lastRefusal, !refusal.mayPass {
          lastRefusal = refusal
          logger.warning(
            "the cluster refuses this server; retrying", metadata: ["why": "\(refusal.message)"])
        }
      } else if !status.isCutOffFromLeader {
        unreached.end()
      } else if status.members.contains(where: { $0.id == own.id }) {
        unreached.note(why: nil)
      }
      let next: ContinuousClock.Instant = .now + Self.pause
      // An operator may add this server meanwhile. Another request to join would then undo its removal.
      if wantsToJoin, !wasListed {
        await runner.wait(within: TimeAmount(Self.pause), until: isCommittedMember)
        if isCommittedMember(runner.status) { noteJoined() }
      }
      try? await Task.sleep(until: next)
    }
  }

  private func isCommittedMember(_ status: RaftStatus) -> Bool {
    !status.isCutOffFromLeader && status.membershipIndex <= status.commitIndex
      && status.members.contains { $0.id == own.id }
  }

  private func hasMoved(_ status: RaftStatus) -> Bool {
    guard let stored = status.members.first(where: { $0.id == own.id }) else { return false }
    return stored.address != own.address || stored.kafkaAddress != own.kafkaAddress
  }

  /// Leaves the cluster, if the others can go on without this server. The next start joins it again.
  package func leave() async {
    guard runner.isMember else { return }
    do throws(CommitLogError) {
      // First: a crash after the removal must not keep this server from joining again.
      try folder.set(wantsToJoin: true)
    } catch {
      return logger.error("cannot leave the cluster", metadata: ["error": "\(error)"])
    }
    let asking: Task<Status?, Never> = Task { await askToLeave() }
    let limit: Task<Void, Never> = Task {
      try? await Task.sleep(for: Self.maxLeave)
      asking.cancel()
    }
    defer { limit.cancel() }
    guard let refusal = await asking.value else {
      return logger.notice("this server has left the cluster")
    }
    // If the outcome is unknown, the next start asks, and learns whether this server is still a member.
    if !refusal.mayPass { forgetJoin() }
    logger.warning(
      "this server stays a member of the cluster", metadata: ["why": "\(refusal.message)"])
  }

  /// Asks until the leader agrees or refuses for good, or the task is cancelled. Returns the reason unless it agrees.
  private func askToLeave() async -> Status? {
    var last: Status = .init(reason: .noLeader, "no leader has answered in time")
    // Another change may be in progress, or the leader may be stopping, too.
    repeat {
      let refusal: Status? = await ask(JoinRequest(own, leaves: true), runner.status)
      guard let refusal, refusal.mayPass else { return refusal }
      if !Task.isCancelled { last = refusal }
    } while (try? await Task.sleep(for: .milliseconds(100))) != nil
    return last
  }

  /// Notes that a later start must not join the cluster by itself.
  private func forgetJoin() {
    do throws(CommitLogError) {
      try folder.set(wantsToJoin: false)
    } catch {
      logger.error("cannot change the data folder", metadata: ["error": "\(error)"])
    }
  }

  // MARK: - The leader

  /// Asks the leader. Returns the reason if it refuses, or if none is known.
  private func ask(_ request: JoinRequest, _ status: RaftStatus) async -> Status? {
    guard let leader = await findLeader(status) else {
      return Status(reason: .noLeader, "no server knows a leader of the cluster")
    }
    return await runner.ask(request, at: leader)
  }

  /// The leader's address, as this server or another one knows it.
  private func findLeader(_ status: RaftStatus) async -> PeerAddress? {
    // If this server leads, the address in the log may be an old one.
    if status.leader == own.id { return PeerAddress(own.address) }
    if let leader = status.leader, let address = await runner.address(of: leader) { return address }
    let members = status.members.compactMap { PeerAddress($0.address) }
    var leader: PeerAddress?
    for address in Set(seeds + members + endpoint.earlyCallers) where "\(address)" != own.address {
      guard let other = try? await runner.meet(at: address), let server = other.sender,
        other.isFormed, other.initialCluster?.clusterID == "\(runner.identity.clusterID)"
      else { continue }
      // If all servers have moved, they find each other here.
      if let address = PeerAddress(server.address) { runner.storeAddress(address, of: server.id) }
      leader = other.members.first.flatMap { PeerAddress($0.address) } ?? leader
    }
    return leader
  }
}

extension Status {
  /// Whether a later attempt may succeed without a change by an operator.
  fileprivate var mayPass: Bool { code == .unavailable || code == .aborted }
}
