package import Protobuf

/// The conditions and effects of a request of the Durable Streams protocol. The leader checks them when it appends.
package struct StreamWrite: ProtobufMessage, Equatable {
  /// The media type that the log must have, if the request has records. Empty: any.
  package var contentType = ""
  /// Creates the log with these settings.
  package var creates: LogSettings?
  package var closes = false
  package var producer: StreamProducer?
  /// Must be greater than the last one, byte by byte, unless it is empty.
  package var order = ""
  /// Whether the request only reports that a client reads the log.
  package var isRead = false

  package init() {}

  package static let descriptorName = "raft.v1.StreamWrite"
  package static let fields = [
    FieldDescription(1, "content_type", .string),
    FieldDescription(2, "creates", .message, of: "raft.v1.LogSettings"),
    FieldDescription(3, "closes", .bool),
    FieldDescription(4, "producer", .message, of: "raft.v1.StreamProducer"),
    FieldDescription(5, "order", .string),
    FieldDescription(6, "is_read", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): contentType = try reader.string(field: 1)
      case .length(2): try reader.message(into: &creates)
      case .varint(3): closes = try reader.bool()
      case .length(4): try reader.message(into: &producer)
      case .length(5): order = try reader.string(field: 5)
      case .varint(6): isRead = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, contentType)
    writer.message(2, creates)
    writer.bool(3, closes)
    writer.message(4, producer)
    writer.string(5, order)
    writer.bool(6, isRead)
  }
}

/// A producer that its client has named, and one of its requests.
package struct StreamProducer: ProtobufMessage, Equatable {
  package var id = ""
  package var epoch: UInt64 = 0
  /// Counts requests, not records.
  package var sequence: UInt64 = 0

  package init() {}

  package init(_ id: String, epoch: UInt64, sequence: UInt64) {
    self.id = id
    self.epoch = epoch
    self.sequence = sequence
  }

  package static let descriptorName = "raft.v1.StreamProducer"
  package static let fields = [
    FieldDescription(1, "id", .string),
    FieldDescription(2, "epoch", .uint64),
    FieldDescription(3, "sequence", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): id = try reader.string(field: 1)
      case .varint(2): epoch = try reader.varint()
      case .varint(3): sequence = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, id)
    writer.varint(2, epoch)
    writer.varint(3, sequence)
  }
}

/// What a named log remembers for the Durable Streams protocol.
package struct StreamState: TableDrivenMessage, Equatable {
  /// Each with its last request, in the order of these requests.
  package var producers: [StreamProducer] = []
  /// The last `StreamWrite.order`.
  package var order = ""
  /// Whether the last request in `producers` has closed the log.
  package var isClosedByProducer = false
  /// The last entry that has reported a read, or set `LogSettings.idleMs`.
  package var usedIndex: UInt64 = 0
  /// Its log time, in nanoseconds since 1970.
  package var usedTime: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.StreamState"
  package static let table: [TableField<Self>] = [
    .messages(1, "producers", \.producers),
    .string(2, "order", \.order),
    .bool(3, "is_closed_by_producer", \.isClosedByProducer),
    .uint64(4, "used_index", \.usedIndex),
    .fixed64(5, "used_time", \.usedTime),
  ]
}
