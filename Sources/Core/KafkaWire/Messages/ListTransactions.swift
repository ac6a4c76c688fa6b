/// Lists transactional ids. An empty filter, or a negative duration in milliseconds, matches all.
package struct KafkaListTransactionsRequest: KafkaRequest {
  package typealias Response = KafkaListTransactionsResponse

  package static let api: APIKey = .listTransactions

  package var stateFilters: [String] = []
  package var producerIdFilters: [Int64] = []
  package var durationFilter: Int64 = -1
  package var transactionalIdPattern: String?

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&stateFilters)
    field(&producerIdFilters)
    field(&durationFilter, 1...)
    field(&transactionalIdPattern, 2...)
  }
}

package struct KafkaListTransactionsResponse: KafkaResponse {
  package struct State: KafkaStruct {
    package var transactionalId: String = ""
    package var producerId: Int64 = -1
    package var transactionState: String = ""

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&transactionalId)
      field(&producerId)
      field(&transactionState)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var unknownStateFilters: [String] = []
  package var transactionStates: [State] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&errorCode)
    field(&unknownStateFilters)
    field(&transactionStates)
  }
}
