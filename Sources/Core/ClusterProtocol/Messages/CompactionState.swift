package import Protobuf

/// How far a log is compacted. The last entry of each complete pass replaces it.
package struct CompactionState: TableDrivenMessage, Equatable {
  /// Before this offset, only spared dead letters have a later record of their key.
  package var offset: UInt64 = 0
  /// Size of all parts that the log has had before it.
  package var bytes: UInt64 = 0
  /// Log time of that entry, in nanoseconds since 1970.
  package var time: UInt64 = 0
  /// In the order of their offsets. Together they cover the tombstones before `offset` that have not expired.
  /// They may end after it when compaction has gone back to a spared letter.
  package var tombstones: [TombstoneMark] = []
  /// The bounds of the dead letters that stay only because they wait. These four need feature level 8.
  package var sparedStart: UInt64 = 0
  package var sparedEnd: UInt64 = 0
  /// How many offsets within those bounds were waiting or redriven letters.
  package var letters: UInt64 = 0
  /// The log time since which each pass has spared a letter; 0 if the last one has not.
  package var sparedSince: UInt64 = 0

  package init() {}

  package static let descriptorName: String = "raft.v1.CompactionState"
  package static let table: [TableField<Self>] = [
    .uint64(1, "offset", \.offset),
    .uint64(2, "bytes", \.bytes),
    .fixed64(3, "time", \.time),
    .messages(4, "tombstones", \.tombstones),
    .uint64(5, "spared_start", \.sparedStart),
    .uint64(6, "spared_end", \.sparedEnd),
    .uint64(7, "letters", \.letters),
    .fixed64(8, "spared_since", \.sparedSince),
  ]
}

/// The entry from which the retention of the tombstones before the offset `end` counts. The earlier records of their keys
/// were removed by then.
package struct TombstoneMark: TableDrivenMessage, Equatable {
  package var end: UInt64 = 0
  package var index: UInt64 = 0
  /// Log time, in nanoseconds since 1970.
  package var time: UInt64 = 0

  package init() {}

  package init(end: UInt64, index: UInt64, time: UInt64) {
    (self.end, self.index, self.time) = (end, index, time)
  }

  package static let descriptorName: String = "raft.v1.TombstoneMark"
  package static let table: [TableField<Self>] = [
    .uint64(1, "end", \.end), .uint64(2, "index", \.index), .fixed64(3, "time", \.time),
  ]
}
