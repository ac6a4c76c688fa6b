package import Protobuf

package struct GetServersRequest: APIMessage {
  package var includeLearners = false
  /// Name of a log. The answer is the same for all.
  package var log = ""

  package init() {}

  package init(includeLearners: Bool) { self.includeLearners = includeLearners }

  package static let table: [TableField<Self>] = [
    .bool(8, "include_learners", \.includeLearners),
    .string(9, "log", \.log),
  ]
}

package struct WatchServersRequest: APIMessage {
  package var includeLearners = false
  /// Name of a log. The answer is the same for all.
  package var log = ""

  package init() {}

  package init(includeLearners: Bool) { self.includeLearners = includeLearners }

  package static let table: [TableField<Self>] = [
    .bool(1, "include_learners", \.includeLearners),
    .string(3, "log", \.log),
  ]
}

/// The servers of the cluster. Of two responses, the one with the higher (`term`, `version`) is newer.
package struct GetServersResponse: APIMessage {
  package var servers: [Server] = []
  /// Index of the log entry that set the current members. It may not be committed yet.
  package var version: UInt64 = 0
  package var term: UInt64 = 0
  package var clusterId = ""
  /// Id of the leader; empty if none is known.
  package var leaderId = ""
  /// The same on all members. Differs between clusters that were restored with one cluster id.
  package var instanceId = ""
  /// The cluster's feature level, as far as this server knows. 0 before 2.0.
  package var featureLevel: UInt32 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "servers", \.servers),
    .uint64(8, "version", \.version),
    .uint64(9, "term", \.term),
    .string(10, "cluster_id", \.clusterId),
    .string(11, "leader_id", \.leaderId),
    .string(12, "instance_id", \.instanceId),
    .uint32(13, "feature_level", \.featureLevel),
  ]
}

package struct Server: APIMessage {
  package var id = ""
  /// Advertised gRPC address, as host:port.
  package var rpcAddr = ""
  package var isLeader = false
  package var role = ServerRole.voter
  /// Whether the answering server has a connection to the server described here.
  package var reachable = false
  package var appliedIndex: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "id", \.id),
    .string(2, "rpc_addr", \.rpcAddr),
    .bool(3, "is_leader", \.isLeader),
    .role(8, "role", \.role),
    .bool(11, "reachable", \.reachable),
    .uint64(12, "applied_index", \.appliedIndex),
  ]
}

/// Whether a server votes and counts towards a majority. An open enum, as in proto3: newer peers may send values not
/// listed here.
package struct ServerRole: RawRepresentable, Hashable, Sendable {
  package var rawValue: Int32

  package init(rawValue: Int32) { self.rawValue = rawValue }

  package static let voter = ServerRole(rawValue: 0)
  package static let learner = ServerRole(rawValue: 1)
}
