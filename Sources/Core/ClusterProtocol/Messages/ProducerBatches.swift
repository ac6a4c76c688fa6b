package import Protobuf

/// Batches of one Kafka producer in one log. In an entry they are added to the remembered ones; without any, the producer
/// is forgotten.
package struct ProducerBatches: ProtobufMessage, Equatable {
  package var producer: UInt64 = 0
  /// Id of a named log; 0 for the default log.
  package var log: UInt64 = 0
  package var subject = ""
  package var epoch: UInt32 = 0
  /// From when the producer counts as idle, in nanoseconds by the leaders' monotonic clocks.
  package var idleFrom: UInt64 = 0
  /// Sequence number (not wrapped), record count and first offset of each batch, oldest first.
  package var batches: [UInt64] = []
  /// Only in an entry: the batch belongs to the producer's open transaction, and is a part of its own. Needs feature level 7.
  package var isTransactional: Bool = false
  /// Only in an entry, without batches: the producer stays, with a new `idleFrom`. Needs feature level 7.
  package var renews: Bool = false

  package init() {}

  package static let descriptorName = "raft.v1.ProducerBatches"
  package static let fields = [
    FieldDescription(1, "producer", .uint64),
    FieldDescription(2, "log", .uint64),
    FieldDescription(3, "subject", .string),
    FieldDescription(4, "epoch", .uint32),
    FieldDescription(5, "idle_from", .fixed64),
    FieldDescription(6, "batches", .uint64, repeated: true),
    FieldDescription(7, "is_transactional", .bool),
    FieldDescription(8, "renews", .bool),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): producer = try reader.varint()
      case .varint(2): log = try reader.varint()
      case .length(3): subject = try reader.string(field: 3)
      case .varint(4): epoch = try reader.uint32()
      case .fixed64(5): idleFrom = try reader.fixed64()
      case .varint(6), .length(6): try reader.varints(tag, appendingTo: &batches)
      case .varint(7): isTransactional = try reader.bool()
      case .varint(8): renews = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, producer)
    writer.varint(2, log)
    writer.string(3, subject)
    writer.varint(4, epoch)
    writer.fixed64(5, idleFrom)
    writer.packed(6, batches) { $0.rawVarint($1) }
    writer.bool(7, isTransactional)
    writer.bool(8, renews)
  }
}
