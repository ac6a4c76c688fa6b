import ClusterProtocol
import CommitLog
import GRPCWire
import ReplicaRunner
import Replication
import Logging
import RPC
import Raft
import Settings
import Synchronization

/// Makes a new data folder part of a cluster: contacts the servers in `join.seeds` (the seeds) again and again, and
/// does what `ClusterBootstrap` concludes from their responses.
final class BootstrapRunner: Sendable {
  /// Pause between two rounds of requests to the seeds.
  private static let pause = Duration.milliseconds(100)
  /// Interval at which the reason for waiting is logged again if it has not changed.
  private static let reminder = Duration.seconds(10)

  private let configuration: AgentConfiguration
  /// This server's advertised address.
  private let address: PeerAddress
  private let client: PeerClient
  /// Addresses of servers that have called this one. A member of a cluster calls the others again and again.
  private let callers: @Sendable () -> [PeerAddress]
  private let logger: Logger
  private let names = NameLookUps()
  private let bootstrap: Mutex<ClusterBootstrap>

  /// - Parameter state: the progress that the data folder has stored; its phase must be `alone` or `accepted`.
  init(
    _ configuration: AgentConfiguration, at address: PeerAddress, _ state: BootstrapState,
    _ client: PeerClient, _ logger: Logger, callers: @escaping @Sendable () -> [PeerAddress]
  ) {
    self.configuration = configuration
    self.address = address
    self.client = client
    self.callers = callers
    self.logger = logger
    bootstrap = Mutex(Self.bootstrap(configuration, address, state))
  }

  private static func bootstrap(
    _ configuration: AgentConfiguration, _ address: PeerAddress, _ state: BootstrapState
  ) -> ClusterBootstrap {
    ClusterBootstrap(
      configuration.member(NodeID(state.storageID), at: address), expected: configuration.expected,
      seeds: configuration.seeds.count,
      accepted: state.phase == .accepted ? state.initialCluster : nil,
      former: state.former, listensUntil: configuration.firstProposal,
      featureLevel: FeatureLevel.current)
  }

  /// Called when another server has introduced itself. Returns this server's introduction. Any thread.
  func answer(_ introduction: Introduction) -> Introduction {
    bootstrap.withLock { bootstrap in
      bootstrap.heard(introduction, at: ReplicaRunner.now())
      return bootstrap.introduction
    }
  }

  /// Runs until this server has joined or formed a cluster. Returns the new state of the data folder, stored in `file`.
  /// - Throws: `CommitLogError`, or `CancellationError` when the task is cancelled.
  func run(
    from state: BootstrapState, _ file: BootstrapFile<LinuxDisk>
  ) async throws -> BootstrapState {
    var state = state
    var channels: [PeerAddress: [String: RPCChannel]] = [:]
    var lastLogged: (text: String, at: ContinuousClock.Instant)?
    while true {
      try Task.checkCancellation()
      if try takeSteps(&state, file) { return state }
      let refusals = await meet(&channels)
      if try takeSteps(&state, file) { return state }
      let found = bootstrap.withLock { $0.obstacle(at: ReplicaRunner.now()) }
      let obstacle = ([found] + refusals.sorted()).joined(separator: "; ")
      if lastLogged.map({ $0.text != obstacle || .now - $0.at > Self.reminder }) ?? true {
        lastLogged = (obstacle, .now)
        logger.info("waiting to join or form a cluster", metadata: ["why": "\(obstacle)"])
      }
      try await Task.sleep(for: Self.pause)
    }
  }

  /// Carries out the steps that `ClusterBootstrap` has decided on. Returns true if this server is now in a cluster.
  private func takeSteps(
    _ state: inout BootstrapState, _ file: BootstrapFile<LinuxDisk>
  ) throws(CommitLogError) -> Bool {
    func write(_ phase: BootstrapState.Phase, _ initialCluster: InitialCluster)
      throws(CommitLogError)
    {
      state.phase = phase
      state.initialCluster = initialCluster
      try file.write(state)
    }
    while let step = nextStep() {
      switch step {
      case .accept(let initialCluster):
        try write(.accepted, initialCluster)
        bootstrap.withLock { $0.accepted(initialCluster) }
        logger.info(
          "agreed to form a cluster",
          metadata: [
            "cluster": "\(initialCluster.clusterID)",
            "servers": "\(initialCluster.members.map(\.name).joined(separator: ", "))",
          ])
      case .found(let initialCluster):
        try write(.forming, initialCluster)
        return true
      case .join(let initialCluster):
        try write(.joining, initialCluster)
        return true
      case .restartWithNewID(let why):
        state = state.anew
        try file.write(state)
        bootstrap.withLock { $0 = Self.bootstrap(configuration, address, state) }
        logger.warning(
          "the proposed cluster cannot form: trying again with a new data folder id",
          metadata: ["why": "\(why)"])
      }
    }
    return false
  }

  private func nextStep() -> ClusterBootstrap.Step? {
    bootstrap.withLock { bootstrap in
      bootstrap.isCalled = !callers().isEmpty
      return bootstrap.next(at: ReplicaRunner.now()) {
        ("\(UniqueID.random())", "\(UniqueID.random())", CommitLog.Options().clock())
      }
    }
  }

  // MARK: Requests to other servers

  /// Exchanges introductions with all seeds, with the servers that have agreed to form a cluster with this one, and with
  /// those that have called it.
  /// Returns the reason for each server that refuses this one or cannot be reached.
  private func meet(_ channels: inout [PeerAddress: [String: RPCChannel]]) async -> [String] {
    let own = bootstrap.withLock { $0.introduction }
    let seeds = configuration.seeds
    let members = (own.initialCluster?.members ?? []).compactMap { PeerAddress($0.address) }
    let others = (members + callers()).filter { $0 != address && !seeds.contains($0) }
    for address in seeds + others {
      channels[address] = client.channels(to: address, names, reusing: channels[address] ?? [:])
    }
    return await withTaskGroup(of: String?.self) { [channels] group in
      for (place, address) in (seeds + others).enumerated() {
        let seed = place < seeds.count ? place : nil
        for channel in (channels[address] ?? [:]).values {
          group.addTask { await self.ask(channel, own, at: address, seed: seed) }
        }
      }
      return await group.reduce(into: []) { refusals, refusal in
        if let refusal { refusals.append(refusal) }
      }
    }
  }

  private func ask(
    _ channel: RPCChannel, _ own: Introduction, at address: PeerAddress, seed: Int?
  ) async -> String? {
    do throws(RPCError) {
      guard let answer = try await channel.meet(own, timeout: .milliseconds(500)) else {
        return nil
      }
      bootstrap.withLock { $0.heard(answer, atSeed: seed, at: ReplicaRunner.now()) }
    } catch .status(let status) where status.code == .permissionDenied {
      return "\(address) refuses this server: \(status.message)"
    } catch .connect(_, _, _, let reason) {
      return reason
    } catch {
      // A server that does not respond is asked again in the next round.
    }
    return nil
  }
}

extension AgentConfiguration {
  /// When this server may found a cluster. If it would be the only member, it first waits for calls for 2 s: it may have
  /// lost the disk on which it was a member of one. Nobody calls a port that was chosen just now.
  fileprivate var firstProposal: Instant {
    ReplicaRunner.now() + (expected == 1 && advertised.port != 0 ? 2_000_000_000 : 0)
  }

  /// This server's entry in the list of members.
  func member(_ id: NodeID, at address: PeerAddress) -> Member {
    Member(id, name: nodeID, address: "\(address)", isLearner: false)
  }
}
