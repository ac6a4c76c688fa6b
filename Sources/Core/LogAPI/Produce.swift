package import Protobuf

/// Appends one record, or a batch of records atomically.
package struct ProduceRequest: ProtobufMessage {
  /// The record to append. A request has either `record` or `records`.
  package var record: Record?
  /// Name of the log; empty for the default log.
  package var log = ""
  /// The records to append as one atomic batch. A request has either `record` or `records`.
  package var records: [Record] = []
  /// Id of an idempotent producer; 0 if the request is not idempotent.
  package var producerID: UInt64 = 0
  package var producerEpoch: UInt32 = 0
  /// Sequence number of the request's first record, to detect duplicates. Starts at 0 in each producer epoch.
  package var sequence: UInt64 = 0
  /// Append only if the first record would get this offset; fail otherwise.
  package var expectedOffset: UInt64?
  /// For ProduceStream: report a failed request in its response instead of ending the stream.
  package var inlineFailures = false
  /// Unless `unspecified`, `log` means a whole topic, and each record goes to the partition of its key.
  package var partitioner: KeyPartitioner = .unspecified
  /// Append only if all of these hold.
  package var guards: [Guard] = []

  package init() {}

  package static let descriptorName = "log.v1.ProduceRequest"
  package static let fields = [
    FieldDescription(1, "record", .message, of: "log.v1.Record"),
    FieldDescription(8, "log", .string),
    FieldDescription(9, "records", .message, of: "log.v1.Record", repeated: true),
    FieldDescription(10, "producer_id", .uint64), FieldDescription(11, "producer_epoch", .uint32),
    FieldDescription(12, "sequence", .uint64), FieldDescription(13, "expected_offset", .uint64),
    FieldDescription(15, "inline_failures", .bool),
    FieldDescription(16, "partitioner", .enum, of: "log.v1.Partitioner"),
    FieldDescription(17, "guards", .message, of: "log.v1.Guard", repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): try reader.message(into: &record)
      case .length(8): log = try reader.string(field: 8)
      case .length(9): try reader.message(appendingTo: &records)
      case .varint(10): producerID = try reader.varint()
      case .varint(11): producerEpoch = try reader.uint32()
      case .varint(12): sequence = try reader.varint()
      case .varint(13): expectedOffset = try reader.varint()
      case .varint(15): inlineFailures = try reader.bool()
      case .varint(16): partitioner = KeyPartitioner(rawValue: try reader.int32())
      case .length(17): try reader.message(appendingTo: &guards)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.message(1, record)
    writer.string(8, log)
    writer.messages(9, records)
    writer.varint(10, producerID)
    writer.varint(11, producerEpoch)
    writer.varint(12, sequence)
    // Write the offset even if it is 0: the field is in a oneof, where 0 differs from "not set".
    if let expectedOffset { writer.varint(13, expectedOffset, always: true) }
    writer.bool(15, inlineFailures)
    writer.signed(16, partitioner.rawValue)
    writer.messages(17, guards)
  }
}

/// Response to a `ProduceRequest`: the offsets of its records, or with `inlineFailures` the reason why it failed.
package struct ProduceResponse: ProtobufMessage {
  /// Offset of the first record.
  package var offset: UInt64 = 0
  package var lastOffset: UInt64 = 0
  package var timestampUnixNano: UInt64 = 0
  /// Whether an earlier request had already appended these records. The response has the offsets that they got then.
  package var duplicate = false
  package var term: UInt64 = 0
  package var durability = Durability.unspecified
  /// Why the request failed. Only set for requests with `inlineFailures`.
  package var failure: Failure?
  /// Of the topic, if it has several or the request has a partitioner.
  package var partitions: UInt32 = 0
  /// With a partitioner, one of each for each record.
  package var recordPartitions: [UInt32] = []
  package var recordOffsets: [UInt64] = []
  /// Whether the duplicate was recognized by its ids. It has used no sequence number.
  package var idsExist: Bool = false

  package init() {}

  package init(
    offset: UInt64 = 0, lastOffset: UInt64 = 0, timestampUnixNano: UInt64 = 0, term: UInt64 = 0,
    durability: Durability = .unspecified, failure: Failure? = nil
  ) {
    self.offset = offset
    self.lastOffset = lastOffset
    self.timestampUnixNano = timestampUnixNano
    self.term = term
    self.durability = durability
    self.failure = failure
  }

  package static let descriptorName = "log.v1.ProduceResponse"
  package static let fields = [
    FieldDescription(1, "offset", .uint64),
    FieldDescription(8, "last_offset", .uint64),
    FieldDescription(9, "timestamp_unix_nano", .fixed64),
    FieldDescription(10, "duplicate", .bool),
    FieldDescription(11, "term", .uint64),
    FieldDescription(12, "durability", .enum, of: "log.v1.Durability"),
    FieldDescription(13, "partitions", .uint32),
    FieldDescription(15, "failure", .message, of: "log.v1.Failure"),
    FieldDescription(16, "record_partitions", .uint32, repeated: true),
    FieldDescription(17, "record_offsets", .uint64, repeated: true),
    FieldDescription(18, "ids_exist", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): offset = try reader.varint()
      case .varint(8): lastOffset = try reader.varint()
      case .fixed64(9): timestampUnixNano = try reader.fixed64()
      case .varint(10): duplicate = try reader.bool()
      case .varint(11): term = try reader.varint()
      case .varint(12): durability = Durability(rawValue: try reader.int32())
      case .varint(13): partitions = try reader.uint32()
      case .length(15): try reader.message(into: &failure)
      case .varint(16), .length(16): try reader.varints(tag, appendingTo: &recordPartitions)
      case .varint(17), .length(17): try reader.varints(tag, appendingTo: &recordOffsets)
      case .varint(18): idsExist = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, offset)
    writer.varint(8, lastOffset)
    writer.fixed64(9, timestampUnixNano)
    writer.bool(10, duplicate)
    writer.varint(11, term)
    writer.signed(12, durability.rawValue)
    writer.varint(13, partitions)
    writer.message(15, failure)
    writer.packed(16, recordPartitions) { $0.rawVarint(UInt64($1)) }
    writer.packed(17, recordOffsets) { $0.rawVarint($1) }
    writer.bool(18, idsExist)
  }
}

/// Appends to several logs: to all or to none.
package struct ProduceAllRequest: APIMessage {
  /// Each for another log.
  package var requests: [ProduceRequest] = []

  package init() {}

  package static let table: [TableField<Self>] = [.messages(1, "requests", \.requests)]
}

package struct ProduceAllResponse: APIMessage {
  /// In the order of the requests.
  package var responses: [ProduceResponse] = []

  package init() {}

  package static let table: [TableField<Self>] = [.messages(1, "responses", \.responses)]
}

/// What is guaranteed for the records when the response is sent. An open enum, as in proto3: newer peers may send
/// values not listed here.
package struct Durability: RawRepresentable, Hashable, Sendable {
  package let rawValue: Int32

  package init(rawValue: Int32) { self.rawValue = rawValue }

  package static let unspecified = Durability(rawValue: 0)
  /// The records are committed and synced to disk (fsync) on a majority of the servers.
  package static let quorumSynced = Durability(rawValue: 1)
}

/// Why a request of a stream failed, as a gRPC status. `reason` and `metadata` are the fields of an `ErrorInfo`.
package struct Failure: APIMessage {
  package var code: UInt32 = 0
  package var message = ""
  package var reason = ""
  package var metadata = StringMap()

  package init() {}

  package init(
    code: UInt32 = 0, message: String = "", reason: String = "", metadata: StringMap = StringMap()
  ) {
    self.code = code
    self.message = message
    self.reason = reason
    self.metadata = metadata
  }

  package static let table: [TableField<Self>] = [
    .uint32(1, "code", \.code),
    .string(2, "message", \.message),
    .string(3, "reason", \.reason),
    .map(4, "metadata", of: "log.v1.Failure.MetadataEntry", \.metadata),
  ]
}
