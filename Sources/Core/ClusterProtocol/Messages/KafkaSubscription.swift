package import Protobuf

/// A topic to which members of a group of Kafka clients have subscribed. Like an offset, it outlasts them.
package struct KafkaSubscription: ProtobufMessage, Equatable {
  package var topic: String = ""
  /// Id of partition 0 when the subscription began.
  package var log: UInt64 = 0
  /// Of the partitions at that time; missing ones are 0.
  package var ends: [UInt64] = []
  /// Whether no member has named the topic in the last rebalance.
  package var isFormer: Bool = false

  package init() {}

  package static let descriptorName: String = "raft.v1.KafkaSubscription"
  package static let fields: [FieldDescription] = [
    FieldDescription(1, "topic", .string),
    FieldDescription(2, "log", .uint64),
    FieldDescription(3, "ends", .uint64, repeated: true),
    FieldDescription(4, "is_former", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .length(1): topic = try reader.string(field: 1)
      case .varint(2): log = try reader.varint()
      case .varint(3): ends.append(try reader.varint())
      case .length(3):
        try reader.packed { number throws(ProtobufError) in ends.append(try number.varint()) }
      case .varint(4): isFormer = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.string(1, topic)
    writer.varint(2, log)
    writer.packed(3, ends) { $0.rawVarint($1) }
    writer.bool(4, isFormer)
  }
}
