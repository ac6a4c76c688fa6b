/// Commits or aborts a transaction.
package struct KafkaEndTxnRequest: KafkaRequest {
  package typealias Response = KafkaTxnResponse

  package static let api: APIKey = .endTxn

  package var transactionalId: String = ""
  package var producerId: Int64 = -1
  package var producerEpoch: Int16 = -1
  package var committed: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&transactionalId)
    field(&producerId)
    field(&producerEpoch)
    field(&committed)
  }
}

/// Also answers AddOffsetsToTxn.
package struct KafkaTxnResponse: KafkaResponse {
  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&errorCode)
  }
}
