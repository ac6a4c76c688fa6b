/// Reads records from partitions, waiting up to `maxWaitMs` for `minBytes`.
package struct KafkaFetchRequest: KafkaRequest {
  package typealias Response = KafkaFetchResponse

  package struct Partition: KafkaStruct {
    package var partition: Int32 = 0
    package var currentLeaderEpoch: Int32 = -1
    package var fetchOffset: Int64 = 0
    package var lastFetchedEpoch: Int32 = -1
    package var logStartOffset: Int64 = -1
    package var partitionMaxBytes: Int32 = 0

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partition)
      field(&currentLeaderEpoch, 9...)
      field(&fetchOffset)
      field(&lastFetchedEpoch, 12...)
      field(&logStartOffset, 5...)
      field(&partitionMaxBytes)
    }
  }

  package static let api: APIKey = .fetch

  package var replicaId: Int32 = -1
  package var maxWaitMs: Int32 = 0
  package var minBytes: Int32 = 0
  package var maxBytes: Int32 = .max
  package var isolationLevel: Int8 = 0
  package var sessionId: Int32 = 0
  package var sessionEpoch: Int32 = -1
  package var topics: [KafkaFetchTopic<Partition>] = []
  package var forgottenTopicsData: [KafkaFetchTopic<Int32>] = []
  package var rackId: String = ""

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&replicaId, 0...14)
    field(&maxWaitMs)
    field(&minBytes)
    field(&maxBytes, 3...)
    field(&isolationLevel, 4...)
    field(&sessionId, 7...)
    field(&sessionEpoch, 7...)
    field(&topics)
    field(&forgottenTopicsData, 7...)
    field(&rackId, 11...)
  }
}

package struct KafkaFetchResponse: KafkaResponse {
  package struct Partition: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var errorCode: KafkaErrorCode = .none
    package var highWatermark: Int64 = -1
    package var lastStableOffset: Int64 = -1
    package var logStartOffset: Int64 = -1
    package var abortedTransactions: [AbortedTransaction] = []
    package var preferredReadReplica: Int32 = -1
    package var records: [UInt8] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&errorCode)
      field(&highWatermark)
      field(&lastStableOffset, 4...)
      field(&logStartOffset, 5...)
      field(&abortedTransactions, 4...)
      field(&preferredReadReplica, 11...)
      field(&records)
    }
  }

  package struct AbortedTransaction: KafkaStruct {
    package var producerId: Int64 = 0
    package var firstOffset: Int64 = 0

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&producerId)
      field(&firstOffset)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var sessionId: Int32 = 0
  package var responses: [KafkaFetchTopic<Partition>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 1...)
    field(&errorCode, 7...)
    field(&sessionId, 7...)
    field(&responses)
  }
}
