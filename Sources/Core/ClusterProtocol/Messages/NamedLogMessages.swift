package import Protobuf

/// Content of a log entry that creates, changes or deletes named logs.
package struct LogChanges: ProtobufMessage, Equatable {
  package var changes: [LogChange] = []
  package var groups: [GroupChange] = []
  package var sequences: [ProducerBatches] = []
  /// Needs feature level 7.
  package var bucket: BucketState?
  /// Needs feature level 8.
  package var access: AccessChanges?
  /// Needs feature level 9.
  package var queues: [QueueChange] = []
  /// Replaces `ReplicatedState.doubtedUntil`, unless it is 0. Needs feature level 11.
  package var doubtedUntil: UInt64 = 0
  /// Needs feature level 11.
  package var erasure: ErasureChange?

  package init() {}

  package init(_ changes: [LogChange]) { self.changes = changes }

  package init(bucket: BucketState) { self.bucket = bucket }

  package static let descriptorName = "raft.v1.LogChanges"
  package static let fields = [
    FieldDescription(1, "changes", .message, of: "raft.v1.LogChange", repeated: true),
    FieldDescription(2, "groups", .message, of: "raft.v1.GroupChange", repeated: true),
    FieldDescription(3, "sequences", .message, of: "raft.v1.ProducerBatches", repeated: true),
    FieldDescription(4, "bucket", .message, of: "raft.v1.BucketState"),
    FieldDescription(5, "access", .message, of: "raft.v1.AccessChanges"),
    FieldDescription(6, "queues", .message, of: "raft.v1.QueueChange", repeated: true),
    FieldDescription(7, "doubted_until", .fixed64),
    FieldDescription(8, "erasure", .message, of: "raft.v1.ErasureChange"),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): try reader.message(appendingTo: &changes)
      case .length(2): try reader.message(appendingTo: &groups)
      case .length(3): try reader.message(appendingTo: &sequences)
      case .length(4): try reader.message(into: &bucket)
      case .length(5): try reader.message(into: &access)
      case .length(6): try reader.message(appendingTo: &queues)
      case .fixed64(7): doubtedUntil = try reader.fixed64()
      case .length(8): try reader.message(into: &erasure)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.messages(1, changes)
    writer.messages(2, groups)
    writer.messages(3, sequences)
    writer.message(4, bucket)
    writer.message(5, access)
    writer.messages(6, queues)
    writer.fixed64(7, doubtedUntil)
    writer.message(8, erasure)
  }
}

/// A change of one named log.
package struct LogChange: ProtobufMessage, Equatable {
  /// The log's id.
  package var log: UInt64 = 0
  /// If not empty, the log is created with this name.
  package var name = ""
  /// Replaces all settings.
  package var settings: LogSettings?
  /// Moves the start forward.
  package var start: NamedLogStart?
  package var deletes = false
  /// This and the following are those of a `StreamWrite`.
  package var producer: StreamProducer?
  package var order = ""
  package var isRead = false
  /// The subject that has created it; empty below feature level 6. Set only with `name`.
  package var creator = ""
  /// With `start`: the group position after the last deleted record; 0 if unknown, and below feature level 6.
  package var deletedEnd: UInt64 = 0
  /// An encoded deletion vector, which is added to that of the log. Needs feature level 7.
  package var removed: [UInt8] = []
  /// Set at the end of a pass. Needs feature level 7.
  package var compaction: CompactionState?
  /// If `removed` has the last stable record: where the remaining ones end. Needs feature level 7.
  package var lastKept: DeletedLog?
  /// Replaces those of the log. Needs feature level 8.
  package var graces: RetentionGraces?

  /// Whether `removed` is that of an erasure. Needs feature level 11.
  package var isErasure: Bool = false

  package init() {}

  package init(of log: UInt64) { self.log = log }

  package static let descriptorName = "raft.v1.LogChange"
  package static let fields = [
    FieldDescription(1, "log", .uint64),
    FieldDescription(2, "name", .string),
    FieldDescription(3, "settings", .message, of: "raft.v1.LogSettings"),
    FieldDescription(4, "start", .message, of: "raft.v1.NamedLogStart"),
    FieldDescription(5, "deletes", .bool),
    FieldDescription(6, "producer", .message, of: "raft.v1.StreamProducer"),
    FieldDescription(7, "order", .string),
    FieldDescription(8, "is_read", .bool),
    FieldDescription(9, "creator", .string),
    FieldDescription(10, "deleted_end", .uint64),
    FieldDescription(11, "removed", .bytes),
    FieldDescription(12, "compaction", .message, of: "raft.v1.CompactionState"),
    FieldDescription(13, "last_kept", .message, of: "raft.v1.DeletedLog"),
    FieldDescription(14, "graces", .message, of: "raft.v1.RetentionGraces"),
    FieldDescription(15, "is_erasure", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): log = try reader.varint()
      case .length(2): name = try reader.string(field: 2)
      case .length(3): try reader.message(into: &settings)
      case .length(4): try reader.message(into: &start)
      case .varint(5): deletes = try reader.bool()
      case .length(6): try reader.message(into: &producer)
      case .length(7): order = try reader.string(field: 7)
      case .varint(8): isRead = try reader.bool()
      case .length(9): creator = try reader.string(field: 9)
      case .varint(10): deletedEnd = try reader.varint()
      case .length(11): removed = try reader.byteArray()
      case .length(12): try reader.message(into: &compaction)
      case .length(13): try reader.message(into: &lastKept)
      case .length(14): try reader.message(into: &graces)
      case .varint(15): isErasure = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, log)
    writer.string(2, name)
    writer.message(3, settings)
    writer.message(4, start)
    writer.bool(5, deletes)
    writer.message(6, producer)
    writer.string(7, order)
    writer.bool(8, isRead)
    writer.string(9, creator)
    writer.varint(10, deletedEnd)
    writer.bytes(11, removed)
    writer.message(12, compaction)
    writer.message(13, lastKept)
    writer.message(14, graces)
    writer.bool(15, isErasure)
  }
}

/// Where a named log starts. `index`, `bytes` and `time` describe the part with the first record, or an earlier place.
package struct NamedLogStart: TableDrivenMessage, Equatable {
  /// Offset of the first record that is not deleted.
  package var offset: UInt64 = 0
  /// The log needs no entry before this one.
  package var index: UInt64 = 0
  /// Size of the log's earlier parts.
  package var bytes: UInt64 = 0
  /// Log time, in nanoseconds since 1970.
  package var time: UInt64 = 0
  /// Whether the part with the first record has not been looked up yet, or is in an open transaction.
  package var isRough = false
  /// Size of that part.
  package var partBytes: UInt64 = 0
  /// The entry with the record before the start, and the position of its part; 0 if unknown. Needs feature level 7.
  package var deletedIndex: UInt64 = 0
  package var deletedPosition: UInt32 = 0

  package init() {}

  package static let descriptorName = "raft.v1.NamedLogStart"
  package static let table: [TableField<Self>] = [
    .uint64(1, "offset", \.offset),
    .uint64(2, "index", \.index),
    .uint64(3, "bytes", \.bytes),
    .fixed64(4, "time", \.time),
    .bool(5, "is_rough", \.isRough),
    .uint64(6, "part_bytes", \.partBytes),
    .uint64(7, "deleted_index", \.deletedIndex),
    .uint32(8, "deleted_position", \.deletedPosition),
  ]
}

/// A named log in a checkpoint.
package struct NamedLogState: TableDrivenMessage, Equatable {
  package var id: UInt64 = 0
  package var name = ""
  package var settings: LogSettings?
  package var created: UInt64 = 0
  package var start: NamedLogStart?
  /// Size of all parts that the log has ever had.
  package var bytes: UInt64 = 0
  /// Their number.
  package var parts: UInt64 = 0
  package var lastTime: UInt64 = 0
  package var maxTimestamp: UInt64 = 0
  /// Index, end offset, position and length of each part to which no other one links.
  package var roots: [UInt64] = []
  package var stream: StreamState?
  /// The subject that has created it; empty below feature level 6.
  package var creator = ""
  /// Number of records in the last part's entry, up to the end of that part; 0 if unknown.
  package var lastRecord: UInt32 = 0
  /// The highest timestamp below each root; empty unless the log has had a record from the future. Needs feature level 7.
  package var rootTimestamps: [UInt64] = []
  /// The encoded deletion vector.
  package var removed: [UInt8] = []
  package var compaction: CompactionState?
  /// Where the remaining records end, or will after aborts. Needs feature level 7.
  package var earlierEnds: [DeletedLog] = []
  /// As in `NamedLog`.
  package var codec: UInt32 = 0
  /// Needs feature level 8.
  package var graces: RetentionGraces?
  /// As in `NamedLog`.
  package var erasures: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.NamedLogState"
  package static let table: [TableField<Self>] = [
    .uint64(1, "id", \.id),
    .string(2, "name", \.name),
    .message(3, "settings", \.settings),
    .fixed64(4, "created", \.created),
    .message(5, "start", \.start),
    .uint64(6, "bytes", \.bytes),
    .uint64(7, "parts", \.parts),
    .fixed64(8, "last_time", \.lastTime),
    .fixed64(9, "max_timestamp", \.maxTimestamp),
    .packed(10, "roots", \.roots),
    .message(11, "stream", \.stream),
    .string(12, "creator", \.creator),
    .uint32(13, "last_record", \.lastRecord),
    .packed(14, "root_timestamps", \.rootTimestamps),
    .bytes(15, "removed", \.removed),
    .message(16, "compaction", \.compaction),
    .messages(17, "earlier_ends", \.earlierEnds),
    .uint32(18, "codec", \.codec),
    .message(19, "graces", \.graces),
    .uint64(20, "erasures", \.erasures),
  ]
}
