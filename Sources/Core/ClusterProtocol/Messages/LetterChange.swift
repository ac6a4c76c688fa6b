package import Protobuf

/// A change of the dead letters that a group knows. Each list has runs of records: id of the log, first offset, count.
package struct LetterChange: ProtobufMessage, Equatable {
  package var added: [UInt64] = []
  /// Sorted.
  package var removed: [UInt64] = []
  package var queued: [UInt64] = []
  /// No slot needs the queue's letters before this place; 0 leaves it as it is.
  package var queueStart: UInt64 = 0
  /// How many more letters were removed for lack of room.
  package var forgotten: UInt64 = 0

  package init() {}

  package static let descriptorName: String = "raft.v1.LetterChange"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "added", .uint64, repeated: true),
    FieldDescription(2, "removed", .uint64, repeated: true),
    FieldDescription(3, "queued", .uint64, repeated: true),
    FieldDescription(4, "queue_start", .uint64),
    FieldDescription(5, "forgotten", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): added.append(try reader.varint())
      case .length(1):
        try reader.packed { number throws(ProtobufError) in added.append(try number.varint()) }
      case .varint(2): removed.append(try reader.varint())
      case .length(2):
        try reader.packed { number throws(ProtobufError) in removed.append(try number.varint()) }
      case .varint(3): queued.append(try reader.varint())
      case .length(3):
        try reader.packed { number throws(ProtobufError) in queued.append(try number.varint()) }
      case .varint(4): queueStart = try reader.varint()
      case .varint(5): forgotten = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.packed(1, added) { $0.rawVarint($1) }
    writer.packed(2, removed) { $0.rawVarint($1) }
    writer.packed(3, queued) { $0.rawVarint($1) }
    writer.varint(4, queueStart)
    writer.varint(5, forgotten)
  }
}
