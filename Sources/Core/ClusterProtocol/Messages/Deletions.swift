package import Protobuf

/// In a checkpoint: when logs and their records were deleted.
package struct Deletions: TableDrivenMessage {
  /// The latest ones, in the order of their deletion.
  package var logs: [DeletedLog] = []
  /// The highest `index` and `lastIndex` of the earlier ones.
  package var forgotten: DeletedLog?
  /// For each log whose start has moved: its id, and the entry that moved it last.
  package var trims: [UInt64] = []
  /// The ids of the logs that were created with the name of a deleted one.
  package var successors: [UInt64] = []
  /// For each log in `trims`: the group position after its last deleted record, or 0.
  package var trimEnds: [UInt64] = []
  /// Like `forgotten`, for the source of the group with the `id`.
  package var forgottenOfGroups: [DeletedLog] = []
  /// Needs feature level 12.
  package var missed: [MissedChange] = []

  package init() {}

  package static let descriptorName = "raft.v1.Deletions"
  package static let table: [TableField<Self>] = [
    .messages(1, "logs", \.logs),
    .message(2, "forgotten", \.forgotten),
    .packed(3, "trims", \.trims),
    .packed(4, "successors", \.successors),
    .packed(5, "trim_ends", \.trimEnds),
    .messages(6, "forgotten_of_groups", \.forgottenOfGroups),
    .messages(7, "missed", \.missed),
  ]
}

/// What is remembered of a named log after its deletion. Removed records at its end do not count.
package struct DeletedLog: TableDrivenMessage, Equatable {
  package var id: UInt64 = 0
  package var name = ""
  /// The entry that deleted the log.
  package var index: UInt64 = 0
  package var endOffset: UInt64 = 0
  /// The entry with the log's last part; 0 if it had none.
  package var lastIndex: UInt64 = 0
  /// Byte position of that part in the entry's frame.
  package var lastPosition: UInt32 = 0
  /// Number of records in the last part's entry, up to the end of that part; 0 if unknown.
  package var lastRecord: UInt32 = 0

  package init() {}

  package static let descriptorName = "raft.v1.DeletedLog"
  package static let table: [TableField<Self>] = [
    .uint64(1, "id", \.id),
    .string(2, "name", \.name),
    .uint64(3, "index", \.index),
    .uint64(4, "end_offset", \.endOffset),
    .uint64(5, "last_index", \.lastIndex),
    .uint32(6, "last_position", \.lastPosition),
    .uint32(7, "last_record", \.lastRecord),
  ]
}
