package import Protobuf

/// A server's description of itself, sent to other servers during bootstrap.
package struct Introduction: TableDrivenMessage, Equatable {
  package var sender: Member?
  /// The proposal that the server has accepted. If it is already in a cluster, only the ids of the cluster and its log.
  package var initialCluster: InitialCluster?
  /// Whether the server is already a member of the cluster in `initialCluster`.
  package var isFormed = false
  /// Earlier data folder ids of the sender, which must not accept another proposal. Each is the only member listed in
  /// an `InitialCluster`. Its cluster id is that of the proposal accepted with the earlier id, or random if none was.
  package var former: [InitialCluster] = []
  /// Whether the server only joins an existing cluster. Such a server is never an initial member.
  package var onlyJoins = false
  /// Members of the server's cluster, the leader first; empty if the server knows no leader.
  package var members: [Member] = []
  /// The highest feature level (set of features) that the server's version supports.
  package var featureLevel: UInt32 = 0

  package init() {}

  package init(
    _ own: Member, initialCluster: InitialCluster? = nil, isFormed: Bool = false,
    former: [InitialCluster] = [],
    onlyJoins: Bool = false, featureLevel: UInt32 = 0
  ) {
    sender = own
    self.initialCluster = initialCluster
    self.isFormed = isFormed
    self.former = former
    self.onlyJoins = onlyJoins
    self.featureLevel = featureLevel
  }

  package static let descriptorName = "raft.v1.Introduction"
  package static let table: [TableField<Self>] = [
    .message(1, "sender", \.sender),
    .message(2, "founding", \.initialCluster),
    .bool(3, "is_formed", \.isFormed),
    .messages(4, "former", \.former),
    .bool(5, "only_joins", \.onlyJoins),
    .messages(6, "members", \.members),
    .uint32(7, "feature_level", \.featureLevel),
  ]
}

/// A proposal for a new cluster: its ids and its initial members.
package struct InitialCluster: TableDrivenMessage, Equatable {
  /// Id of the proposed cluster, formatted as a UUID.
  package var clusterID = ""
  /// Id of the cluster's default log, formatted as a UUID.
  package var logID = ""
  /// Time of the proposal, in nanoseconds since 1970.
  package var time: UInt64 = 0
  package var members: [Member] = []
  /// Initial feature level of the cluster: the highest that all initial members support.
  package var featureLevel: UInt32 = 0

  package init() {}

  package init(
    clusterID: String, logID: String, time: UInt64 = 0, members: [Member] = [],
    featureLevel: UInt32 = 0
  ) {
    self.featureLevel = featureLevel
    self.clusterID = clusterID
    self.logID = logID
    self.time = time
    self.members = members
  }

  package static let descriptorName = "raft.v1.Founding"
  package static let table: [TableField<Self>] = [
    .string(1, "cluster_id", \.clusterID),
    .string(2, "log_id", \.logID),
    .fixed64(3, "time", \.time),
    .messages(4, "members", \.members),
    .uint32(5, "feature_level", \.featureLevel),
  ]
}
