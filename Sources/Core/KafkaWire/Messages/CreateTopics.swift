/// Creates topics. A count or factor of -1 means the server's default.
package struct KafkaCreateTopicsRequest: KafkaRequest {
  package typealias Response = KafkaCreateTopicsResponse

  package struct Topic: KafkaStruct {
    package var name: String = ""
    package var numPartitions: Int32 = 0
    package var replicationFactor: Int16 = 0
    package var assignments: [Assignment] = []
    package var configs: [KafkaSetting] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&numPartitions)
      field(&replicationFactor)
      field(&assignments)
      field(&configs)
    }
  }

  package struct Assignment: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var brokerIds: [Int32] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&brokerIds)
    }
  }

  package static let api: APIKey = .createTopics

  package var topics: [Topic] = []
  package var timeoutMs: Int32 = 60_000
  package var validateOnly: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topics)
    field(&timeoutMs)
    field(&validateOnly, 1...)
  }
}

package struct KafkaCreateTopicsResponse: KafkaResponse {
  package struct Topic: KafkaStruct {
    package var name: String = ""
    package var topicId: KafkaUUID = .zero
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?
    package var numPartitions: Int32 = -1
    package var replicationFactor: Int16 = -1
    package var configs: [Config] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&topicId, 7...)
      field(&errorCode)
      field(&errorMessage, 1...)
      field(&numPartitions, 5...)
      field(&replicationFactor, 5...)
      field(&configs, 5...)
    }
  }

  package struct Config: KafkaStruct {
    package var name: String = ""
    package var value: String?
    package var readOnly: Bool = false
    package var configSource: Int8 = -1
    package var isSensitive: Bool = false

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&value)
      field(&readOnly)
      field(&configSource)
      field(&isSensitive)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var topics: [Topic] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 2...)
    field(&topics)
  }
}
