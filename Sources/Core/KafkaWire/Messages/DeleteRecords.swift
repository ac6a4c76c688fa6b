/// Deletes the records below an offset; -1 means the log end.
package struct KafkaDeleteRecordsRequest: KafkaRequest {
  package typealias Response = KafkaDeleteRecordsResponse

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
    package var offset: Int64

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      partitionIndex = try reader.int32()
      offset = try reader.int64()
    }
  }

  package static let api: APIKey = .deleteRecords

  package var topics: [Topic]
  package var timeoutMs: Int32

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    topics = try reader.array(version: version)
    timeoutMs = try reader.int32()
  }
}

package struct KafkaDeleteRecordsResponse: KafkaResponse {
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
    package var lowWatermark: Int64
    package var errorCode: KafkaErrorCode

    package init(partitionIndex: Int32, lowWatermark: Int64 = -1, errorCode: KafkaErrorCode = .none)
    {
      self.partitionIndex = partitionIndex
      self.lowWatermark = lowWatermark
      self.errorCode = errorCode
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int32(partitionIndex)
      writer.int64(lowWatermark)
      writer.int16(errorCode.rawValue)
    }
  }

  package var throttleTimeMs: Int32
  package var topics: [Topic]

  package init(throttleTimeMs: Int32 = 0, topics: [Topic] = []) {
    self.throttleTimeMs = throttleTimeMs
    self.topics = topics
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.int32(throttleTimeMs)
    writer.array(topics, version: version)
  }
}
