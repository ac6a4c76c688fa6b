package import Protobuf

/// A cursor: the position of a consumer in the log, which a client has committed under a name.
package struct CursorState: ProtobufMessage, Equatable {
  package var name = ""
  /// Offset of the next record to read.
  package var nextOffset: UInt64 = 0
  /// Index of the entry with the last commit. In an entry, 0 deletes the cursor.
  package var revision: UInt64 = 0
  /// Log time of the last commit, in nanoseconds since 1970. Not set in a log entry, whose header has the time.
  package var updated: UInt64 = 0
  package var metadata = ""
  /// Id of a named log; 0 for the default log.
  package var log: UInt64 = 0
  /// The subject that has created it; empty below feature level 6. In an entry, set only if it creates the cursor.
  package var creator = ""
  /// In partition 0: the number of partitions at the last commit of the whole topic; 0 if there was none. No entry lowers it.
  package var topicPartitions: UInt32 = 0
  /// Whether such a commit has created it in another partition. In an entry, set only if it creates the cursor.
  package var isInFurtherPartition: Bool = false

  package init() {}

  /// Number of records that were deleted before the consumer passed them.
  package func lost(before log: Range<UInt64>) -> UInt64 {
    log.lowerBound - min(nextOffset, log.lowerBound)
  }

  package static let descriptorName = "raft.v1.CursorState"
  package static let fields = [
    FieldDescription(1, "name", .string), FieldDescription(2, "next_offset", .uint64),
    FieldDescription(3, "revision", .uint64), FieldDescription(4, "updated", .fixed64),
    FieldDescription(5, "metadata", .string), FieldDescription(6, "log", .uint64),
    FieldDescription(7, "creator", .string), FieldDescription(8, "topic_partitions", .uint32),
    FieldDescription(9, "further_partition", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): name = try reader.string(field: 1)
      case .varint(2): nextOffset = try reader.varint()
      case .varint(3): revision = try reader.varint()
      case .fixed64(4): updated = try reader.fixed64()
      case .length(5): metadata = try reader.string(field: 5)
      case .varint(6): log = try reader.varint()
      case .length(7): creator = try reader.string(field: 7)
      case .varint(8): topicPartitions = UInt32(truncatingIfNeeded: try reader.varint())
      case .varint(9): isInFurtherPartition = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, name)
    writer.varint(2, nextOffset)
    writer.varint(3, revision)
    writer.fixed64(4, updated)
    writer.string(5, metadata)
    writer.varint(6, log)
    writer.string(7, creator)
    writer.varint(8, UInt64(topicPartitions))
    writer.bool(9, isInFurtherPartition)
  }
}

/// Content of a log entry that moves, creates or deletes cursors.
package struct CursorsEntry: ProtobufMessage, Equatable {
  package var cursors: [CursorState] = []
  /// Applied after the cursors.
  package var kafkaGroups: [KafkaGroupChange] = []
  /// In nanoseconds by the leaders' monotonic clocks; 0 = unchanged.
  package var idleTime: UInt64 = 0
  /// Applied last. Needs feature level 7.
  package var transactions: [TransactionChange] = []

  package init() {}

  package static let descriptorName = "raft.v1.Cursors"
  package static let fields = [
    FieldDescription(1, "cursors", .message, of: "raft.v1.CursorState", repeated: true),
    FieldDescription(2, "kafka_groups", .message, of: "raft.v1.KafkaGroupChange", repeated: true),
    FieldDescription(3, "idle_time", .fixed64),
    FieldDescription(4, "transactions", .message, of: "raft.v1.TransactionChange", repeated: true),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): try reader.message(appendingTo: &cursors)
      case .length(2): try reader.message(appendingTo: &kafkaGroups)
      case .fixed64(3): idleTime = try reader.fixed64()
      case .length(4): try reader.message(appendingTo: &transactions)
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.messages(1, cursors)
    writer.messages(2, kafkaGroups)
    writer.fixed64(3, idleTime)
    writer.messages(4, transactions)
  }
}
