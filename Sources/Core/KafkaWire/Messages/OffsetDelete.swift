/// Deletes some of a group's offsets.
package struct KafkaOffsetDeleteRequest: KafkaRequest {
  package typealias Response = KafkaOffsetDeleteResponse

  package struct Topic: KafkaDecodable {
    package var name: String
    package var partitions: [Partition]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      name = try reader.string()
      partitions = try reader.array(version: version)
    }
  }

  package struct Partition: KafkaDecodable {
    package var partitionIndex: Int32

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      partitionIndex = try reader.int32()
    }
  }

  package static let api: APIKey = .offsetDelete

  package var groupId: String
  package var topics: [Topic]

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    groupId = try reader.string()
    topics = try reader.array(version: version)
  }
}

package struct KafkaOffsetDeleteResponse: KafkaResponse {
  package struct Topic: KafkaEncodable {
    package var name: String
    package var partitions: [Partition]

    package init(name: String, partitions: [Partition] = []) {
      self.name = name
      self.partitions = partitions
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(name)
      writer.array(partitions, version: version)
    }
  }

  package struct Partition: KafkaEncodable {
    package var partitionIndex: Int32
    package var errorCode: KafkaErrorCode

    package init(partitionIndex: Int32, errorCode: KafkaErrorCode = .none) {
      self.partitionIndex = partitionIndex
      self.errorCode = errorCode
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int32(partitionIndex)
      writer.int16(errorCode.rawValue)
    }
  }

  package var errorCode: KafkaErrorCode
  package var throttleTimeMs: Int32
  package var topics: [Topic]

  package init(errorCode: KafkaErrorCode = .none, throttleTimeMs: Int32 = 0, topics: [Topic] = []) {
    self.errorCode = errorCode
    self.throttleTimeMs = throttleTimeMs
    self.topics = topics
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.int16(errorCode.rawValue)
    writer.int32(throttleTimeMs)
    writer.array(topics, version: version)
  }
}
