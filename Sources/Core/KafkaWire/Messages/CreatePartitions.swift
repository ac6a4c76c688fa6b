/// Raises the number of partitions of topics.
package struct KafkaCreatePartitionsRequest: KafkaRequest {
  package typealias Response = KafkaCreatePartitionsResponse

  package struct Topic: KafkaStruct {
    package var name: String = ""
    package var count: Int32 = 0
    package var assignments: [Assignment]?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&count)
      field(&assignments)
    }
  }

  package struct Assignment: KafkaStruct {
    package var brokerIds: [Int32] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&brokerIds)
    }
  }

  package static let api: APIKey = .createPartitions

  package var topics: [Topic] = []
  package var timeoutMs: Int32 = 0
  package var validateOnly: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topics)
    field(&timeoutMs)
    field(&validateOnly)
  }
}

package struct KafkaCreatePartitionsResponse: KafkaResponse {
  package struct Topic: KafkaStruct {
    package var name: String = ""
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&errorCode)
      field(&errorMessage)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var results: [Topic] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&results)
  }
}
