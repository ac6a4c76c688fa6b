package import Protobuf

/// Stores progress and appends records: all or nothing.
package struct CommitGroupRequest: TableDrivenMessage {
  package var group = ""
  package var memberID: UInt64 = 0
  package var progress: [GroupProgress] = []
  package var appends: [ProduceRequest] = []

  package init() {}

  package static let descriptorName = "log.v1.CommitGroupRequest"
  package static let table: [TableField<Self>] = [
    .string(1, "group", \.group),
    .uint64(2, "member_id", \.memberID),
    .messages(3, "progress", \.progress),
    .messages(4, "appends", \.appends),
  ]
}

/// What a commit does to one slot.
package struct GroupProgress: ProtobufMessage {
  package var slot: UInt32 = 0
  package var epoch: UInt64 = 0
  package var fromPosition: UInt64 = 0
  package var toPosition: UInt64 = 0
  package var release = false
  package var error = ""
  package var attempt = false
  package var retryAfterMs: UInt32 = 0
  package var neverRetry: Bool = false

  package init() {}

  package static let descriptorName = "log.v1.GroupProgress"
  package static let fields = [
    FieldDescription(1, "slot", .uint32),
    FieldDescription(2, "epoch", .uint64),
    FieldDescription(3, "from_position", .uint64),
    FieldDescription(4, "to_position", .uint64),
    FieldDescription(5, "release", .bool),
    FieldDescription(6, "error", .string),
    FieldDescription(7, "attempt", .bool),
    FieldDescription(8, "retry_after_ms", .uint32),
    FieldDescription(9, "never_retry", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): slot = try reader.uint32()
      case .varint(2): epoch = try reader.varint()
      case .varint(3): fromPosition = try reader.varint()
      case .varint(4): toPosition = try reader.varint()
      case .varint(5): release = try reader.bool()
      case .length(6): error = try reader.string(field: 6)
      case .varint(7): attempt = try reader.bool()
      case .varint(8): retryAfterMs = try reader.uint32()
      case .varint(9): neverRetry = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, slot)
    writer.varint(2, epoch)
    writer.varint(3, fromPosition)
    writer.varint(4, toPosition)
    writer.bool(5, release)
    writer.string(6, error)
    writer.bool(7, attempt)
    writer.varint(8, retryAfterMs)
    writer.bool(9, neverRetry)
  }
}
