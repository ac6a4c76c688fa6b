/// Finds the offset for a timestamp. Negative ones name an end of the log, or its highest timestamp.
package struct KafkaListOffsetsRequest: KafkaRequest {
  package typealias Response = KafkaListOffsetsResponse

  package struct Partition: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var currentLeaderEpoch: Int32 = -1
    package var timestamp: Int64 = 0
    package var maxNumOffsets: Int32 = 1

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&currentLeaderEpoch, 4...)
      field(&timestamp)
      field(&maxNumOffsets, 0...0)
    }
  }

  package static let api: APIKey = .listOffsets

  package var replicaId: Int32 = 0
  package var isolationLevel: Int8 = 0
  package var topics: [KafkaTopic<Partition>] = []
  package var timeoutMs: Int32 = 0

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&replicaId)
    field(&isolationLevel, 2...)
    field(&topics)
    field(&timeoutMs, 10...)
  }
}

package struct KafkaListOffsetsResponse: KafkaResponse {
  package struct Partition: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var errorCode: KafkaErrorCode = .none
    package var oldStyleOffsets: [Int64] = []
    package var timestamp: Int64 = -1
    package var offset: Int64 = -1
    package var leaderEpoch: Int32 = -1

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&errorCode)
      field(&oldStyleOffsets, 0...0)
      field(&timestamp, 1...)
      field(&offset, 1...)
      field(&leaderEpoch, 4...)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var topics: [KafkaTopic<Partition>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 2...)
    field(&topics)
  }
}
