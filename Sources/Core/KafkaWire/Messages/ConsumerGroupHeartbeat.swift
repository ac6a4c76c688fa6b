/// Joins a group, stays in it or leaves it (KIP-848). Nil and -1 mean that a field has not changed.
package struct KafkaConsumerGroupHeartbeatRequest: KafkaRequest {
  package typealias Response = KafkaConsumerGroupHeartbeatResponse

  package static let api: APIKey = .consumerGroupHeartbeat

  package var groupId: String = ""
  package var memberId: String = ""
  /// 0 joins, -1 leaves, and -2 leaves for the restart of a static member.
  package var memberEpoch: Int32 = 0
  package var instanceId: String?
  package var rackId: String?
  package var rebalanceTimeoutMs: Int32 = -1
  package var subscribedTopicNames: [String]?
  package var subscribedTopicRegex: String?
  package var serverAssignor: String?
  /// Those that the member owns.
  package var topicPartitions: [KafkaTopicPartitions]?

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groupId)
    field(&memberId)
    field(&memberEpoch)
    field(&instanceId)
    field(&rackId)
    field(&rebalanceTimeoutMs)
    field(&subscribedTopicNames)
    field(&subscribedTopicRegex, 1...)
    field(&serverAssignor)
    field(&topicPartitions)
  }
}

package struct KafkaConsumerGroupHeartbeatResponse: KafkaResponse {
  package struct Assignment: KafkaStruct {
    package var topicPartitions: [KafkaTopicPartitions] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&topicPartitions)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var errorMessage: String?
  package var memberId: String?
  package var memberEpoch: Int32 = 0
  package var heartbeatIntervalMs: Int32 = 0
  package var assignment: Assignment?

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&errorCode)
    field(&errorMessage)
    field(&memberId)
    field(&memberEpoch)
    field(&heartbeatIntervalMs)
    field.nullable(&assignment)
  }
}

/// Some partitions of the topic with an id.
package struct KafkaTopicPartitions: KafkaStruct {
  package var topicId: KafkaUUID = .zero
  package var partitions: [Int32] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topicId)
    field(&partitions)
  }
}
