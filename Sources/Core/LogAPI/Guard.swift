package import Protobuf

/// What a reader has seen of some keys and tags: all their records before an offset.
package struct Guard: ProtobufMessage, Equatable {
  package var keys: [[UInt8]] = []
  package var tags: [[UInt8]] = []
  package var offset: UInt64 = 0
  /// 0 if any log of the name will do.
  package var logID: UInt64 = 0
  /// The cluster's history at the time of the read; nil if any will do.
  package var history: UInt64?
  /// One more than the number of the log's erasures when the read began; 0 if any will do.
  package var erasures: UInt64 = 0
  /// One more than the number of records that a read from the log's start has returned before `countedEnd`; otherwise 0.
  package var records: UInt64 = 0
  package var countedEnd: UInt64 = 0
  /// The tags that the read has required. Only a read that goes on after the guard uses them.
  package var withTags: [[UInt8]] = []

  package init() {}

  package static let descriptorName: String = "log.v1.Guard"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "keys", .bytes, repeated: true),
    FieldDescription(2, "tags", .bytes, repeated: true),
    FieldDescription(3, "offset", .uint64),
    FieldDescription(4, "log_id", .uint64),
    FieldDescription(5, "history", .uint64),
    FieldDescription(6, "erasures", .uint64),
    FieldDescription(7, "records", .uint64),
    FieldDescription(8, "counted_end", .uint64),
    FieldDescription(9, "with_tags", .bytes, repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): keys.append(try reader.byteArray())
      case .length(2): tags.append(try reader.byteArray())
      case .varint(3): offset = try reader.varint()
      case .varint(4): logID = try reader.varint()
      case .varint(5): history = try reader.varint()
      case .varint(6): erasures = try reader.varint()
      case .varint(7): records = try reader.varint()
      case .varint(8): countedEnd = try reader.varint()
      case .length(9): withTags.append(try reader.byteArray())
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    for key in keys { writer.bytes(1, key, always: true) }
    for tag in tags { writer.bytes(2, tag, always: true) }
    writer.varint(3, offset)
    writer.varint(4, logID)
    if let history { writer.varint(5, history, always: true) }
    writer.varint(6, erasures)
    writer.varint(7, records)
    writer.varint(8, countedEnd)
    for tag in withTags { writer.bytes(9, tag, always: true) }
  }
}
