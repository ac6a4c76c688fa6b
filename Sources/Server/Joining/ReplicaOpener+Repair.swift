import ClusterProtocol
import CommitLog
import Maintenance
import ReplicaRunner
import Replication
import Logging
import Raft
import Settings

/// Repairs a damaged data folder with data from other servers, before this server takes part in the cluster again.
extension ReplicaOpener {
  /// Opens the replica in the data folder. If the folder is damaged and there are other servers, repairs it first.
  func openRepaired(_ state: BootstrapState) async throws -> sending Replica<LinuxDisk> {
    while true {
      let damage: CommitLogError
      do {
        return try open(state)
      } catch let error as CommitLogError {
        damage = error
      }
      onDamage()
      if damage.isMissingState {
        try await repairState(damage, state)
      } else {
        try await repairEntries(damage, state)
      }
    }
  }

  /// Addresses of the other servers to ask, from the data folder and the configuration. An earlier address of this
  /// server may be among them.
  private func peers(_ state: BootstrapState) -> [PeerAddress] {
    let initialCluster = state.initialCluster ?? InitialCluster(clusterID: "", logID: "")
    let members = (initialCluster.members + folder.membersFromCheckpoint(of: initialCluster.logID))
      .filter { $0.id != NodeID(state.storageID) }
      .compactMap { PeerAddress($0.address) }
    var peers: [PeerAddress] = []
    for peer in members + configuration.seeds
    where peer != configuration.advertised && !peers.contains(peer) { peers.append(peer) }
    return peers
  }

  private func repairEntries(_ damage: CommitLogError, _ state: BootstrapState) async throws {
    let peers = peers(state)
    guard case .corrupt(let file, let position, _, _) = damage, file.hasSuffix(".store"),
      position > 0, !peers.isEmpty
    else { throw damage }
    logger.critical(
      "the log on this disk is damaged: requesting the entries from the other servers",
      metadata: ["error": "\(damage)"])
    let repairer = try FolderRepairer(configuration.dataFolder, disk: LinuxDisk())
    let outcome = try await repairer.run(peers: peers, client) { [logger] fault in
      logger.warning(
        "no server that is up has the damaged entries: start the others; retrying",
        metadata: ["file": "\(fault.file)", "entry": .stringConvertible(fault.index)])
    }
    switch outcome {
    case .repaired(let entries) where entries > 0:
      logger.notice(
        "the damaged entries were restored from other servers",
        metadata: ["entries": .stringConvertible(entries)])
    case .removed(let index):
      logger.notice(
        "the damaged entries need no repair, because the cluster has removed them from its log: this server's log now starts after them",
        metadata: ["removedThrough": .stringConvertible(index)])
    case .repaired, .doesNotFit: throw damage
    }
  }

  /// Gets the replicated state, which includes the list of members, from another server, because no checkpoint on this
  /// disk is readable. Without that state, this server must not vote. It already accepts connections: if it knows no
  /// other server's address, it waits for a call from one.
  private func repairState(_ damage: CommitLogError, _ state: BootstrapState) async throws {
    logger.critical(
      "no checkpoint on this disk is readable: requesting the state from the other servers; until then this server does not vote",
      metadata: ["error": "\(damage)"])
    let log = try LogEngine.ofReplica(
      configuration.dataFolder, disk: LinuxDisk(), options: options)
    _ = try await listen(log.segmentCount)
    let known = peers(state)
    let began = ContinuousClock.now
    while try await !client.transferState(
      log.stateRequest, from: known + endpoint.earlyCallers, install: log.install)
    {
      if known.isEmpty, endpoint.earlyCallers.isEmpty, began.duration(to: .now) > Self.maxCallerWait
      {
        // No server is known and none has called: this seems to be a cluster of one server.
        try log.close()
        throw damage
      }
      logger.warning("no server that is up has the state of this log: start the others; retrying")
      try await Task.sleep(for: .seconds(1))
    }
    try log.close()
    logger.notice("the state of this log was restored from another server")
  }

  /// How long to wait for calls from other servers if no address of one is known.
  private static let maxCallerWait = Duration.seconds(10)
}
