/// Deletes some of a group's offsets.
package struct KafkaOffsetDeleteRequest: KafkaRequest {
  package typealias Response = KafkaOffsetDeleteResponse

  package static let api: APIKey = .offsetDelete

  package var groupId: String = ""
  package var topics: [KafkaTopic<KafkaPartition>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groupId)
    field(&topics)
  }
}

package struct KafkaOffsetDeleteResponse: KafkaResponse {
  package var errorCode: KafkaErrorCode = .none
  package var throttleTimeMs: Int32 = 0
  package var topics: [KafkaTopic<KafkaPartitionResult>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&errorCode)
    field(&throttleTimeMs)
    field(&topics)
  }
}
