package import Protobuf

/// A cursor: the position of a consumer in the log, which a client has committed under a name.
package struct CursorState: TableDrivenMessage, Equatable {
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
  /// The `end` of a `MissedChange` that the cursor has yet to pass; 0 if there is none.
  package var missedEnd: UInt64 = 0

  package init() {}

  /// Number of records that were deleted before the consumer passed them. Missed changes count as one.
  package func lost(before log: Range<UInt64>) -> UInt64 {
    log.lowerBound - min(nextOffset, log.lowerBound) + (missedEnd > log.lowerBound ? 1 : 0)
  }

  package static let descriptorName = "raft.v1.CursorState"
  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name),
    .uint64(2, "next_offset", \.nextOffset),
    .uint64(3, "revision", \.revision),
    .fixed64(4, "updated", \.updated),
    .string(5, "metadata", \.metadata),
    .uint64(6, "log", \.log),
    .string(7, "creator", \.creator),
    .uint32(8, "topic_partitions", \.topicPartitions),
    .bool(9, "further_partition", \.isInFurtherPartition),
    .uint64(10, "missed_end", \.missedEnd),
  ]
}

/// Content of a log entry that moves, creates or deletes cursors.
package struct CursorsEntry: TableDrivenMessage, Equatable {
  package var cursors: [CursorState] = []
  /// Applied after the cursors.
  package var kafkaGroups: [KafkaGroupChange] = []
  /// In nanoseconds by the leaders' monotonic clocks; 0 = unchanged.
  package var idleTime: UInt64 = 0
  /// Applied last. Needs feature level 7.
  package var transactions: [TransactionChange] = []

  package init() {}

  package static let descriptorName = "raft.v1.Cursors"
  package static let table: [TableField<Self>] = [
    .messages(1, "cursors", \.cursors),
    .messages(2, "kafka_groups", \.kafkaGroups),
    .fixed64(3, "idle_time", \.idleTime),
    .messages(4, "transactions", \.transactions),
  ]
}
