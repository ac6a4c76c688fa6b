/// Stores a group's offsets.
package struct KafkaOffsetCommitRequest: KafkaRequest {
  package typealias Response = KafkaOffsetCommitResponse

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
    package var committedOffset: Int64
    package var committedLeaderEpoch: Int32
    package var commitTimestamp: Int64
    package var committedMetadata: String?

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      partitionIndex = try reader.int32()
      committedOffset = try reader.int64()
      committedLeaderEpoch = try version >= 6 ? reader.int32() : -1
      commitTimestamp = try version == 1 ? reader.int64() : -1
      committedMetadata = try reader.nullableString()
    }
  }

  package static let api: APIKey = .offsetCommit

  package var groupId: String
  package var generationIdOrMemberEpoch: Int32
  package var memberId: String
  package var groupInstanceId: String?
  package var retentionTimeMs: Int64
  package var topics: [Topic]

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    groupId = try reader.string()
    generationIdOrMemberEpoch = try version >= 1 ? reader.int32() : -1
    memberId = try version >= 1 ? reader.string() : ""
    groupInstanceId = try version >= 7 ? reader.nullableString() : nil
    retentionTimeMs = try (2...4).contains(version) ? reader.int64() : -1
    topics = try reader.array(version: version)
  }
}

package struct KafkaOffsetCommitResponse: KafkaResponse {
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

  package var throttleTimeMs: Int32
  package var topics: [Topic]

  package init(throttleTimeMs: Int32 = 0, topics: [Topic] = []) {
    self.throttleTimeMs = throttleTimeMs
    self.topics = topics
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 3 { writer.int32(throttleTimeMs) }
    writer.array(topics, version: version)
  }
}
