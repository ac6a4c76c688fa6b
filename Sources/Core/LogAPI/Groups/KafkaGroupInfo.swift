package import Protobuf

/// What only a group of Kafka clients has.
package struct KafkaGroupInfo: APIMessage {
  package var state = ""
  package var protocolType = ""
  package var protocolName = ""
  package var generation: UInt32 = 0
  package var partitions: [KafkaPartitionInfo] = []

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "state", \.state),
    .string(2, "protocol_type", \.protocolType),
    .string(3, "protocol_name", \.protocolName),
    .uint32(4, "generation", \.generation),
    .messages(5, "partitions", \.partitions),
  ]
}

/// A partition that has a committed offset or is assigned.
package struct KafkaPartitionInfo: APIMessage {
  package var log = ""
  package var isCommitted = false
  package var nextOffset: UInt64 = 0
  package var endOffset: UInt64 = 0
  package var lag: UInt64 = 0
  package var member = ""

  package init() {}

  package static let table: [TableField<Self>] = [
    .string(1, "log", \.log),
    .bool(2, "is_committed", \.isCommitted),
    .uint64(3, "next_offset", \.nextOffset),
    .uint64(4, "end_offset", \.endOffset),
    .uint64(5, "lag", \.lag),
    .string(6, "member", \.member),
  ]
}
