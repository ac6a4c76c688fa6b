/// Asks for the id of a new idempotent producer.
package struct KafkaInitProducerIdRequest: KafkaRequest {
  package typealias Response = KafkaInitProducerIdResponse

  package static let api: APIKey = .initProducerId

  package var transactionalId: String?
  package var transactionTimeoutMs: Int32

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    transactionalId = try reader.nullableString()
    transactionTimeoutMs = try reader.int32()
  }
}

package struct KafkaInitProducerIdResponse: KafkaResponse {
  package var throttleTimeMs: Int32
  package var errorCode: KafkaErrorCode
  package var producerId: Int64
  package var producerEpoch: Int16

  package init(
    throttleTimeMs: Int32 = 0, errorCode: KafkaErrorCode = .none, producerId: Int64 = -1,
    producerEpoch: Int16 = -1
  ) {
    self.throttleTimeMs = throttleTimeMs
    self.errorCode = errorCode
    self.producerId = producerId
    self.producerEpoch = producerEpoch
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.int32(throttleTimeMs)
    writer.int16(errorCode.rawValue)
    writer.int64(producerId)
    writer.int16(producerEpoch)
  }
}
