import ClusterProtocol
package import CommitLog
import Maintenance
package import ReplicaRunner
import KafkaRecords
import LogState
import ReplicaSetup
package import Replication
package import Logging
import Raft
package import Settings

/// Opens the replica in a server's data folder. Before that, makes a new folder part of a cluster, or repairs a damaged
/// one with data from other servers.
package struct ReplicaOpener: Sendable {
  let configuration: AgentConfiguration
  /// Receives the calls of other servers.
  let endpoint: RaftEndpoint
  /// Calls other servers.
  let client: PeerClient
  let logger: Logger
  /// Accepts connections for a log with this many segments, unless the server does so already. Returns its advertised
  /// address.
  let listen: @Sendable (_ segments: Int) async throws -> PeerAddress
  /// Called when the data folder is damaged, before its repair.
  let onDamage: @Sendable () -> Void
  /// Whether the rules let a client, given by its subject, create a log.
  let mayCreate: @Sendable (_ subject: String, _ log: String) -> Bool
  let folder: ClusterFolder<LinuxDisk>
  let options: CommitLog.Options

  package init(
    _ configuration: AgentConfiguration, _ endpoint: RaftEndpoint, _ client: PeerClient,
    _ logger: Logger, store: (any ObjectStore)?,
    mayCreate: @escaping @Sendable (_ subject: String, _ log: String) -> Bool,
    onDamage: @escaping @Sendable () -> Void,
    listen: @escaping @Sendable (_ segments: Int) async throws -> PeerAddress
  ) {
    self.configuration = configuration
    self.endpoint = endpoint
    self.client = client
    self.logger = logger
    self.listen = listen
    self.onDamage = onDamage
    self.mayCreate = mayCreate
    var options: CommitLog.Options = .withCodecs
    options.segmentBytes = configuration.segmentBytes
    options.retention = configuration.retention
    options.store = store
    options.note = { note in
      logger.warning("found a problem in the log's files", metadata: ["note": "\(note)"])
    }
    self.options = options
    folder = ClusterFolder(configuration.dataFolder, disk: LinuxDisk(), options: options)
  }

  /// Returns when this server is part of a cluster and accepts connections.
  package func open() async throws -> sending Replica<LinuxDisk> {
    try PrivateTmp.refuse(configuration.dataFolder)
    var state = try folder.state { configuration.member($0, at: configuration.advertised) }
    if state.phase == .forming || state.phase == .joining { state = try folder.complete(state) }
    let replica: Replica<LinuxDisk>
    if state.phase == .member {
      // Opens the log before the server accepts connections, so that damage is reported first.
      replica = try await openRepaired(state)
      let address: PeerAddress = try await listen(replica.engine.segmentCount)
      do {
        try await recoveryCheck(of: replica, at: address)?.run(logger)
      } catch {
        try replica.engine.close()
        throw error
      }
    } else {
      let found = try await form(state, at: try await listen(1))
      replica = try open(folder.complete(found))
    }
    return replica
  }

  /// Nil if this server needs none. From now on, it answers the checks of others.
  private func recoveryCheck(of replica: Replica<LinuxDisk>, at address: PeerAddress)
    -> RecoveryCheck?
  {
    let identity: LogIdentity = replica.engine.identity
    let cluster = InitialCluster(
      clusterID: "\(identity.clusterID)", logID: "\(identity.logInstanceID)")
    let own = Introduction(
      configuration.member(replica.id, at: address), initialCluster: cluster, isFormed: true,
      featureLevel: FeatureLevel.current)
    endpoint.introduce { _ in own }
    // After an interrupted `recover`, this server has the new id and the old members, and would take those for recovered.
    let isSurvivor: Bool = Histories.isJump(
      from: replica.latest.position.term, to: replica.core.hard.term)
    guard !configuration.ignoresRecovery, !isSurvivor else { return nil }
    return RecoveryCheck(
      own: replica.id, cluster: cluster.clusterID, members: replica.latest.members,
      timeout: min(configuration.electionTimeout, .seconds(2)), client: client)
  }

  /// Waits until this server has joined or formed a cluster. Returns the new state of its data folder.
  private func form(
    _ state: BootstrapState, at address: PeerAddress
  ) async throws -> BootstrapState {
    let bootstrap = BootstrapRunner(configuration, at: address, state, client, logger) {
      [endpoint] in endpoint.presentCallers
    }
    // Locks the data folder until `run` returns. `folder.complete` then locks it again.
    let lock = try folder.lock()
    endpoint.introduce { bootstrap.answer($0) }
    let found = try await bootstrap.run(from: state, folder.file)
    withExtendedLifetime(lock) {}
    return found
  }

  func open(_ state: BootstrapState) throws -> Replica<LinuxDisk> {
    var settings = Replica<LinuxDisk>.Settings()
    settings.log = options
    settings.wallClock = wallClock
    settings.raft.heartbeatInterval = configuration.heartbeat.nanoseconds
    settings.raft.writesBeforeWaiver = 64
    let timeout = configuration.electionTimeout.nanoseconds
    settings.raft.electionTimeout = timeout...(timeout + timeout / 2)
    settings.slowDisk = configuration.slowDisk.nanoseconds
    settings.ownWriteGrace = 3_000_000
    settings.pacePeriod = max(settings.slowDisk / 2, 10 * settings.raft.heartbeatInterval)
    settings.maxVoters = configuration.maxVoters
    settings.maintenance.packAfter = configuration.packAfter?.nanoseconds
    settings.maintenance.compaction = configuration.compaction
    settings.maintenance.compaction.hashKey = (
      UInt64.random(in: .min ... .max), UInt64.random(in: .min ... .max)
    )
    settings.maintenance.retainsWhenFull = configuration.retainsWhenFull
    if let bucket = configuration.bucket { settings.bucketKeep = bucket.keep.nanoseconds }
    settings.maintenance.freeSpace = configuration.freeSpace
    settings.maintenance.localBytes = configuration.bucket?.localBytes
    settings.maintenance.checkedBytesPerDay = configuration.bucket?.checkedBytesPerDay ?? 0
    settings.maintenance.retainsForCursors = configuration.retainsForCursors
    if let bytes = configuration.maxBytesForCursors {
      settings.maintenance.maxBytesForCursors = UInt64(bytes)
    }
    settings.useCoordinators(groups: configuration.groupLimits, zones: systemZone)
    settings.mayCreate = configuration.createsLogs ? mayCreate : nil
    settings.subjectLimits = configuration.subjectLimits
    settings.promotionDelay = configuration.promotionDelay.nanoseconds
    settings.maxUncommittedBytes = min(settings.maxUncommittedBytes, configuration.memoryBytes / 4)
    let replica = try Replica(
      configuration.dataFolder, disk: LinuxDisk(), settings: settings,
      initialMembers: state.initialCluster?.members ?? [], isNew: false,
      random: SeededRandom(seed: .random(in: .min ... .max)), at: ReplicaRunner.now())
    if options.store == nil, replica.engine.evictedThrough > 0 {
      try replica.engine.close()
      throw ConfigurationError(
        "bucket.url is not set, but old records of \(configuration.dataFolder) are only in a bucket: set it. To do without the "
          + "bucket, first run with bucket.localBytes: all until \"distlog-client bucket status\" shows nothing evicted"
      )
    }
    replica.prepareSpace()
    return replica
  }
}
