/// Ends producers' transactions in some partitions. Kafka's tools send it to abort one.
package struct KafkaWriteTxnMarkersRequest: KafkaRequest {
  package typealias Response = KafkaWriteTxnMarkersResponse

  package struct Marker: KafkaStruct {
    package var producerId: Int64 = -1
    package var producerEpoch: Int16 = -1
    package var transactionResult: Bool = false
    package var topics: [KafkaTopic<Int32>] = []
    package var coordinatorEpoch: Int32 = 0

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&producerId)
      field(&producerEpoch)
      field(&transactionResult)
      field(&topics)
      field(&coordinatorEpoch)
    }
  }

  package static let api: APIKey = .writeTxnMarkers

  package var markers: [Marker] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&markers)
  }
}

package struct KafkaWriteTxnMarkersResponse: KafkaResponse {
  package struct Marker: KafkaStruct {
    package var producerId: Int64 = -1
    package var topics: [KafkaTopic<KafkaPartitionResult>] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&producerId)
      field(&topics)
    }
  }

  package var markers: [Marker] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&markers)
  }
}
