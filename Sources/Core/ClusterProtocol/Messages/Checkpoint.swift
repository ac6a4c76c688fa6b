package import Protobuf

/// The replicated state as of one log entry: members, producers, cursors, log start and settings. Also sent as a snapshot.
package struct Checkpoint: TableDrivenMessage {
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
  package var queues: [QueueChange] = []
  package var doubtedUntil: UInt64 = 0
  package var erasures: Erasures?
  package var letterRoutes: [LetterRoute] = []

  package init() {}

  /// Maximum serialized size in bytes. A larger checkpoint from another server is rejected. All tables at their limits must fit.
  package static let maxBytes = 3 << 30

  package static let descriptorName = "raft.v1.Checkpoint"
  package static let table: [TableField<Self>] = [
    .uint64(1, "index", \.index),
    .uint64(2, "term", \.term),
    .uint64(3, "next_offset", \.nextOffset),
    .fixed64(4, "log_time", \.logTime),
    .fixed64(5, "max_timestamp", \.maxTimestamp),
    .messages(6, "members", \.members),
    .messages(7, "producers", \.producers),
    .message(8, "start", \.start),
    .message(9, "settings", \.settings),
    .uint32(10, "feature_level", \.featureLevel),
    .messages(11, "cursors", \.cursors),
    .messages(12, "logs", \.logs),
    .uint64(13, "last_log", \.lastLog),
    .bool(14, "is_packed", \.isPacked),
    .message(16, "deletions", \.deletions),
    .messages(20, "histories", \.histories),
    .messages(21, "groups", \.groups),
    .messages(23, "sequences", \.sequences),
    .messages(25, "kafka_groups", \.kafkaGroups),
    .fixed64(26, "idle_time", \.idleTime),
    .uint32(27, "leader_epoch", \.leaderEpoch),
    .messages(28, "transactions", \.transactions),
    .messages(29, "open_records", \.openRecords),
    .message(30, "bucket", \.bucket),
    .uint64(31, "last_change", \.lastChange),
    .message(32, "access", \.access),
    .messages(33, "queues", \.queues),
    .fixed64(34, "doubted_until", \.doubtedUntil),
    .message(35, "erasures", \.erasures),
    .messages(36, "letter_routes", \.letterRoutes),
  ]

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
      case .varint(4), .length(4): try reader.varints(tag, appendingTo: &requests)
      case .varint(5), .length(5): try reader.varints(tag, appendingTo: &logs)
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
package struct AppendedRequest: TableDrivenMessage {
  package var sequence: UInt64 = 0
  package var count: UInt64 = 0
  package var baseOffset: UInt64 = 0
  package var index: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.AppendedRequest"
  package static let table: [TableField<Self>] = [
    .uint64(1, "sequence", \.sequence),
    .uint64(2, "count", \.count),
    .uint64(3, "base_offset", \.baseOffset),
    .uint64(4, "index", \.index),
  ]
}
