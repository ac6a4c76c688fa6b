package import Protobuf

/// The settings of a server that decide how long data stays. Times are in nanoseconds.
package struct RetentionDefaults: TableDrivenMessage, Equatable {
  /// The limits of logs without their own; 0 = none.
  package var bytes: UInt64 = 0
  package var age: UInt64 = 0
  /// Whether records that a cursor has not passed stay, how many bytes of them, and whether they stay on full disks.
  package var retainsForCursors: Bool = false
  package var maxBytesForCursors: UInt64 = 0
  package var retainsWhenFull: Bool = false
  /// How long a group of Kafka clients keeps its offsets without members and commits; 0 = no limit.
  package var offsetRetention: UInt64 = 0
  /// How long a replaced restore point stays in the bucket.
  package var bucketKeep: UInt64 = 0

  /// Those of a server that sets none of them. They delete no record.
  package static let standard: RetentionDefaults = {
    var defaults: RetentionDefaults = RetentionDefaults()
    (defaults.maxBytesForCursors, defaults.bucketKeep) = (1 << 60, 86_400_000_000_000)
    return defaults
  }()

  package init() {}

  /// For each setting, the value that keeps more.
  package func longest(_ other: RetentionDefaults) -> RetentionDefaults {
    func limit(_ property: KeyPath<RetentionDefaults, UInt64>) -> UInt64 {
      let (own, others): (UInt64, UInt64) = (self[keyPath: property], other[keyPath: property])
      return own == 0 || others == 0 ? 0 : max(own, others)
    }
    var result: RetentionDefaults = RetentionDefaults()
    (result.bytes, result.age) = (limit(\.bytes), limit(\.age))
    result.offsetRetention = limit(\.offsetRetention)
    result.retainsForCursors = retainsForCursors || other.retainsForCursors
    result.maxBytesForCursors = max(maxBytesForCursors, other.maxBytesForCursors)
    result.retainsWhenFull = retainsWhenFull || other.retainsWhenFull
    result.bucketKeep = max(bucketKeep, other.bucketKeep)
    return result
  }

  package static let descriptorName: String = "raft.v1.RetentionDefaults"
  package static let table: [TableField<Self>] = [
    .uint64(1, "bytes", \.bytes),
    .uint64(2, "age", \.age),
    .bool(3, "retains_for_cursors", \.retainsForCursors),
    .uint64(4, "max_bytes_for_cursors", \.maxBytesForCursors),
    .bool(5, "retains_when_full", \.retainsWhenFull),
    .uint64(6, "offset_retention", \.offsetRetention),
    .uint64(7, "bucket_keep", \.bucketKeep),
  ]
}
