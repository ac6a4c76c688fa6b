package import Protobuf

/// A topic to which members of a group of Kafka clients have subscribed. Like an offset, it outlasts them.
package struct KafkaSubscription: TableDrivenMessage, Equatable {
  package var topic: String = ""
  /// Id of partition 0 when the subscription began.
  package var log: UInt64 = 0
  /// Of the partitions at that time; missing ones are 0.
  package var ends: [UInt64] = []
  /// Whether no member has named the topic in the last rebalance.
  package var isFormer: Bool = false

  package init() {}

  package static let descriptorName: String = "raft.v1.KafkaSubscription"
  package static let table: [TableField<Self>] = [
    .string(1, "topic", \.topic),
    .uint64(2, "log", \.log),
    .packed(3, "ends", \.ends),
    .bool(4, "is_former", \.isFormer),
  ]
}
