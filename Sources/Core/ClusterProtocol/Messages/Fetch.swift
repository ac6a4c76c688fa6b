package import Protobuf

/// Requests committed entries from another server, to replace damaged ones on the requester's disk.
package struct FetchRequest: TableDrivenMessage {
  package var clusterID = ""
  package var logID = ""
  package var index: UInt64 = 0
  /// Index after the last entry needed; 0 = as many as fit in one response.
  package var endIndex: UInt64 = 0
  /// Whether to return only the live records of the entries, as a pack has them.
  package var onlyLive = false

  package init() {}

  package static let descriptorName = "raft.v1.FetchRequest"
  package static let table: [TableField<Self>] = [
    .string(1, "cluster_id", \.clusterID),
    .string(2, "log_id", \.logID),
    .uint64(3, "index", \.index),
    .uint64(4, "end_index", \.endIndex),
    .bool(5, "only_live", \.onlyLive),
  ]
}

/// Committed entries for the repair of another server's log, in the format of the log on disk.
package struct FetchResponse: TableDrivenMessage {
  /// The entries. Empty if the first requested one was removed from the log.
  package var frames: [UInt8] = []
  /// The answering server may have removed the entries up to this index from its log, as in `LogStart.index`.
  package var startIndex: UInt64 = 0
  /// The answering server has packed the entries up to this index.
  package var packedIndex: UInt64 = 0
  /// With `onlyLive`: the last entry of the answer, and the entry by which all records that it lacks were deleted.
  package var lastIndex: UInt64 = 0
  package var asOfIndex: UInt64 = 0
  /// With `onlyLive`: whether links may no longer lead to all records, so that they need a pack of format 2.
  package var isUnlinked: Bool = false
  /// With `onlyLive`: whether removed records may be missing.
  package var lacksRemoved: Bool = false
  /// With `onlyLive`, instead of records: the manifest that covers the entries, if the server has evicted them.
  /// `packedIndex` is then its last evicted entry.
  package var manifest: String = ""

  package init() {}

  package static let descriptorName = "raft.v1.FetchResponse"
  package static let table: [TableField<Self>] = [
    .bytes(1, "frames", \.frames),
    .uint64(2, "start_index", \.startIndex),
    .uint64(3, "packed_index", \.packedIndex),
    .uint64(4, "last_index", \.lastIndex),
    .uint64(5, "as_of_index", \.asOfIndex),
    .bool(6, "is_unlinked", \.isUnlinked),
    .bool(7, "lacks_removed", \.lacksRemoved),
    .string(8, "manifest", \.manifest),
  ]
}
