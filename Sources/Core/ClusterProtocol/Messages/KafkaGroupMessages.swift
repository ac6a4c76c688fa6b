package import Protobuf

/// A change of one group of Kafka clients. In a checkpoint: the change that creates the group as it is.
package struct KafkaGroupChange: ProtobufMessage, Equatable {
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
  package static let fields = [
    FieldDescription(1, "name", .string),
    FieldDescription(2, "deletes", .bool),
    FieldDescription(3, "creator", .string),
    FieldDescription(4, "phase", .uint32),
    FieldDescription(5, "generation", .uint32),
    FieldDescription(6, "protocol_type", .string),
    FieldDescription(7, "protocol_name", .string),
    FieldDescription(8, "leader", .string),
    FieldDescription(9, "idle_since", .fixed64),
    FieldDescription(10, "members", .message, of: "raft.v1.KafkaMemberState", repeated: true),
    FieldDescription(11, "left", .string, repeated: true),
    FieldDescription(
      12, "subscriptions", .message, of: "raft.v1.KafkaSubscription", repeated: true),
    FieldDescription(13, "unsubscribed", .string, repeated: true),
    FieldDescription(14, "server_assigns", .bool),
    FieldDescription(15, "matches", .message, of: "raft.v1.KafkaMatches", repeated: true),
    FieldDescription(16, "session_ms", .uint32),
    FieldDescription(17, "heartbeat_ms", .uint32),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): name = try reader.string(field: 1)
      case .varint(2): deletes = try reader.bool()
      case .length(3): creator = try reader.string(field: 3)
      case .varint(4): phase = try reader.uint32()
      case .varint(5): generation = try reader.uint32()
      case .length(6): protocolType = try reader.string(field: 6)
      case .length(7): protocolName = try reader.string(field: 7)
      case .length(8): leader = try reader.string(field: 8)
      case .fixed64(9): idleSince = try reader.fixed64()
      case .length(10): try reader.message(appendingTo: &members)
      case .length(11): left.append(try reader.string(field: 11))
      case .length(12): try reader.message(appendingTo: &subscriptions)
      case .length(13): unsubscribed.append(try reader.string(field: 13))
      case .varint(14): serverAssigns = try reader.bool()
      case .length(15): try reader.message(appendingTo: &matches)
      case .varint(16): sessionMs = try reader.uint32()
      case .varint(17): heartbeatMs = try reader.uint32()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, name)
    writer.bool(2, deletes)
    writer.string(3, creator)
    writer.varint(4, UInt64(phase))
    writer.varint(5, UInt64(generation))
    writer.string(6, protocolType)
    writer.string(7, protocolName)
    writer.string(8, leader)
    writer.fixed64(9, idleSince)
    writer.messages(10, members)
    for id in left { writer.string(11, id, always: true) }
    writer.messages(12, subscriptions)
    for topic in unsubscribed { writer.string(13, topic, always: true) }
    writer.bool(14, serverAssigns)
    writer.messages(15, matches)
    writer.varint(16, UInt64(sessionMs))
    writer.varint(17, UInt64(heartbeatMs))
  }
}

/// A member of a group of Kafka clients.
package struct KafkaMemberState: ProtobufMessage, Equatable {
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
  package static let fields = [
    FieldDescription(1, "id", .string),
    FieldDescription(2, "instance", .string),
    FieldDescription(3, "subject", .string),
    FieldDescription(4, "client", .string),
    FieldDescription(5, "host", .string),
    FieldDescription(6, "session_ms", .uint32),
    FieldDescription(7, "rebalance_ms", .uint32),
    FieldDescription(8, "protocols", .message, of: "raft.v1.KafkaMemberProtocol", repeated: true),
    FieldDescription(9, "assignment", .bytes),
    FieldDescription(10, "consumer", .message, of: "raft.v1.KafkaConsumerState"),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): id = try reader.string(field: 1)
      case .length(2): instance = try reader.string(field: 2)
      case .length(3): subject = try reader.string(field: 3)
      case .length(4): client = try reader.string(field: 4)
      case .length(5): host = try reader.string(field: 5)
      case .varint(6): sessionMs = try reader.uint32()
      case .varint(7): rebalanceMs = try reader.uint32()
      case .length(8): try reader.message(appendingTo: &protocols)
      case .length(9): assignment = try reader.byteArray()
      case .length(10): try reader.message(into: &consumer)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, id)
    writer.string(2, instance)
    writer.string(3, subject)
    writer.string(4, client)
    writer.string(5, host)
    writer.varint(6, UInt64(sessionMs))
    writer.varint(7, UInt64(rebalanceMs))
    writer.messages(8, protocols)
    writer.bytes(9, assignment)
    writer.message(10, consumer)
  }
}

/// A way to assign work that a member supports, and its subscription.
package struct KafkaMemberProtocol: ProtobufMessage, Equatable {
  package var name = ""
  package var metadata: [UInt8] = []

  package init() {}

  package static let descriptorName = "raft.v1.KafkaMemberProtocol"
  package static let fields = [
    FieldDescription(1, "name", .string),
    FieldDescription(2, "metadata", .bytes),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): name = try reader.string(field: 1)
      case .length(2): metadata = try reader.byteArray()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, name)
    writer.bytes(2, metadata)
  }
}
