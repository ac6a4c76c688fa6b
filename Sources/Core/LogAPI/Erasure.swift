package import Protobuf

/// Removes the records that have one of these keys, tags or offsets.
package struct EraseRequest: ProtobufMessage, Equatable {
  /// A name, or a prefix with `*`.
  package var log: String = ""
  package var keys: [[UInt8]] = []
  package var tags: [[UInt8]] = []
  package var offsets: [UInt64] = []
  /// Whether to order only the sweep.
  package var deleted: Bool = false
  package var now: Bool = false
  package var dryRun: Bool = false

  package init() {}

  package static let descriptorName: String = "log.v1.EraseRequest"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "log", .string),
    FieldDescription(2, "keys", .bytes, repeated: true),
    FieldDescription(3, "tags", .bytes, repeated: true),
    FieldDescription(4, "offsets", .uint64, repeated: true),
    FieldDescription(5, "deleted", .bool),
    FieldDescription(6, "now", .bool),
    FieldDescription(7, "dry_run", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): log = try reader.string(field: 1)
      case .length(2): keys.append(try reader.byteArray())
      case .length(3): tags.append(try reader.byteArray())
      case .varint(4): offsets.append(try reader.varint())
      case .length(4):
        var packed: WireReader = WireReader(try reader.content())
        while !packed.isAtEnd { offsets.append(try packed.varint()) }
      case .varint(5): deleted = try reader.bool()
      case .varint(6): now = try reader.bool()
      case .varint(7): dryRun = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, log)
    for key in keys { writer.bytes(2, key, always: true) }
    for tag in tags { writer.bytes(3, tag, always: true) }
    writer.packed(4, offsets) { $0.rawVarint($1) }
    writer.bool(5, deleted)
    writer.bool(6, now)
    writer.bool(7, dryRun)
  }
}

package struct EraseResponse: APIMessage {
  /// Nil after a dry run.
  package var erasure: ErasureInfo?
  package var records: UInt64 = 0
  package var logs: [ErasedLog] = []
  /// The queues, and the default log, that match the pattern and have records.
  package var skipped: [String] = []
  /// The servers that may still serve the records.
  package var unconfirmed: [String] = []

  package init() {}

  package static let table: [TableField<Self>] = [
    .message(1, "erasure", \.erasure),
    .uint64(2, "records", \.records),
    .messages(3, "logs", \.logs),
    .strings(4, "skipped", \.skipped),
    .strings(5, "unconfirmed", \.unconfirmed),
  ]
}

package struct ErasedLog: APIMessage {
  package var name: String = ""
  package var records: UInt64 = 0

  package init() {}

  package init(name: String, records: UInt64) { (self.name, self.records) = (name, records) }

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name), .uint64(2, "records", \.records),
  ]
}

/// An erasure whose bytes may still be somewhere.
package struct ErasureInfo: APIMessage {
  package var id: UInt64 = 0
  package var log: String = ""
  package var subject: String = ""
  package var records: UInt64 = 0
  package var erasedUnixNano: UInt64 = 0
  package var sweepUnixNano: UInt64 = 0
  package var deadlineUnixNano: UInt64 = 0
  package var isSweeping: Bool = false
  package var pending: [ErasureHolder] = []

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "id", \.id),
    .string(2, "log", \.log),
    .string(3, "subject", \.subject),
    .uint64(4, "records", \.records),
    .fixed64(5, "erased_unix_nano", \.erasedUnixNano),
    .fixed64(6, "sweep_unix_nano", \.sweepUnixNano),
    .fixed64(7, "deadline_unix_nano", \.deadlineUnixNano),
    .bool(8, "is_sweeping", \.isSweeping),
    .messages(9, "pending", \.pending),
  ]
}

/// A server or the bucket, which may still have erased bytes.
package struct ErasureHolder: APIMessage {
  /// Empty for the bucket.
  package var server: String = ""
  package var detail: String = ""

  package init() {}

  package init(server: String, detail: String) { (self.server, self.detail) = (server, detail) }

  package static let table: [TableField<Self>] = [
    .string(1, "server", \.server), .string(2, "detail", \.detail),
  ]
}

package struct ListErasuresRequest: APIMessage {
  /// 0 for all.
  package var id: UInt64 = 0
  package var after: UInt64 = 0

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "id", \.id), .uint64(2, "after", \.after),
  ]
}

package struct ListErasuresResponse: APIMessage {
  package var erasures: [ErasureInfo] = []
  package var more: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "erasures", \.erasures), .bool(2, "more", \.more),
  ]
}
