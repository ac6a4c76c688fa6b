/// Deletes topics with their records.
package struct KafkaDeleteTopicsRequest: KafkaRequest {
  package typealias Response = KafkaDeleteTopicsResponse

  package struct Topic: KafkaStruct {
    package var name: String?
    package var topicId: KafkaUUID = .zero

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&topicId)
    }
  }

  package static let api: APIKey = .deleteTopics

  package var topics: [Topic] = []
  package var topicNames: [String] = []
  package var timeoutMs: Int32 = 0

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topics, 6...)
    field(&topicNames, 0...5)
    field(&timeoutMs)
  }
}

package struct KafkaDeleteTopicsResponse: KafkaResponse {
  package struct Topic: KafkaStruct {
    package var name: String?
    package var topicId: KafkaUUID = .zero
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&topicId, 6...)
      field(&errorCode)
      field(&errorMessage, 5...)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var responses: [Topic] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 1...)
    field(&responses)
  }
}
