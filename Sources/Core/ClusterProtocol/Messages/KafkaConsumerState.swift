package import Protobuf

/// A member's subscription and partitions in a group whose partitions the server assigns (KIP-848).
/// Partitions are the ids of their logs, in ascending order.
package struct KafkaConsumerState: ProtobufMessage, Equatable {
  /// Changes whenever `assigned` does, and when the member releases partitions.
  package var epoch: UInt32 = 0
  /// Heartbeats have this one if an answer was lost.
  package var previousEpoch: UInt32 = 0
  /// The oldest epoch in which it may commit: it has released nothing since.
  package var commitEpoch: UInt32 = 0
  /// Those that it has named, sorted.
  package var topics: [String] = []
  /// Its regular expression; empty if it has none.
  package var pattern: String = ""
  /// The one that it prefers; empty for any.
  package var assignor: String = ""
  package var rack: String = ""
  /// What the assignor has chosen for it.
  package var target: [UInt64] = []
  /// What it was told to use.
  package var assigned: [UInt64] = []
  /// The part of `assigned` that it has not reported as its own yet.
  package var unconfirmed: [UInt64] = []
  /// What it was told to release, and may still use.
  package var revoking: [UInt64] = []
  /// Whether it is static, and has left to be restarted.
  package var isAway: Bool = false
  /// Whether the server has taken over during a classic rebalance, and the member has not joined since. Nothing records what
  /// it has released in its generation, so no member gets a partition until it has a new epoch.
  package var mustRejoin: Bool = false

  package init() {}

  package static let descriptorName: String = "raft.v1.KafkaConsumerState"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "epoch", .uint32),
    FieldDescription(2, "previous_epoch", .uint32),
    FieldDescription(3, "commit_epoch", .uint32),
    FieldDescription(4, "topics", .string, repeated: true),
    FieldDescription(5, "pattern", .string),
    FieldDescription(7, "assignor", .string),
    FieldDescription(8, "rack", .string),
    FieldDescription(9, "target", .uint64, repeated: true),
    FieldDescription(10, "assigned", .uint64, repeated: true),
    FieldDescription(11, "unconfirmed", .uint64, repeated: true),
    FieldDescription(12, "revoking", .uint64, repeated: true),
    FieldDescription(13, "is_away", .bool),
    FieldDescription(14, "must_rejoin", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): epoch = try reader.uint32()
      case .varint(2): previousEpoch = try reader.uint32()
      case .varint(3): commitEpoch = try reader.uint32()
      case .length(4): topics.append(try reader.string(field: 4))
      case .length(5): pattern = try reader.string(field: 5)
      case .length(7): assignor = try reader.string(field: 7)
      case .length(8): rack = try reader.string(field: 8)
      case .varint(9): target.append(try reader.varint())
      case .length(9):
        try reader.packed { id throws(ProtobufError) in target.append(try id.varint()) }
      case .varint(10): assigned.append(try reader.varint())
      case .length(10):
        try reader.packed { id throws(ProtobufError) in assigned.append(try id.varint()) }
      case .varint(11): unconfirmed.append(try reader.varint())
      case .length(11):
        try reader.packed { id throws(ProtobufError) in unconfirmed.append(try id.varint()) }
      case .varint(12): revoking.append(try reader.varint())
      case .length(12):
        try reader.packed { id throws(ProtobufError) in revoking.append(try id.varint()) }
      case .varint(13): isAway = try reader.bool()
      case .varint(14): mustRejoin = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, UInt64(epoch))
    writer.varint(2, UInt64(previousEpoch))
    writer.varint(3, UInt64(commitEpoch))
    for topic in topics { writer.string(4, topic, always: true) }
    writer.string(5, pattern)
    writer.string(7, assignor)
    writer.string(8, rack)
    writer.packed(9, target) { $0.rawVarint($1) }
    writer.packed(10, assigned) { $0.rawVarint($1) }
    writer.packed(11, unconfirmed) { $0.rawVarint($1) }
    writer.packed(12, revoking) { $0.rawVarint($1) }
    writer.bool(13, isAway)
    writer.bool(14, mustRejoin)
  }
}
