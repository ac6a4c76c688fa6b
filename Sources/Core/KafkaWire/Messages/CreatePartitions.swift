/// Raises the number of partitions of topics.
package struct KafkaCreatePartitionsRequest: KafkaRequest {
  package typealias Response = KafkaCreatePartitionsResponse

  package struct Topic: KafkaDecodable {
    package var name: String
    package var count: Int32
    package var assignments: [Assignment]?

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      name = try reader.string()
      count = try reader.int32()
      assignments = try reader.nullableArray(version: version)
    }
  }

  package struct Assignment: KafkaDecodable {
    package var brokerIds: [Int32]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      brokerIds = try reader.array(version: version)
    }
  }

  package static let api: APIKey = .createPartitions

  package var topics: [Topic]
  package var timeoutMs: Int32
  package var validateOnly: Bool

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    topics = try reader.array(version: version)
    timeoutMs = try reader.int32()
    validateOnly = try reader.bool()
  }
}

package struct KafkaCreatePartitionsResponse: KafkaResponse {
  package struct Topic: KafkaEncodable {
    package var name: String
    package var errorCode: KafkaErrorCode
    package var errorMessage: String?

    package init(name: String, errorCode: KafkaErrorCode = .none, errorMessage: String? = nil) {
      self.name = name
      self.errorCode = errorCode
      self.errorMessage = errorMessage
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(name)
      writer.int16(errorCode.rawValue)
      writer.nullableString(errorMessage)
    }
  }

  package var throttleTimeMs: Int32
  package var results: [Topic]

  package init(throttleTimeMs: Int32 = 0, results: [Topic] = []) {
    self.throttleTimeMs = throttleTimeMs
    self.results = results
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.int32(throttleTimeMs)
    writer.array(results, version: version)
  }
}
