package import Protobuf

/// Where the log went on after a restore or a recovery.
package struct HistoryState: ProtobufMessage {
  package var id: UInt64 = 0
  /// The first entry.
  package var index: UInt64 = 0
  /// Id and end offset of each log that had records before that entry.
  package var ends: [UInt64] = []
  /// The first one, for Kafka's clients; 0 if the history ended below their feature level.
  package var leaderEpoch: UInt32 = 0
  /// Id and stable end of each log that had open records.
  package var stableEnds: [UInt64] = []
  /// The first entry with one of those; 0 if there was none.
  package var openIndex: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.History"
  package static let fields = [
    FieldDescription(1, "id", .uint64),
    FieldDescription(2, "index", .uint64),
    FieldDescription(3, "ends", .uint64, repeated: true),
    FieldDescription(4, "leader_epoch", .uint32),
    FieldDescription(5, "stable_ends", .uint64, repeated: true),
    FieldDescription(6, "open_index", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): id = try reader.varint()
      case .varint(2): index = try reader.varint()
      case .varint(3): ends.append(try reader.varint())
      case .length(3):
        try reader.packed { number throws(ProtobufError) in ends.append(try number.varint()) }
      case .varint(4): leaderEpoch = try reader.uint32()
      case .varint(5): stableEnds.append(try reader.varint())
      case .length(5):
        try reader.packed { number throws(ProtobufError) in stableEnds.append(try number.varint()) }
      case .varint(6): openIndex = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, id)
    writer.varint(2, index)
    writer.packed(3, ends) { $0.rawVarint($1) }
    writer.varint(4, leaderEpoch)
    writer.packed(5, stableEnds) { $0.rawVarint($1) }
    writer.varint(6, openIndex)
  }
}
