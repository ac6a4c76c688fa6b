package import Protobuf

/// In a checkpoint: when logs and their records were deleted.
package struct Deletions: ProtobufMessage {
  /// The latest ones, in the order of their deletion.
  package var logs: [DeletedLog] = []
  /// The highest `index` and `lastIndex` of the earlier ones.
  package var forgotten: DeletedLog?
  /// For each log whose start has moved: its id, and the entry that moved it last.
  package var trims: [UInt64] = []
  /// The ids of the logs that were created with the name of a deleted one.
  package var successors: [UInt64] = []
  /// For each log in `trims`: the group position after its last deleted record, or 0.
  package var trimEnds: [UInt64] = []
  /// Like `forgotten`, for the source of the group with the `id`.
  package var forgottenOfGroups: [DeletedLog] = []

  package init() {}

  package static let descriptorName = "raft.v1.Deletions"
  package static let fields = [
    FieldDescription(1, "logs", .message, of: "raft.v1.DeletedLog", repeated: true),
    FieldDescription(2, "forgotten", .message, of: "raft.v1.DeletedLog"),
    FieldDescription(3, "trims", .uint64, repeated: true),
    FieldDescription(4, "successors", .uint64, repeated: true),
    FieldDescription(5, "trim_ends", .uint64, repeated: true),
    FieldDescription(6, "forgotten_of_groups", .message, of: "raft.v1.DeletedLog", repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): try reader.message(appendingTo: &logs)
      case .length(2): try reader.message(into: &forgotten)
      case .varint(3): trims.append(try reader.varint())
      case .length(3):
        try reader.packed { number throws(ProtobufError) in trims.append(try number.varint()) }
      case .varint(4): successors.append(try reader.varint())
      case .length(4):
        try reader.packed { number throws(ProtobufError) in successors.append(try number.varint()) }
      case .varint(5): trimEnds.append(try reader.varint())
      case .length(5):
        try reader.packed { number throws(ProtobufError) in trimEnds.append(try number.varint()) }
      case .length(6): try reader.message(appendingTo: &forgottenOfGroups)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.messages(1, logs)
    writer.message(2, forgotten)
    writer.packed(3, trims) { $0.rawVarint($1) }
    writer.packed(4, successors) { $0.rawVarint($1) }
    writer.packed(5, trimEnds) { $0.rawVarint($1) }
    writer.messages(6, forgottenOfGroups)
  }
}

/// What is remembered of a named log after its deletion. Removed records at its end do not count.
package struct DeletedLog: ProtobufMessage, Equatable {
  package var id: UInt64 = 0
  package var name = ""
  /// The entry that deleted the log.
  package var index: UInt64 = 0
  package var endOffset: UInt64 = 0
  /// The entry with the log's last part; 0 if it had none.
  package var lastIndex: UInt64 = 0
  /// Byte position of that part in the entry's frame.
  package var lastPosition: UInt32 = 0
  /// Number of records in the last part's entry, up to the end of that part; 0 if unknown.
  package var lastRecord: UInt32 = 0

  package init() {}

  package static let descriptorName = "raft.v1.DeletedLog"
  package static let fields = [
    FieldDescription(1, "id", .uint64),
    FieldDescription(2, "name", .string),
    FieldDescription(3, "index", .uint64),
    FieldDescription(4, "end_offset", .uint64),
    FieldDescription(5, "last_index", .uint64),
    FieldDescription(6, "last_position", .uint32),
    FieldDescription(7, "last_record", .uint32),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): id = try reader.varint()
      case .length(2): name = try reader.string(field: 2)
      case .varint(3): index = try reader.varint()
      case .varint(4): endOffset = try reader.varint()
      case .varint(5): lastIndex = try reader.varint()
      case .varint(6): lastPosition = try reader.uint32()
      case .varint(7): lastRecord = try reader.uint32()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, id)
    writer.string(2, name)
    writer.varint(3, index)
    writer.varint(4, endOffset)
    writer.varint(5, lastIndex)
    writer.varint(6, lastPosition)
    writer.varint(7, lastRecord)
  }
}
