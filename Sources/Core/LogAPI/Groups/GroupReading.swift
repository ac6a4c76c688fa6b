package import Protobuf

/// Requests the next records of some slots, each from its own position.
package struct ReadGroupRequest: ProtobufMessage {
  package var group = ""
  package var groupID: UInt64 = 0
  package var slots: [UInt32] = []
  package var positions: [UInt64] = []
  package var maxRecords: UInt32 = 0
  package var maxBytes: UInt32 = 0
  package var waitMs: UInt32 = 0

  package init() {}

  package static let descriptorName = "log.v1.ReadGroupRequest"
  package static let fields = [
    FieldDescription(1, "group", .string),
    FieldDescription(2, "group_id", .uint64),
    FieldDescription(3, "slots", .uint32, repeated: true),
    FieldDescription(4, "positions", .uint64, repeated: true),
    FieldDescription(5, "max_records", .uint32),
    FieldDescription(6, "max_bytes", .uint32),
    FieldDescription(7, "wait_ms", .uint32),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): group = try reader.string(field: 1)
      case .varint(2): groupID = try reader.varint()
      case .varint(3), .length(3): try reader.varints(tag, appendingTo: &slots)
      case .varint(4), .length(4): try reader.varints(tag, appendingTo: &positions)
      case .varint(5): maxRecords = try reader.uint32()
      case .varint(6): maxBytes = try reader.uint32()
      case .varint(7): waitMs = try reader.uint32()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, group)
    writer.varint(2, groupID)
    writer.packed(3, slots) { $0.rawVarint(UInt64($1)) }
    writer.packed(4, positions) { $0.rawVarint($1) }
    writer.varint(5, maxRecords)
    writer.varint(6, maxBytes)
    writer.varint(7, waitMs)
  }
}

/// Records of the requested slots, and the positions that the slots have once these are handled.
package struct ReadGroupResponse: ProtobufMessage {
  package var batches: [GroupRecords] = []
  package var positions: [UInt64] = []
  package var shouldCommit = false
  package var endPosition: UInt64 = 0
  package var losses: [GroupLoss] = []
  package var closed = false

  package init() {}

  package static let descriptorName = "log.v1.ReadGroupResponse"
  package static let fields = [
    FieldDescription(1, "batches", .message, of: "log.v1.GroupRecords", repeated: true),
    FieldDescription(2, "positions", .uint64, repeated: true),
    FieldDescription(3, "should_commit", .bool),
    FieldDescription(4, "end_position", .uint64),
    FieldDescription(5, "losses", .message, of: "log.v1.GroupLoss", repeated: true),
    FieldDescription(6, "closed", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): try reader.message(appendingTo: &batches)
      case .varint(2), .length(2): try reader.varints(tag, appendingTo: &positions)
      case .varint(3): shouldCommit = try reader.bool()
      case .varint(4): endPosition = try reader.varint()
      case .length(5): try reader.message(appendingTo: &losses)
      case .varint(6): closed = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.messages(1, batches)
    writer.packed(2, positions) { $0.rawVarint($1) }
    writer.bool(3, shouldCommit)
    writer.varint(4, endPosition)
    writer.messages(5, losses)
    writer.bool(6, closed)
  }
}

/// Records of one log, with the slot and the position of each.
package struct GroupRecords: ProtobufMessage {
  package var log = ""
  package var slots: [UInt32] = []
  package var positions: [UInt64] = []
  package var records: [Record] = []

  package init() {}

  package static let descriptorName = "log.v1.GroupRecords"
  package static let fields = [
    FieldDescription(1, "log", .string),
    FieldDescription(2, "slots", .uint32, repeated: true),
    FieldDescription(3, "positions", .uint64, repeated: true),
    FieldDescription(8, "records", .message, of: "log.v1.Record", repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): log = try reader.string(field: 1)
      case .varint(2), .length(2): try reader.varints(tag, appendingTo: &slots)
      case .varint(3), .length(3): try reader.varints(tag, appendingTo: &positions)
      case .length(8): try reader.message(appendingTo: &records)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, log)
    writer.packed(2, slots) { $0.rawVarint(UInt64($1)) }
    writer.packed(3, positions) { $0.rawVarint($1) }
    writer.messages(8, records)
  }
}

/// Records that were deleted before the group read them.
package struct GroupLoss: APIMessage {
  package var log = ""
  package var records: UInt64 = 0
  package var cause = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log),
    .uint64(2, "records", \.records),
    .string(3, "cause", \.cause),
  ]
}
