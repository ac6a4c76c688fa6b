/// Deletes topics with their records.
package struct KafkaDeleteTopicsRequest: KafkaRequest {
  package typealias Response = KafkaDeleteTopicsResponse

  package static let api: APIKey = .deleteTopics

  package var topicNames: [String]
  package var timeoutMs: Int32

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    topicNames = try reader.array(version: version)
    timeoutMs = try reader.int32()
  }
}

package struct KafkaDeleteTopicsResponse: KafkaResponse {
  package struct Topic: KafkaEncodable {
    package var name: String
    package var errorCode: KafkaErrorCode

    package init(name: String, errorCode: KafkaErrorCode = .none) {
      self.name = name
      self.errorCode = errorCode
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(name)
      writer.int16(errorCode.rawValue)
    }
  }

  package var throttleTimeMs: Int32
  package var responses: [Topic]

  package init(throttleTimeMs: Int32 = 0, responses: [Topic] = []) {
    self.throttleTimeMs = throttleTimeMs
    self.responses = responses
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 1 { writer.int32(throttleTimeMs) }
    writer.array(responses, version: version)
  }
}
