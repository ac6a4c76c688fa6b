/// Asks where the records of a leader epoch end (KIP-320).
package struct KafkaOffsetForLeaderEpochRequest: KafkaRequest {
  package typealias Response = KafkaOffsetForLeaderEpochResponse

  package struct Topic: KafkaDecodable {
    package var topic: String
    package var partitions: [Partition]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      topic = try reader.string()
      partitions = try reader.array(version: version)
    }
  }

  package struct Partition: KafkaDecodable {
    package var partition: Int32
    package var currentLeaderEpoch: Int32
    package var leaderEpoch: Int32

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      partition = try reader.int32()
      currentLeaderEpoch = try version >= 2 ? reader.int32() : -1
      leaderEpoch = try reader.int32()
    }
  }

  package static let api: APIKey = .offsetForLeaderEpoch

  package var replicaId: Int32
  package var topics: [Topic]

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    replicaId = try version >= 3 ? reader.int32() : -2
    topics = try reader.array(version: version)
  }
}

package struct KafkaOffsetForLeaderEpochResponse: KafkaResponse {
  package struct Topic: KafkaEncodable {
    package var topic: String
    package var partitions: [Partition]

    package init(topic: String, partitions: [Partition] = []) {
      self.topic = topic
      self.partitions = partitions
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(topic)
      writer.array(partitions, version: version)
    }
  }

  package struct Partition: KafkaEncodable {
    package var errorCode: KafkaErrorCode
    package var partition: Int32
    package var leaderEpoch: Int32
    package var endOffset: Int64

    package init(
      errorCode: KafkaErrorCode = .none, partition: Int32, leaderEpoch: Int32 = -1,
      endOffset: Int64 = -1
    ) {
      self.errorCode = errorCode
      self.partition = partition
      self.leaderEpoch = leaderEpoch
      self.endOffset = endOffset
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int16(errorCode.rawValue)
      writer.int32(partition)
      if version >= 1 { writer.int32(leaderEpoch) }
      writer.int64(endOffset)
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
