package import Protobuf

/// A member's subscription and partitions in a group whose partitions the server assigns (KIP-848).
/// Partitions are the ids of their logs, in ascending order.
package struct KafkaConsumerState: TableDrivenMessage, Equatable {
  /// Changes whenever `assigned` does, and when the member releases partitions.
  package var epoch: UInt32 = 0
  /// Heartbeats have this one if an answer was lost.
  package var previousEpoch: UInt32 = 0
  /// The oldest epoch in which it may commit: it has released nothing since.
  package var commitEpoch: UInt32 = 0
  /// Those that it has named, sorted.
  package var topics: [String] = []
  /// Its regular expression; empty if it has none.
  package var pattern: String = ""
  /// The one that it prefers; empty for any.
  package var assignor: String = ""
  package var rack: String = ""
  /// What the assignor has chosen for it.
  package var target: [UInt64] = []
  /// What it was told to use.
  package var assigned: [UInt64] = []
  /// The part of `assigned` that it has not reported as its own yet.
  package var unconfirmed: [UInt64] = []
  /// What it was told to release, and may still use.
  package var revoking: [UInt64] = []
  /// Whether it is static, and has left to be restarted.
  package var isAway: Bool = false
  /// Whether the server has taken over during a classic rebalance, and the member has not joined since. Nothing records what
  /// it has released in its generation, so no member gets a partition until it has a new epoch.
  package var mustRejoin: Bool = false

  package init() {}

  package static let descriptorName: String = "raft.v1.KafkaConsumerState"
  package static let table: [TableField<Self>] = [
    .uint32(1, "epoch", \.epoch),
    .uint32(2, "previous_epoch", \.previousEpoch),
    .uint32(3, "commit_epoch", \.commitEpoch),
    .strings(4, "topics", \.topics),
    .string(5, "pattern", \.pattern),
    .string(7, "assignor", \.assignor),
    .string(8, "rack", \.rack),
    .packed(9, "target", \.target),
    .packed(10, "assigned", \.assigned),
    .packed(11, "unconfirmed", \.unconfirmed),
    .packed(12, "revoking", \.revoking),
    .bool(13, "is_away", \.isAway),
    .bool(14, "must_rejoin", \.mustRejoin),
  ]
}
