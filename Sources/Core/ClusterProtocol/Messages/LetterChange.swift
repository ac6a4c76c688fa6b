package import Protobuf

/// A change of the dead letters that a group knows. Each list has runs of records: id of the log, first offset, count.
package struct LetterChange: TableDrivenMessage, Equatable {
  package var added: [UInt64] = []
  /// Sorted.
  package var removed: [UInt64] = []
  package var queued: [UInt64] = []
  /// No slot needs the queue's letters before this place; 0 leaves it as it is.
  package var queueStart: UInt64 = 0
  /// How many more letters were removed for lack of room.
  package var forgotten: UInt64 = 0

  package init() {}

  package static let descriptorName: String = "raft.v1.LetterChange"
  package static let table: [TableField<Self>] = [
    .packed(1, "added", \.added),
    .packed(2, "removed", \.removed),
    .packed(3, "queued", \.queued),
    .uint64(4, "queue_start", \.queueStart),
    .uint64(5, "forgotten", \.forgotten),
  ]
}
