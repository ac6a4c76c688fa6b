/// Asks for the producer and the open transaction of each id.
package struct KafkaDescribeTransactionsRequest: KafkaRequest {
  package typealias Response = KafkaDescribeTransactionsResponse

  package static let api: APIKey = .describeTransactions

  package var transactionalIds: [String] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&transactionalIds)
  }
}

package struct KafkaDescribeTransactionsResponse: KafkaResponse {
  package struct State: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var transactionalId: String = ""
    package var transactionState: String = ""
    package var transactionTimeoutMs: Int32 = 0
    package var transactionStartTimeMs: Int64 = -1
    package var producerId: Int64 = -1
    package var producerEpoch: Int16 = -1
    package var topics: [KafkaTopic<Int32>] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&transactionalId)
      field(&transactionState)
      field(&transactionTimeoutMs)
      field(&transactionStartTimeMs)
      field(&producerId)
      field(&producerEpoch)
      field(&topics)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var transactionStates: [State] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&transactionStates)
  }
}
