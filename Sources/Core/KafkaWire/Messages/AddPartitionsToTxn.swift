/// Adds partitions to a transaction. Only Kafka's brokers send the versions from 4, which are left out.
package struct KafkaAddPartitionsToTxnRequest: KafkaRequest {
  package typealias Response = KafkaTxnPartitionsResponse

  package static let api: APIKey = .addPartitionsToTxn

  package var transactionalId: String = ""
  package var producerId: Int64 = -1
  package var producerEpoch: Int16 = -1
  package var topics: [KafkaTopic<Int32>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&transactionalId)
    field(&producerId)
    field(&producerEpoch)
    field(&topics)
  }
}

/// Also answers TxnOffsetCommit.
package struct KafkaTxnPartitionsResponse: KafkaResponse {
  package var throttleTimeMs: Int32 = 0
  package var topics: [KafkaTopic<KafkaPartitionResult>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&topics)
  }
}
