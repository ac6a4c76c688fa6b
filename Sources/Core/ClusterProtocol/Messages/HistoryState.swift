package import Protobuf

/// Where the log went on after a restore or a recovery.
package struct HistoryState: TableDrivenMessage {
  package var id: UInt64 = 0
  /// The first entry.
  package var index: UInt64 = 0
  /// Id and end offset of each log that had records before that entry.
  package var ends: [UInt64] = []
  /// The first one, for Kafka's clients; 0 if the history ended below their feature level.
  package var leaderEpoch: UInt32 = 0
  /// Id and stable end of each log that had open records.
  package var stableEnds: [UInt64] = []
  /// The first entry with one of those; 0 if there was none.
  package var openIndex: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.History"
  package static let table: [TableField<Self>] = [
    .uint64(1, "id", \.id),
    .uint64(2, "index", \.index),
    .packed(3, "ends", \.ends),
    .uint32(4, "leader_epoch", \.leaderEpoch),
    .packed(5, "stable_ends", \.stableEnds),
    .uint64(6, "open_index", \.openIndex),
  ]
}
