package import Protobuf

/// The records of a log that stay beyond its limits because transactions have held them back (rule 55).
package struct RetentionGraces: TableDrivenMessage, Equatable {
  /// Ascending; at most two.
  package var all: [RetentionGrace] = []

  package init() {}

  package static let descriptorName: String = "raft.v1.RetentionGraces"
  package static let table: [TableField<Self>] = [.messages(1, "graces", \.all)]
}

/// The time that readers get for records that they could not read before these were past the log's limits.
package struct RetentionGrace: TableDrivenMessage, Equatable {
  /// Retention keeps this record and all later ones.
  package var offset: UInt64 = 0
  /// The grace begins when the log's stable end has passed this one.
  package var stableEnd: UInt64 = 0
  /// Cluster time in nanoseconds since 1970; 0 until the grace begins.
  package var began: UInt64 = 0
  /// The log's end at that time.
  package var end: UInt64 = 0

  package init() {}

  package static let descriptorName: String = "raft.v1.RetentionGrace"
  package static let table: [TableField<Self>] = [
    .uint64(1, "offset", \.offset),
    .uint64(2, "stable_end", \.stableEnd),
    .fixed64(3, "began", \.began),
    .uint64(4, "end", \.end),
  ]
}
