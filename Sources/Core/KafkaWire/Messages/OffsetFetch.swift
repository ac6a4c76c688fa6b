/// Reads a group's offsets in `topics`; nil means all topics.
package struct KafkaOffsetFetchRequest: KafkaRequest {
  package typealias Response = KafkaOffsetFetchResponse

  package struct Topic: KafkaDecodable {
    package var name: String
    package var partitionIndexes: [Int32]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      name = try reader.string()
      partitionIndexes = try reader.array(version: version)
    }
  }

  package static let api: APIKey = .offsetFetch

  package var groupId: String
  package var topics: [Topic]?

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    groupId = try reader.string()
    topics = try reader.nullableArray(version: version)
  }
}

package struct KafkaOffsetFetchResponse: KafkaResponse {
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
    package var committedOffset: Int64
    package var committedLeaderEpoch: Int32
    package var metadata: String?
    package var errorCode: KafkaErrorCode

    package init(
      partitionIndex: Int32, committedOffset: Int64 = -1, committedLeaderEpoch: Int32 = -1,
      metadata: String? = nil, errorCode: KafkaErrorCode = .none
    ) {
      self.partitionIndex = partitionIndex
      self.committedOffset = committedOffset
      self.committedLeaderEpoch = committedLeaderEpoch
      self.metadata = metadata
      self.errorCode = errorCode
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int32(partitionIndex)
      writer.int64(committedOffset)
      if version >= 5 { writer.int32(committedLeaderEpoch) }
      writer.nullableString(metadata)
      writer.int16(errorCode.rawValue)
    }
  }

  package var throttleTimeMs: Int32
  package var topics: [Topic]
  package var errorCode: KafkaErrorCode

  package init(throttleTimeMs: Int32 = 0, topics: [Topic] = [], errorCode: KafkaErrorCode = .none) {
    self.throttleTimeMs = throttleTimeMs
    self.topics = topics
    self.errorCode = errorCode
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 3 { writer.int32(throttleTimeMs) }
    writer.array(topics, version: version)
    if version >= 2 { writer.int16(errorCode.rawValue) }
  }
}
