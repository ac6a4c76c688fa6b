/// Announces that a transaction will commit offsets of a group.
package struct KafkaAddOffsetsToTxnRequest: KafkaRequest {
  package typealias Response = KafkaTxnResponse

  package static let api: APIKey = .addOffsetsToTxn

  package var transactionalId: String = ""
  package var producerId: Int64 = -1
  package var producerEpoch: Int16 = -1
  package var groupId: String = ""

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&transactionalId)
    field(&producerId)
    field(&producerEpoch)
    field(&groupId)
  }
}
