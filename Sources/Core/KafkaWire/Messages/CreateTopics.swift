/// Creates topics. A count or factor of -1 means the server's default.
package struct KafkaCreateTopicsRequest: KafkaRequest {
  package typealias Response = KafkaCreateTopicsResponse

  package struct Topic: KafkaDecodable {
    package var name: String
    package var numPartitions: Int32
    package var replicationFactor: Int16
    package var assignments: [Assignment]
    package var configs: [Config]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      name = try reader.string()
      numPartitions = try reader.int32()
      replicationFactor = try reader.int16()
      assignments = try reader.array(version: version)
      configs = try reader.array(version: version)
    }
  }

  package struct Assignment: KafkaDecodable {
    package var partitionIndex: Int32
    package var brokerIds: [Int32]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      partitionIndex = try reader.int32()
      brokerIds = try reader.array(version: version)
    }
  }

  package struct Config: KafkaDecodable {
    package var name: String
    package var value: String?

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      name = try reader.string()
      value = try reader.nullableString()
    }
  }

  package static let api: APIKey = .createTopics

  package var topics: [Topic]
  package var timeoutMs: Int32
  package var validateOnly: Bool

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    topics = try reader.array(version: version)
    timeoutMs = try reader.int32()
    validateOnly = try version >= 1 ? reader.bool() : false
  }
}

package struct KafkaCreateTopicsResponse: KafkaResponse {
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
      if version >= 1 { writer.nullableString(errorMessage) }
    }
  }

  package var throttleTimeMs: Int32
  package var topics: [Topic]

  package init(throttleTimeMs: Int32 = 0, topics: [Topic] = []) {
    self.throttleTimeMs = throttleTimeMs
    self.topics = topics
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 2 { writer.int32(throttleTimeMs) }
    writer.array(topics, version: version)
  }
}
