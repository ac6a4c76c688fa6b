package import Protobuf

/// Append requests that a server which does not lead passes on to the leader for its clients.
package struct ForwardedAppends: ProtobufMessage {
  /// The name in the access rules of each client call with requests in this message.
  package var callers: [String] = []
  package var requests: [ForwardedAppend] = []
  /// The records of all requests, one after the other.
  package var records: [UInt8] = []
  /// The leader's answer has the same number.
  package var number: UInt64 = 0
  /// The trace contexts of the requests that are traced.
  package var traces: [String] = []

  package init() {}

  package static let descriptorName = "raft.v1.ForwardedAppends"
  package static let fields = [
    FieldDescription(1, "callers", .string, repeated: true),
    FieldDescription(2, "requests", .message, of: "raft.v1.ForwardedAppend", repeated: true),
    FieldDescription(3, "records", .bytes), FieldDescription(4, "number", .uint64),
    FieldDescription(5, "traces", .string, repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): callers.append(try reader.string(field: 1))
      case .length(2): try reader.message(appendingTo: &requests)
      case .length(3): records = try reader.byteArray()
      case .varint(4): number = try reader.varint()
      case .length(5): traces.append(try reader.string(field: 5))
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    for caller in callers { writer.string(1, caller, always: true) }
    writer.messages(2, requests)
    writer.bytes(3, records)
    writer.varint(4, number)
    for trace in traces { writer.string(5, trace, always: true) }
  }
}

/// One of the requests in `ForwardedAppends`.
package struct ForwardedAppend: ProtobufMessage {
  /// Position of the client call in `ForwardedAppends.callers`.
  package var caller: UInt32 = 0
  package var recordCount: UInt32 = 0
  package var inlineFailures = false
  /// 0 for a request without a producer.
  package var producerID: UInt64 = 0
  package var producerEpoch: UInt32 = 0
  package var sequence: UInt64 = 0
  package var expectedOffset: UInt64?
  /// Name of a named log; empty for the default log.
  package var log = ""
  /// Whether all requests of the same caller are appended together, or none.
  package var isAtomic = false
  package var stream: StreamWrite?
  /// To route by key: for each record, its hash plus 1, or 0 for none.
  package var keyHashes: [UInt64] = []
  /// With `keyHashes`: as many as the sender knows.
  package var partitions: UInt32 = 0
  /// Whether the request is refused if its log has several partitions.
  package var needsOnePartition: Bool = false
  package var verdict: Verdict?

  package init() {}

  package static let descriptorName = "raft.v1.ForwardedAppend"
  package static let fields = [
    FieldDescription(1, "caller", .uint32), FieldDescription(2, "record_count", .uint32),
    FieldDescription(3, "inline_failures", .bool), FieldDescription(4, "producer_id", .uint64),
    FieldDescription(5, "producer_epoch", .uint32), FieldDescription(6, "sequence", .uint64),
    FieldDescription(7, "expected_offset", .uint64), FieldDescription(8, "log", .string),
    FieldDescription(9, "is_atomic", .bool),
    FieldDescription(10, "stream", .message, of: "raft.v1.StreamWrite"),
    FieldDescription(11, "key_hashes", .uint64, repeated: true),
    FieldDescription(12, "partitions", .uint32), FieldDescription(13, "needs_one_partition", .bool),
    FieldDescription(14, "verdict", .message, of: "raft.v1.Verdict"),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): caller = try reader.uint32()
      case .varint(2): recordCount = try reader.uint32()
      case .varint(3): inlineFailures = try reader.bool()
      case .varint(4): producerID = try reader.varint()
      case .varint(5): producerEpoch = try reader.uint32()
      case .varint(6): sequence = try reader.varint()
      case .varint(7): expectedOffset = try reader.varint()
      case .length(8): log = try reader.string(field: 8)
      case .varint(9): isAtomic = try reader.bool()
      case .length(10): try reader.message(into: &stream)
      case .varint(11), .length(11): try reader.varints(tag, appendingTo: &keyHashes)
      case .varint(12): partitions = try reader.uint32()
      case .varint(13): needsOnePartition = try reader.bool()
      case .length(14): try reader.message(into: &verdict)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, caller)
    writer.varint(2, recordCount)
    writer.bool(3, inlineFailures)
    writer.varint(4, producerID)
    writer.varint(5, producerEpoch)
    writer.varint(6, sequence)
    if let expectedOffset { writer.varint(7, expectedOffset, always: true) }
    writer.string(8, log)
    writer.bool(9, isAtomic)
    writer.message(10, stream)
    writer.packed(11, keyHashes) { $0.rawVarint($1) }
    writer.varint(12, partitions)
    writer.bool(13, needsOnePartition)
    writer.message(14, verdict)
  }
}

/// The leader's answers to the requests in `ForwardedAppends`, in the same order.
package struct ForwardedOutcomes: ProtobufMessage {
  /// The term in which the requests without a failure are committed.
  package var term: UInt64 = 0
  package var outcomes: [ForwardedOutcome] = []
  /// The number of the message with the requests.
  package var number: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.ForwardedOutcomes"
  package static let fields = [
    FieldDescription(1, "term", .uint64),
    FieldDescription(2, "outcomes", .message, of: "raft.v1.ForwardedOutcome", repeated: true),
    FieldDescription(3, "number", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): term = try reader.varint()
      case .length(2): try reader.message(appendingTo: &outcomes)
      case .varint(3): number = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, term)
    writer.messages(2, outcomes)
    writer.varint(3, number)
  }
}

package struct ForwardedOutcome: ProtobufMessage {
  package var firstOffset: UInt64 = 0
  /// Timestamp of the first record, in nanoseconds since 1970.
  package var timestamp: UInt64 = 0
  /// Whether the records were already in the log.
  package var isDuplicate = false
  /// Nil if the records are committed.
  package var failure: ForwardedFailure?
  /// This and the following as in `ProduceResponse`.
  package var partitions: UInt32 = 0
  package var recordPartitions: [UInt64] = []
  package var recordOffsets: [UInt64] = []

  package init() {}

  package static let descriptorName = "raft.v1.ForwardedOutcome"
  package static let fields = [
    FieldDescription(1, "first_offset", .uint64), FieldDescription(2, "timestamp", .fixed64),
    FieldDescription(3, "is_duplicate", .bool),
    FieldDescription(4, "failure", .message, of: "raft.v1.ForwardedFailure"),
    FieldDescription(5, "partitions", .uint32),
    FieldDescription(6, "record_partitions", .uint64, repeated: true),
    FieldDescription(7, "record_offsets", .uint64, repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): firstOffset = try reader.varint()
      case .fixed64(2): timestamp = try reader.fixed64()
      case .varint(3): isDuplicate = try reader.bool()
      case .length(4): try reader.message(into: &failure)
      case .varint(5): partitions = try reader.uint32()
      case .varint(6), .length(6): try reader.varints(tag, appendingTo: &recordPartitions)
      case .varint(7), .length(7): try reader.varints(tag, appendingTo: &recordOffsets)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, firstOffset)
    writer.fixed64(2, timestamp)
    writer.bool(3, isDuplicate)
    writer.message(4, failure)
    writer.varint(5, partitions)
    writer.packed(6, recordPartitions) { $0.rawVarint($1) }
    writer.packed(7, recordOffsets) { $0.rawVarint($1) }
  }
}

/// Why a forwarded request failed.
package struct ForwardedFailure: TableDrivenMessage, Equatable {
  /// The numbers of the kinds are in `LogFailure+Forwarding.swift`.
  package var kind: UInt32 = 0
  /// What the failure tells: an offset, for example, or the name of a file.
  package var numbers: [UInt64] = []
  package var texts: [String] = []

  package init() {}

  package init(_ kind: UInt32, _ numbers: [UInt64] = [], _ texts: [String] = []) {
    self.kind = kind
    self.numbers = numbers
    self.texts = texts
  }

  package static let descriptorName = "raft.v1.ForwardedFailure"
  package static let table: [TableField<Self>] = [
    .uint32(1, "kind", \.kind),
    .packed(2, "numbers", \.numbers),
    .strings(3, "texts", \.texts),
  ]
}

/// A call that a server which does not lead passes on to the leader for a client: a change of the log or the cluster.
package struct ForwardedCall: TableDrivenMessage {
  /// The path of the called method.
  package var method = ""
  /// The client's name in the access rules.
  package var subject = ""
  package var request: [UInt8] = []

  package init() {}

  package init(_ method: String, _ request: [UInt8], by subject: String) {
    self.method = method
    self.subject = subject
    self.request = request
  }

  package static let descriptorName = "raft.v1.ForwardedCall"
  package static let table: [TableField<Self>] = [
    .string(1, "method", \.method),
    .string(2, "subject", \.subject),
    .bytes(3, "request", \.request),
  ]
}

/// The response to a forwarded call.
package struct ForwardedResponse: TableDrivenMessage {
  /// The serialized response of the method that the client called.
  package var response: [UInt8] = []

  package init() {}

  package init(_ response: [UInt8]) { self.response = response }

  package static let descriptorName = "raft.v1.ForwardedResponse"
  package static let table: [TableField<Self>] = [.bytes(1, "response", \.response)]
}
