package import Protobuf

/// Requests the replicated state from another server, because the requester's checkpoints are lost, or because log
/// entries are damaged that no server has any more.
package struct StateRequest: ProtobufMessage {
  package var clusterID = ""
  package var logID = ""
  /// Index of the earliest entry up to which a state is useful. From an earlier state the requester could not continue,
  /// because it lacks the entries that follow.
  package var firstIndex: UInt64 = 0
  /// Index of the last entry that the state should include. With a later state, the requester might have to replace log
  /// entries that it still has.
  package var lastIndex: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.StateRequest"
  package static let fields = [
    FieldDescription(1, "cluster_id", .string), FieldDescription(2, "log_id", .string),
    FieldDescription(3, "first_index", .uint64), FieldDescription(4, "last_index", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): clusterID = try reader.string(field: 1)
      case .length(2): logID = try reader.string(field: 2)
      case .varint(3): firstIndex = try reader.varint()
      case .varint(4): lastIndex = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, clusterID)
    writer.string(2, logID)
    writer.varint(3, firstIndex)
    writer.varint(4, lastIndex)
  }
}

/// A chunk of a serialized `Checkpoint`.
package struct StateChunk: ProtobufMessage {
  package var checkpoint: [UInt8] = []

  package init() {}

  package static let descriptorName = "raft.v1.StateChunk"
  package static let fields = [FieldDescription(1, "checkpoint", .bytes)]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): checkpoint = try reader.byteArray()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) { writer.bytes(1, checkpoint) }
}
