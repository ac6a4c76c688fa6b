package import Protobuf

/// Requests a new producer id, or the next epoch of a named producer.
package struct InitProducerRequest: APIMessage {
  /// Name of the producer. A known name keeps its producer id and gets the next epoch; an empty name gets a new id.
  package var name = ""

  package init() {}

  package init(name: String) { self.name = name }

  package static let table: [TableField<Self>] = [
    .string(1, "name", \.name)
  ]
}

package struct InitProducerResponse: APIMessage {
  package var producerID: UInt64 = 0
  package var producerEpoch: UInt32 = 0

  package init() {}

  package init(producerID: UInt64, producerEpoch: UInt32) {
    self.producerID = producerID
    self.producerEpoch = producerEpoch
  }

  package static let table: [TableField<Self>] = [
    .uint64(1, "producer_id", \.producerID),
    .uint32(2, "producer_epoch", \.producerEpoch),
  ]
}
