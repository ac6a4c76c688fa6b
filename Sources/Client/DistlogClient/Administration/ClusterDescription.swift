internal import LogAPI
internal import Protobuf

/// The servers of a cluster, as reported by one of them.
public struct ServerList: Sendable, Equatable {
  /// One server of the cluster.
  public struct Server: Sendable, Equatable {
    /// The server's `node.id`.
    public var id: String
    /// The address that the server advertises to clients, `host:port`.
    public var address: String
    /// Whether the server is the leader, which accepts writes.
    public var isLeader: Bool
    /// Whether the server is a learner, which replicates the log but has no vote.
    public var isLearner: Bool
    /// Whether the reporting server can reach this server.
    public var isReachable: Bool
  }

  /// The members of the cluster; empty if the reporting server is not a member.
  public var servers: [Server]
  /// The UUID of the cluster.
  public var clusterID: String
  /// The leader's `node.id`; empty if the reporting server knows no leader.
  public var leaderID: String

  init(_ response: GetServersResponse) {
    clusterID = response.clusterId
    leaderID = response.leaderId
    servers = response.servers.map {
      Server(
        id: $0.id, address: $0.rpcAddr, isLeader: $0.isLeader, isLearner: $0.role == .learner,
        isReachable: $0.reachable)
    }
  }
}

/// The result of `DistlogClient.findOffset`: the first record whose timestamp is at or after a given time.
public struct FoundOffset: Sendable, Equatable {
  /// The offset of the first record at or after the given time; the log's end offset if there is none yet.
  public var offset: UInt64
  /// The timestamp of the record at `offset`, in nanoseconds since 1970; 0 if no record was found.
  public var timestamp: UInt64
  /// Whether no record was found, because all are older than the given time.
  public var isAtEnd: Bool

  init(_ response: FindOffsetResponse) {
    offset = response.offset
    timestamp = response.timestampUnixNano
    isAtEnd = response.atEnd
  }
}
