package import Protobuf

/// Removes the records that have one of these keys, tags or offsets.
package struct EraseRequest: ProtobufMessage, Equatable {
  /// The most keys or tags in one request.
  package static let maxTerms: Int = 10_000

  /// A name, or a prefix with `*`.
  package var log: String = ""
  package var keys: [[UInt8]] = []
  package var tags: [[UInt8]] = []
  package var offsets: [UInt64] = []
  /// Whether to order only the sweep.
  package var deleted: Bool = false
  package var now: Bool = false
  package var dryRun: Bool = false
  /// Whether the caller looks at `EraseResponse.failure` itself.
  package var allowIncomplete: Bool = false
  /// A record must also have each of these tags.
  package var withTags: [[UInt8]] = []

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
    FieldDescription(8, "allow_incomplete", .bool),
    FieldDescription(9, "with_tags", .bytes, repeated: true),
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
      case .varint(8): allowIncomplete = try reader.bool()
      case .length(9): withTags.append(try reader.byteArray())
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
    writer.bool(8, allowIncomplete)
    for tag in withTags { writer.bytes(9, tag, always: true) }
  }

  /// Why the request must not run; nil if it may. People read a key beside a tag as "both", and servers of 2.0 as "either".
  package var ambiguity: String? {
    keys.isEmpty || tags.isEmpty
      ? nil
      : "keys and tags cannot be combined. For the records that have both, narrow by the tag (--with-tag, with_tags); "
        + "for those that have either, make two erasures"
  }
}

package struct EraseResponse: APIMessage {
  /// Nil after a dry run.
  package var erasure: ErasureInfo?
  package var records: UInt64 = 0
  package var logs: [ErasedLog] = []
  /// The first logs in which such records remain, or that could not be searched.
  package var skipped: [String] = []
  /// The servers that may still serve the records.
  package var unconfirmed: [String] = []
  /// Why logs are skipped, and what to do.
  package var advice: [String] = []
  /// For each key or tag of the request, the number of records that have it.
  package var matches: [UInt64] = []

  package init() {}

  package static let table: [TableField<Self>] = [
    .message(1, "erasure", \.erasure),
    .uint64(2, "records", \.records),
    .messages(3, "logs", \.logs),
    .strings(4, "skipped", \.skipped),
    .strings(5, "unconfirmed", \.unconfirmed),
    .strings(6, "advice", \.advice),
    .packed(7, "matches", \.matches),
  ]

  /// Set if somebody may still get records that the request was to erase. Nil after a dry run.
  package var failure: ErrorReport? {
    guard let erasure, !skipped.isEmpty || !unconfirmed.isEmpty else { return nil }
    var causes: [String] = advice
    // A leader of 2.0 gives no advice.
    if advice.isEmpty, !skipped.isEmpty {
      causes.append("has not searched \(skipped.joined(separator: ", "))")
    }
    if !unconfirmed.isEmpty {
      causes.append("may not be in force on \(unconfirmed.joined(separator: ", "))")
    }
    return ErrorReport(
      reason: skipped.isEmpty ? .unconfirmed : .erasureIncomplete,
      "erasure \(erasure.id) has erased \(records) \(records == 1 ? "record" : "records"), but "
        + causes.joined(separator: "; and "),
      metadata: [
        ("erasure", "\(erasure.id)"), ("records", "\(records)"),
        ("logs", skipped.joined(separator: ",")), ("servers", unconfirmed.joined(separator: ",")),
      ].filter { !$0.1.isEmpty })
  }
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

/// An erasure that is open or has lately finished.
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
  package var finishedUnixNano: UInt64 = 0
  /// What stays after the sweep, and what removes it.
  package var remains: String = ""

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
    .fixed64(10, "finished_unix_nano", \.finishedUnixNano),
    .string(11, "remains", \.remains),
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
  package var finished: Bool = false

  package init() {}

  package static let table: [TableField<Self>] = [
    .uint64(1, "id", \.id), .uint64(2, "after", \.after), .bool(3, "finished", \.finished),
  ]
}

package struct ListErasuresResponse: APIMessage {
  package var erasures: [ErasureInfo] = []
  package var more: Bool = false
  /// As in `ErasureInfo`, also for a finished erasure that is not listed.
  package var remains: String = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .messages(1, "erasures", \.erasures), .bool(2, "more", \.more),
    .string(3, "remains", \.remains),
  ]
}
