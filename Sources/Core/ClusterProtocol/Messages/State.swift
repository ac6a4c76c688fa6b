package import Protobuf

/// Requests the replicated state from another server, because the requester's checkpoints are lost, or because log
/// entries are damaged that no server has any more.
package struct StateRequest: TableDrivenMessage {
  package var clusterID = ""
  package var logID = ""
  /// Index of the earliest entry up to which a state is useful. From an earlier state the requester could not continue,
  /// because it lacks the entries that follow.
  package var firstIndex: UInt64 = 0
  /// Index of the last entry that the state should include. With a later state, the requester might have to replace log
  /// entries that it still has.
  package var lastIndex: UInt64 = 0

  package init() {}

  package static let descriptorName = "raft.v1.StateRequest"
  package static let table: [TableField<Self>] = [
    .string(1, "cluster_id", \.clusterID),
    .string(2, "log_id", \.logID),
    .uint64(3, "first_index", \.firstIndex),
    .uint64(4, "last_index", \.lastIndex),
  ]
}

/// A chunk of a serialized `Checkpoint`.
package struct StateChunk: TableDrivenMessage {
  package var checkpoint: [UInt8] = []

  package init() {}

  package static let descriptorName = "raft.v1.StateChunk"
  package static let table: [TableField<Self>] = [.bytes(1, "checkpoint", \.checkpoint)]
}
