/// Stores a group's offsets.
package struct KafkaOffsetCommitRequest: KafkaRequest {
  package typealias Response = KafkaOffsetCommitResponse

  package struct Partition: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var committedOffset: Int64 = 0
    package var committedLeaderEpoch: Int32 = -1
    package var commitTimestamp: Int64 = -1
    package var committedMetadata: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&committedOffset)
      field(&committedLeaderEpoch, 6...)
      field(&commitTimestamp, 1...1)
      field(&committedMetadata)
    }
  }

  package static let api: APIKey = .offsetCommit

  package var groupId: String = ""
  package var generationIdOrMemberEpoch: Int32 = -1
  package var memberId: String = ""
  package var groupInstanceId: String?
  package var retentionTimeMs: Int64 = -1
  package var topics: [KafkaTopic<Partition>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groupId)
    field(&generationIdOrMemberEpoch, 1...)
    field(&memberId, 1...)
    field(&groupInstanceId, 7...)
    field(&retentionTimeMs, 2...4)
    field(&topics)
  }
}

package struct KafkaOffsetCommitResponse: KafkaResponse {
  package var throttleTimeMs: Int32 = 0
  package var topics: [KafkaTopic<KafkaPartitionResult>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 3...)
    field(&topics)
  }
}
