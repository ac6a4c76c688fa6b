internal import LogAPI
internal import Protobuf

/// The state of one server, and what it knows of the other servers.
public struct ClusterStatus: Sendable, Equatable {
  /// The state of one server's copy of the log.
  public struct Replica: Sendable, Equatable {
    /// The server's `node.id`.
    public var id: String
    /// The offsets of the committed records on this server. The upper bound is the next offset.
    public var offsets: Range<UInt64>
    /// Number of records that are committed on the leader, but not yet on this server; 0 if there is no leader.
    public var lagRecords: UInt64
    /// How much older this server's last log entry is than the leader's last one; 0 if there is no leader.
    public var lagMilliseconds: UInt64
    /// How long this server took to answer the reporting server; 0 for the reporting server itself.
    public var answeredMilliseconds: UInt64
    /// Free bytes of the disk with the server's data folder.
    public var diskFreeBytes: UInt64
    /// Used bytes of the disk with the server's data folder.
    public var diskUsedBytes: UInt64
    /// The highest feature level that the server's version supports.
    public var featureLevel: Int
    /// Index of the last log entry that the server has applied.
    public var appliedIndex: UInt64
    /// Number of logs, with the default log.
    public var logs: UInt64 = 0
    /// Number of committed records in all logs, without the deleted ones.
    public var records: UInt64 = 0
    /// Whether the server lacks old records, unless entries that it has not applied yet delete them.
    public var mayBeIncomplete = false
    /// Why the server does not count in a majority, such as "is stopping"; empty if it does.
    public var unfit: String = ""
  }

  /// Replication progress of one follower, as seen by the leader.
  public struct Progress: Sendable, Equatable {
    /// The follower's `node.id`.
    public var id: String
    /// Index of the last log entry that is known to be on the follower's disk (Raft's matchIndex).
    public var matchIndex: UInt64
    /// Number of entries in the leader's log after `matchIndex`.
    public var lagEntries: UInt64
    /// Time since the follower's last response to the leader.
    public var silentMilliseconds: UInt64
    /// How the leader sends entries: "probe" (it searches for the last common entry), "replicate" or "snapshot".
    public var state: String
  }

  /// A condition that needs an operator's attention.
  public struct Alarm: Sendable, Equatable {
    /// The `node.id` of the server that the alarm is about.
    public var server: String
    /// Kind of alarm, such as DISK_LOW. docs/operations.md lists all kinds. Later versions may add more.
    public var kind: String
    /// A description for people. In most cases it also says how to fix the problem.
    public var message: String
    /// When the condition began, in nanoseconds since 1970; 0 if unknown.
    public var since: UInt64
  }

  /// The `node.id` of the server that reports this status.
  public var serverID: String
  /// The UUID of the cluster.
  public var clusterID: String
  /// The reporting server's version of distlogd.
  public var version: String
  /// The reporting server's role: "leader", "candidate", "follower", "learner", or "none" if it is not a member.
  public var state: String
  /// The leader's `node.id`; empty if the reporting server knows no leader.
  public var leaderID: String
  /// The reporting server's current Raft term.
  public var term: UInt64
  /// Raft index of the reporting server's last log entry.
  public var lastIndex: UInt64
  /// Raft index of the last entry that the reporting server knows to be committed.
  public var commitIndex: UInt64
  /// Raft index of the last entry that the reporting server has applied.
  public var appliedIndex: UInt64
  /// Free bytes of the disk with the reporting server's data folder.
  public var diskFreeBytes: UInt64
  /// Used bytes of the disk with the reporting server's data folder.
  public var diskUsedBytes: UInt64
  /// What the reporting server's cleaning does or waits for, for people to read. Empty if it has not run.
  public var cleaning: String
  /// The reporting server's limits by configuration key, in bytes, milliseconds or as a count.
  public var limits: [String: UInt64]
  /// When the reporting server started, in nanoseconds since 1970.
  public var started: UInt64
  /// The feature level that the cluster uses. Servers that do not support this level cannot join or read the data.
  public var featureLevel: Int
  /// The replication progress of each follower; empty unless the reporting server is the leader.
  public var progress: [Progress]
  /// The servers that the reporting server can reach, including itself.
  public var replicas: [Replica]
  /// The alarms of all servers that the reporting server can reach.
  public var alarms: [Alarm]
  /// Nil if the cluster has no bucket.
  public var bucket: BucketStatus?

  init(_ response: StatusResponse) {
    serverID = response.serverID
    clusterID = response.clusterID
    version = response.version
    state = response.raftState
    leaderID = response.leaderID
    term = response.term
    lastIndex = response.lastIndex
    commitIndex = response.commitIndex
    appliedIndex = response.appliedIndex
    diskFreeBytes = response.diskFreeBytes
    diskUsedBytes = response.diskUsedBytes
    cleaning = response.cleaning
    limits = Dictionary(
      response.limits.pairs.map { ($0.key, $0.value) }, uniquingKeysWith: { $1 })
    started = response.startedUnixNano
    bucket = response.bucket.map { BucketStatus($0) }
    featureLevel = Int(response.featureLevel)
    progress = response.peers.map {
      Progress(
        id: $0.serverID, matchIndex: $0.matchIndex, lagEntries: $0.lagEntries,
        silentMilliseconds: $0.lastContactMs, state: $0.state)
    }
    replicas = response.replicas.map {
      Replica(
        id: $0.serverID, offsets: $0.startOffset..<max($0.startOffset, $0.endOffset),
        lagRecords: $0.lagRecords, lagMilliseconds: $0.lagMs,
        answeredMilliseconds: $0.lastContactMs, diskFreeBytes: $0.diskFreeBytes,
        diskUsedBytes: $0.diskUsedBytes, featureLevel: Int($0.featureLevel),
        appliedIndex: $0.appliedIndex, logs: $0.logs, records: $0.records,
        mayBeIncomplete: $0.mayBeIncomplete, unfit: $0.unfit)
    }
    alarms = response.alarms.map {
      Alarm(server: $0.serverID, kind: $0.kind, message: $0.message, since: $0.sinceUnixNano)
    }
  }
}

/// A checksum over a range of records on one server.
public struct LogChecksum: Sendable, Equatable {
  /// CRC-32C over the stored form of the records.
  public var crc32c: UInt32
  /// The offsets that the checksum covers.
  public var offsets: Range<UInt64>
  /// Number of records at these offsets.
  public var records: UInt64 = 0
  /// Number of records that compaction and aborts had removed from the whole log. While servers differ in this, their checksums may differ.
  public var removedRecords: UInt64 = 0
  /// Whether nothing was read, because the server has the records at `offsets` only in the bucket.
  package var isEvicted: Bool = false
}

// MARK: - Administration
extension DistlogClient {
  /// Returns the cluster's status, as reported by the leader, or by another server if no leader answers soon. A
  /// client with one configured address asks that server first, whether it is the leader or not.
  public func clusterStatus() async throws(DistlogError) -> ClusterStatus {
    let request = GetStatusRequest().serialized()
    return ClusterStatus(try await askLeaderFirst(.getStatus, request) { $0.raftState != "none" })
  }

  /// Adds a running server to the cluster. It joins as a learner and becomes a voter when it has caught up. With
  /// `asLearner`, it stays a learner, without a vote.
  @discardableResult
  public func addServer(
    _ id: String, at address: String, asLearner: Bool = false
  ) async throws(DistlogError) -> ServerList {
    var request = AddServerRequest()
    request.id = id
    request.rpcAddr = address
    request.role = asLearner ? .learner : .voter
    return try await change(.addServer, request)
  }

  /// Makes a learner a voter.
  @discardableResult
  public func promoteServer(_ id: String) async throws(DistlogError) -> ServerList {
    var request = PromoteServerRequest()
    request.id = id
    return try await change(.promoteServer, request)
  }

  /// Removes a server from the cluster.
  ///
  /// - Parameters:
  ///   - id: the server's name.
  ///   - isForced: whether to remove the server even if no majority of the remaining voters is up.
  @discardableResult
  public func removeServer(
    _ id: String, isForced: Bool = false
  ) async throws(DistlogError) -> ServerList {
    var request = RemoveServerRequest()
    request.id = id
    request.force = isForced
    return try await change(.removeServer, request)
  }

  /// Transfers leadership to the given server; without `id`, to the most up-to-date voter.
  @discardableResult
  public func transferLeadership(
    to id: String = ""
  ) async throws(DistlogError) -> ServerList {
    var request = TransferLeadershipRequest()
    request.toID = id
    return try await change(.transferLeadership, request)
  }

  /// Finishes an upgrade: raises the cluster's feature level, after which servers cannot go back to an earlier version.
  @discardableResult
  public func finishUpgrade() async throws(DistlogError) -> ClusterStatus {
    ClusterStatus(
      try await callLeader(.finishUpgrade, FinishUpgradeRequest().serialized(), isRepeatable: true))
  }

  /// Asks any server for a checksum of its records from the start of `offsets`. The checksum may end before `offsets`
  /// does; the result says where. Then call this again for the remaining offsets.
  public func checksum(
    of log: String = "", _ offsets: Range<UInt64>
  ) async throws(DistlogError) -> LogChecksum {
    try await checksum(of: log, offsets, skipsEvicted: false)
  }

  package func checksum(
    of log: String, _ offsets: Range<UInt64>, skipsEvicted: Bool
  ) async throws(DistlogError) -> LogChecksum {
    var request = ChecksumRequest()
    request.skipEvicted = skipsEvicted
    request.log = log
    request.fromOffset = offsets.lowerBound
    request.toOffset = offsets.upperBound
    let response: ChecksumResponse = try await call(.checksum, request.serialized())
    if skipsEvicted, response.evictedEnd > offsets.lowerBound {
      return LogChecksum(
        crc32c: 0, offsets: offsets.clamped(to: 0..<response.evictedEnd), isEvicted: true)
    }
    guard response.fromOffset == offsets.lowerBound, response.toOffset > response.fromOffset
    else {
      throw .unexpectedResponse("a checksum of other offsets than those asked for")
    }
    return LogChecksum(
      crc32c: response.crc32c, offsets: response.fromOffset..<response.toOffset,
      records: response.records, removedRecords: response.removedRecords)
  }

  private func change(
    _ method: LogMethod, _ request: some ProtobufMessage
  ) async throws(DistlogError) -> ServerList {
    ServerList(try await callLeader(method, request.serialized()))
  }
}
