package import Protobuf

/// One record of a log. In requests, a server ignores `offset` and `term`, and rejects a `type` other than 0 with
/// INVALID_ARGUMENT.
package struct Record: ProtobufMessage {
  package var value: [UInt8] = []
  /// Position in the log, set by the server.
  package var offset: UInt64 = 0
  /// Term of the leader that appended the record, set by the server.
  package var term: UInt64 = 0
  /// Type of the record: always 0, which stands for data.
  package var type: UInt32 = 0
  package var key: [UInt8] = []
  /// Timestamp of the record in nanoseconds since 1970, in a request at most 5 minutes ahead of the server's clock. If the client
  /// sent 0, the server sets the time of the append.
  package var timestampUnixNano: UInt64 = 0
  /// Application headers, in order. Names may repeat.
  package var headers: [Header] = []
  /// Checksum set by the client, 0 for none: CRC-32C of the value, the key, and each header's name and value, without
  /// lengths. The server verifies it and returns it to consumers.
  package var crc32c: UInt32 = 0
  /// Whether an empty `key` is a key of no bytes, not a missing one. Kafka's clients tell them apart.
  package var hasEmptyKey = false
  /// Whether an empty `value` stands for null, as in Kafka's tombstones.
  package var hasNullValue = false

  package init() {}

  package static let descriptorName = "log.v1.Record"
  package static let fields = [
    FieldDescription(1, "value", .bytes),
    FieldDescription(2, "offset", .uint64),
    FieldDescription(3, "term", .uint64),
    FieldDescription(4, "type", .uint32),
    FieldDescription(8, "key", .bytes),
    FieldDescription(9, "timestamp_unix_nano", .fixed64),
    FieldDescription(10, "headers", .message, of: "log.v1.Header", repeated: true),
    FieldDescription(11, "crc32c", .fixed32),
    FieldDescription(12, "has_empty_key", .bool),
    FieldDescription(13, "has_null_value", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): value = try reader.byteArray()
      case .varint(2): offset = try reader.varint()
      case .varint(3): term = try reader.varint()
      case .varint(4): type = try reader.uint32()
      case .length(8): key = try reader.byteArray()
      case .fixed64(9): timestampUnixNano = try reader.fixed64()
      case .length(10): try reader.message(appendingTo: &headers)
      case .fixed32(11): crc32c = try reader.fixed32()
      case .varint(12): hasEmptyKey = try reader.bool()
      case .varint(13): hasNullValue = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.bytes(1, value)
    writer.varint(2, offset)
    writer.varint(3, term)
    writer.varint(4, type)
    writer.bytes(8, key)
    writer.fixed64(9, timestampUnixNano)
    writer.messages(10, headers)
    writer.fixed32(11, crc32c)
    writer.bool(12, hasEmptyKey)
    writer.bool(13, hasNullValue)
  }
}

/// A named value attached to a record.
package struct Header: ProtobufMessage {
  package var name = ""
  package var value: [UInt8] = []
  /// Whether an empty `value` stands for null.
  package var hasNullValue = false

  package init() {}

  package static let descriptorName = "log.v1.Header"
  package static let fields = [
    FieldDescription(1, "name", .string),
    FieldDescription(2, "value", .bytes),
    FieldDescription(3, "has_null_value", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): name = try reader.string(field: 1)
      case .length(2): value = try reader.byteArray()
      case .varint(3): hasNullValue = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, name)
    writer.bytes(2, value)
    writer.bool(3, hasNullValue)
  }
}

extension Record {
  /// The largest value, key and headers that every port can deliver.
  package static let maxBytes: Int = 3 << 20
}
