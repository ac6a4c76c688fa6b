/// Finds the offset for a timestamp; -1 means the log end and -2 the log start.
package struct KafkaListOffsetsRequest: KafkaRequest {
  package typealias Response = KafkaListOffsetsResponse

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
    package var currentLeaderEpoch: Int32
    package var timestamp: Int64
    package var maxNumOffsets: Int32

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      partitionIndex = try reader.int32()
      currentLeaderEpoch = try version >= 4 ? reader.int32() : -1
      timestamp = try reader.int64()
      maxNumOffsets = try version == 0 ? reader.int32() : 1
    }
  }

  package static let api: APIKey = .listOffsets

  package var replicaId: Int32
  package var isolationLevel: Int8
  package var topics: [Topic]

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    replicaId = try reader.int32()
    isolationLevel = try version >= 2 ? reader.int8() : 0
    topics = try reader.array(version: version)
  }
}

package struct KafkaListOffsetsResponse: KafkaResponse {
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
    package var oldStyleOffsets: [Int64]
    package var timestamp: Int64
    package var offset: Int64
    package var leaderEpoch: Int32

    package init(
      partitionIndex: Int32, errorCode: KafkaErrorCode = .none, oldStyleOffsets: [Int64] = [],
      timestamp: Int64 = -1, offset: Int64 = -1, leaderEpoch: Int32 = -1
    ) {
      self.partitionIndex = partitionIndex
      self.errorCode = errorCode
      self.oldStyleOffsets = oldStyleOffsets
      self.timestamp = timestamp
      self.offset = offset
      self.leaderEpoch = leaderEpoch
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int32(partitionIndex)
      writer.int16(errorCode.rawValue)
      if version == 0 { writer.array(oldStyleOffsets, version: version) }
      if version >= 1 { writer.int64(timestamp) }
      if version >= 1 { writer.int64(offset) }
      if version >= 4 { writer.int32(leaderEpoch) }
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
