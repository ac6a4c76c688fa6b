package import Protobuf

/// The replicated state as of one log entry: members, producers, cursors, log start and settings. Also sent as a snapshot.
package struct Checkpoint: ProtobufMessage {
  package var index: UInt64 = 0
  package var term: UInt64 = 0
  package var nextOffset: UInt64 = 0
  package var logTime: UInt64 = 0
  package var maxTimestamp: UInt64 = 0
  package var members: [Member] = []
  package var producers: [ProducerState] = []
  package var start: LogStart?
  package var settings: LogSettings?
  package var featureLevel: UInt32 = 0
  package var cursors: [CursorState] = []
  package var logs: [NamedLogState] = []
  /// The highest id that a named log has had.
  package var lastLog: UInt64 = 0
  /// Only between servers: whether the entries up to `index` may have live records, which the receiver has to fetch.
  package var isPacked = false
  package var histories: [HistoryState] = []
  package var deletions: Deletions?
  package var groups: [GroupChange] = []
  package var sequences: [ProducerBatches] = []
  package var kafkaGroups: [KafkaGroupChange] = []
  package var idleTime: UInt64 = 0
  package var leaderEpoch: UInt32 = 0
  package var transactions: [TransactionChange] = []
  package var openRecords: [OpenRecordsState] = []
  package var bucket: BucketState?
  package var lastChange: UInt64 = 0
  package var access: AccessChanges?

  package init() {}

  /// Maximum serialized size in bytes. A larger checkpoint from another server is rejected. All tables at their limits must fit.
  package static let maxBytes = 3 << 30

  package static let descriptorName = "raft.v1.Checkpoint"
  package static let fields = [
    FieldDescription(1, "index", .uint64),
    FieldDescription(2, "term", .uint64),
    FieldDescription(3, "next_offset", .uint64),
    FieldDescription(4, "log_time", .fixed64),
    FieldDescription(5, "max_timestamp", .fixed64),
    FieldDescription(6, "members", .message, of: "raft.v1.Member", repeated: true),
    FieldDescription(7, "producers", .message, of: "raft.v1.ProducerState", repeated: true),
    FieldDescription(8, "start", .message, of: "raft.v1.LogStart"),
    FieldDescription(9, "settings", .message, of: "raft.v1.LogSettings"),
    FieldDescription(10, "feature_level", .uint32),
    FieldDescription(11, "cursors", .message, of: "raft.v1.CursorState", repeated: true),
    FieldDescription(12, "logs", .message, of: "raft.v1.NamedLogState", repeated: true),
    FieldDescription(13, "last_log", .uint64),
    FieldDescription(14, "is_packed", .bool),
    FieldDescription(16, "deletions", .message, of: "raft.v1.Deletions"),
    FieldDescription(20, "histories", .message, of: "raft.v1.History", repeated: true),
    FieldDescription(21, "groups", .message, of: "raft.v1.GroupChange", repeated: true),
    FieldDescription(23, "sequences", .message, of: "raft.v1.ProducerBatches", repeated: true),
    FieldDescription(25, "kafka_groups", .message, of: "raft.v1.KafkaGroupChange", repeated: true),
    FieldDescription(26, "idle_time", .fixed64),
    FieldDescription(27, "leader_epoch", .uint32),
    FieldDescription(28, "transactions", .message, of: "raft.v1.TransactionChange", repeated: true),
    FieldDescription(29, "open_records", .message, of: "raft.v1.OpenRecordsState", repeated: true),
    FieldDescription(30, "bucket", .message, of: "raft.v1.BucketState"),
    FieldDescription(31, "last_change", .uint64),
    FieldDescription(32, "access", .message, of: "raft.v1.AccessChanges"),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): index = try reader.varint()
      case .varint(2): term = try reader.varint()
      case .varint(3): nextOffset = try reader.varint()
      case .fixed64(4): logTime = try reader.fixed64()
      case .fixed64(5): maxTimestamp = try reader.fixed64()
      case .length(6): try reader.message(appendingTo: &members)
      case .length(7): try reader.message(appendingTo: &producers)
      case .length(8): try reader.message(into: &start)
      case .length(9): try reader.message(into: &settings)
      case .varint(10): featureLevel = try reader.uint32()
      case .length(11): try reader.message(appendingTo: &cursors)
      case .length(12): try reader.message(appendingTo: &logs)
      case .varint(13): lastLog = try reader.varint()
      case .varint(14): isPacked = try reader.bool()
      case .length(20): try reader.message(appendingTo: &histories)
      case .length(16): try reader.message(into: &deletions)
      case .length(21): try reader.message(appendingTo: &groups)
      case .length(23): try reader.message(appendingTo: &sequences)
      case .length(25): try reader.message(appendingTo: &kafkaGroups)
      case .fixed64(26): idleTime = try reader.fixed64()
      case .varint(27): leaderEpoch = try reader.uint32()
      case .length(28): try reader.message(appendingTo: &transactions)
      case .length(29): try reader.message(appendingTo: &openRecords)
      case .length(30): try reader.message(into: &bucket)
      case .varint(31): lastChange = try reader.varint()
      case .length(32): try reader.message(into: &access)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, index)
    writer.varint(2, term)
    writer.varint(3, nextOffset)
    writer.fixed64(4, logTime)
    writer.fixed64(5, maxTimestamp)
    writer.messages(6, members)
    for producer in producers { Self.write(producer, to: &writer) }
    writer.message(8, start)
    writer.message(9, settings)
    writer.varint(10, featureLevel)
    writer.messages(11, cursors)
    writer.messages(Self.logsField, logs)
    writer.varint(13, lastLog)
    writer.bool(14, isPacked)
    writer.message(16, deletions)
    writer.messages(20, histories)
    writer.messages(21, groups)
    writer.messages(23, sequences)
    writer.messages(25, kafkaGroups)
    writer.fixed64(26, idleTime)
    writer.varint(27, leaderEpoch)
    writer.messages(28, transactions)
    writer.messages(29, openRecords)
    writer.message(30, bucket)
    writer.varint(31, lastChange)
    writer.message(32, access)
  }

  /// Field number of `logs`.
  package static let logsField: UInt32 = 12

  /// Writes one element of `producers`. So the caller needs no array of all producers: there can be 100,000.
  package static func write(_ producer: ProducerState, to writer: inout WireWriter) {
    writer.message(7, producer)
  }
}

/// An idempotent producer and its latest requests, for duplicate detection.
package struct ProducerState: ProtobufMessage {
  package var producer: ProducerEntry?
  package var lastIndex: UInt64 = 0
  /// The latest requests, in the format of older versions. Still read, but new checkpoints have `requests` instead.
  package var appended: [AppendedRequest] = []
  /// The latest requests, as four numbers each; Protos/raft.proto defines them.
  package var requests: [UInt64] = []
  /// The id of the log of each request; empty if all are of the default log.
  package var logs: [UInt64] = []

  package init() {}

  package static let descriptorName = "raft.v1.ProducerState"
  package static let fields = [
    FieldDescription(1, "producer", .message, of: "raft.v1.Producer"),
    FieldDescription(2, "last_index", .uint64),
    FieldDescription(3, "appended", .message, of: "raft.v1.AppendedRequest", repeated: true),
    FieldDescription(4, "requests", .uint64, repeated: true),
    FieldDescription(5, "logs", .uint64, repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): try reader.message(into: &producer)
      case .varint(2): lastIndex = try reader.varint()
      case .length(3): try reader.message(appendingTo: &appended)
      case .varint(4): requests.append(try reader.varint())
      case .length(4):
        try reader.packed { number throws(ProtobufError) in
          requests.append(try number.varint())
        }
      case .varint(5): logs.append(try reader.varint())
      case .length(5):
        try reader.packed { number throws(ProtobufError) in logs.append(try number.varint()) }
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.message(1, producer)
    writer.varint(2, lastIndex)
    writer.messages(3, appended)
    writer.packed(4, requests) { $0.rawVarint($1) }
    writer.packed(5, logs) { $0.rawVarint($1) }
  }
}

/// Consecutive requests of one producer in one log entry.
package struct AppendedRequest: ProtobufMessage {
  package var sequence: UInt64 = 0
  package var count: UInt64 = 0
  package var baseOffset: UInt64 = 0
  package var index: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.AppendedRequest"
  package static let fields = [
    FieldDescription(1, "sequence", .uint64),
    FieldDescription(2, "count", .uint64),
    FieldDescription(3, "base_offset", .uint64),
    FieldDescription(4, "index", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): sequence = try reader.varint()
      case .varint(2): count = try reader.varint()
      case .varint(3): baseOffset = try reader.varint()
      case .varint(4): index = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, sequence)
    writer.varint(2, count)
    writer.varint(3, baseOffset)
    writer.varint(4, index)
  }
}
