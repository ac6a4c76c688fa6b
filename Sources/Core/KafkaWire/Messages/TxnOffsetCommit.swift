/// Stores offsets that a group gets if the transaction commits.
package struct KafkaTxnOffsetCommitRequest: KafkaRequest {
  package typealias Response = KafkaTxnPartitionsResponse

  /// Has the fields of OffsetCommit, in other versions.
  package struct Partition: KafkaStruct {
    package var offset: KafkaOffsetCommitRequest.Partition = KafkaOffsetCommitRequest.Partition()

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&offset.partitionIndex)
      field(&offset.committedOffset)
      field(&offset.committedLeaderEpoch, 2...)
      field(&offset.committedMetadata)
    }
  }

  package static let api: APIKey = .txnOffsetCommit

  package var transactionalId: String = ""
  package var groupId: String = ""
  package var producerId: Int64 = -1
  package var producerEpoch: Int16 = -1
  package var generationId: Int32 = -1
  package var memberId: String = ""
  package var groupInstanceId: String?
  package var topics: [KafkaTopic<Partition>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&transactionalId)
    field(&groupId)
    field(&producerId)
    field(&producerEpoch)
    field(&generationId, 3...)
    field(&memberId, 3...)
    field(&groupInstanceId, 3...)
    field(&topics)
  }
}
