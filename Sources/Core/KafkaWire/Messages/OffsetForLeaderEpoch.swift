/// Asks where the records of a leader epoch end (KIP-320).
package struct KafkaOffsetForLeaderEpochRequest: KafkaRequest {
  package typealias Response = KafkaOffsetForLeaderEpochResponse

  package struct Partition: KafkaStruct {
    package var partition: Int32 = 0
    package var currentLeaderEpoch: Int32 = -1
    package var leaderEpoch: Int32 = 0

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partition)
      field(&currentLeaderEpoch, 2...)
      field(&leaderEpoch)
    }
  }

  package static let api: APIKey = .offsetForLeaderEpoch

  package var replicaId: Int32 = -2
  package var topics: [KafkaTopic<Partition>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&replicaId, 3...)
    field(&topics)
  }
}

package struct KafkaOffsetForLeaderEpochResponse: KafkaResponse {
  package struct Partition: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var partition: Int32 = 0
    package var leaderEpoch: Int32 = -1
    package var endOffset: Int64 = -1

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&partition)
      field(&leaderEpoch, 1...)
      field(&endOffset)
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
