/// Asks for the id of a new idempotent producer, or for the next epoch of a transactional id.
package struct KafkaInitProducerIdRequest: KafkaRequest {
  package typealias Response = KafkaInitProducerIdResponse

  package static let api: APIKey = .initProducerId

  package var transactionalId: String?
  package var transactionTimeoutMs: Int32 = 0
  package var producerId: Int64 = -1
  package var producerEpoch: Int16 = -1

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&transactionalId)
    field(&transactionTimeoutMs)
    field(&producerId, 3...)
    field(&producerEpoch, 3...)
  }
}

package struct KafkaInitProducerIdResponse: KafkaResponse {
  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var producerId: Int64 = -1
  package var producerEpoch: Int16 = -1

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&errorCode)
    field(&producerId)
    field(&producerEpoch)
  }
}
