/// Deletes the records below an offset; -1 means the log end.
package struct KafkaDeleteRecordsRequest: KafkaRequest {
  package typealias Response = KafkaDeleteRecordsResponse

  package struct Partition: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var offset: Int64 = 0

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&offset)
    }
  }

  package static let api: APIKey = .deleteRecords

  package var topics: [KafkaTopic<Partition>] = []
  package var timeoutMs: Int32 = 0

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topics)
    field(&timeoutMs)
  }
}

package struct KafkaDeleteRecordsResponse: KafkaResponse {
  package struct Partition: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var lowWatermark: Int64 = -1
    package var errorCode: KafkaErrorCode = .none

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&lowWatermark)
      field(&errorCode)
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
