package import Protobuf

/// A change of one group of Kafka clients. In a checkpoint: the change that creates the group as it is.
package struct KafkaGroupChange: TableDrivenMessage, Equatable {
  /// Escaped.
  package var name = ""
  /// With its offsets.
  package var deletes = false
  /// This and the next six fields replace the group's.
  package var creator = ""
  /// 0 empty, 1 joining, 2 syncing, 3 stable, 4 assigning, 5 reconciling.
  package var phase: UInt32 = 0
  package var generation: UInt32 = 0
  package var protocolType = ""
  package var protocolName = ""
  /// Id of the member that assigns.
  package var leader = ""
  /// `CursorsEntry.idleTime` of the last use without members; 0 = unknown.
  package var idleSince: UInt64 = 0
  /// Each replaces the member with its id.
  package var members: [KafkaMemberState] = []
  /// Ids of members.
  package var left: [String] = []
  /// Each replaces that of its topic.
  package var subscriptions: [KafkaSubscription] = []
  package var unsubscribed: [String] = []
  /// Replaces the group's.
  package var serverAssigns: Bool = false
  /// Each replaces that of its subject and pattern.
  package var matches: [KafkaMatches] = []
  /// These two replace the group's settings; 0 = the default.
  package var sessionMs: UInt32 = 0
  package var heartbeatMs: UInt32 = 0

  package init() {}

  package static let descriptorName = "raft.v1.KafkaGroupChange"
  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .bool(2, "deletes", \.deletes),
    .string(3, "creator", \.creator),
    .uint32(4, "phase", \.phase),
    .uint32(5, "generation", \.generation),
    .string(6, "protocol_type", \.protocolType),
    .string(7, "protocol_name", \.protocolName),
    .string(8, "leader", \.leader),
    .fixed64(9, "idle_since", \.idleSince),
    .messages(10, "members", \.members),
    .strings(11, "left", \.left),
    .messages(12, "subscriptions", \.subscriptions),
    .strings(13, "unsubscribed", \.unsubscribed),
    .bool(14, "server_assigns", \.serverAssigns),
    .messages(15, "matches", \.matches),
    .uint32(16, "session_ms", \.sessionMs),
    .uint32(17, "heartbeat_ms", \.heartbeatMs),
  ]
}

/// A member of a group of Kafka clients.
package struct KafkaMemberState: TableDrivenMessage, Equatable {
  package var id = ""
  /// Empty unless the member is static.
  package var instance = ""
  package var subject = ""
  package var client = ""
  package var host = ""
  package var sessionMs: UInt32 = 0
  package var rebalanceMs: UInt32 = 0
  /// In the order of preference. Empty unless the member speaks the classic protocol.
  package var protocols: [KafkaMemberProtocol] = []
  package var assignment: [UInt8] = []
  /// Set while the server assigns, and after that until the next generation.
  package var consumer: KafkaConsumerState?

  package init() {}

  package static let descriptorName = "raft.v1.KafkaMemberState"
  package static let table: [TableField<Self>] = [
    .string(1, "id", \.id),
    .string(2, "instance", \.instance),
    .string(3, "subject", \.subject),
    .string(4, "client", \.client),
    .string(5, "host", \.host),
    .uint32(6, "session_ms", \.sessionMs),
    .uint32(7, "rebalance_ms", \.rebalanceMs),
    .messages(8, "protocols", \.protocols),
    .bytes(9, "assignment", \.assignment),
    .message(10, "consumer", \.consumer),
  ]
}

/// A way to assign work that a member supports, and its subscription.
package struct KafkaMemberProtocol: TableDrivenMessage, Equatable {
  package var name = ""
  package var metadata: [UInt8] = []

  package init() {}

  package static let descriptorName = "raft.v1.KafkaMemberProtocol"
  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name), .bytes(2, "metadata", \.metadata),
  ]
}
