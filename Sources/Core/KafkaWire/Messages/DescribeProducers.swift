/// Lists the idempotent and transactional producers of partitions.
package struct KafkaDescribeProducersRequest: KafkaRequest {
  package typealias Response = KafkaDescribeProducersResponse

  package static let api: APIKey = .describeProducers

  package var topics: [KafkaTopic<Int32>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topics)
  }
}

package struct KafkaDescribeProducersResponse: KafkaResponse {
  package struct Partition: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?
    package var activeProducers: [Producer] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&errorCode)
      field(&errorMessage)
      field(&activeProducers)
    }
  }

  package struct Producer: KafkaStruct {
    package var producerId: Int64 = -1
    package var producerEpoch: Int32 = -1
    package var lastSequence: Int32 = -1
    package var lastTimestamp: Int64 = -1
    package var coordinatorEpoch: Int32 = -1
    package var currentTxnStartOffset: Int64 = -1

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&producerId)
      field(&producerEpoch)
      field(&lastSequence)
      field(&lastTimestamp)
      field(&coordinatorEpoch)
      field(&currentTxnStartOffset)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var topics: [KafkaTopic<Partition>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&topics)
  }
}
