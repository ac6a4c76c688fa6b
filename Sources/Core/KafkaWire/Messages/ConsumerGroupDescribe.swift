/// Asks for the members of groups whose partitions the server assigns (KIP-848).
package struct KafkaConsumerGroupDescribeRequest: KafkaRequest {
  package typealias Response = KafkaConsumerGroupDescribeResponse

  package static let api: APIKey = .consumerGroupDescribe

  package var groupIds: [String] = []
  package var includeAuthorizedOperations: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groupIds)
    field(&includeAuthorizedOperations)
  }
}

package struct KafkaConsumerGroupDescribeResponse: KafkaResponse {
  package struct Topic: KafkaStruct {
    package var topicId: KafkaUUID = .zero
    package var topicName: String = ""
    package var partitions: [Int32] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&topicId)
      field(&topicName)
      field(&partitions)
    }
  }

  package struct Assignment: KafkaStruct {
    package var topicPartitions: [Topic] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&topicPartitions)
    }
  }

  package struct Member: KafkaStruct {
    package var memberId: String = ""
    package var instanceId: String?
    package var rackId: String?
    package var memberEpoch: Int32 = 0
    package var clientId: String = ""
    package var clientHost: String = ""
    package var subscribedTopicNames: [String] = []
    package var subscribedTopicRegex: String?
    package var assignment: Assignment = .init()
    package var targetAssignment: Assignment = .init()
    /// 0 for the classic protocol, 1 for that of KIP-848.
    package var memberType: Int8 = -1

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&memberId)
      field(&instanceId)
      field(&rackId)
      field(&memberEpoch)
      field(&clientId)
      field(&clientHost)
      field(&subscribedTopicNames)
      field(&subscribedTopicRegex)
      field(&assignment)
      field(&targetAssignment)
      field(&memberType, 1...)
    }
  }

  package struct Group: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?
    package var groupId: String = ""
    package var groupState: String = ""
    package var groupEpoch: Int32 = 0
    package var assignmentEpoch: Int32 = 0
    package var assignorName: String = ""
    package var members: [Member] = []
    package var authorizedOperations: Int32 = .min

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&errorMessage)
      field(&groupId)
      field(&groupState)
      field(&groupEpoch)
      field(&assignmentEpoch)
      field(&assignorName)
      field(&members)
      field(&authorizedOperations)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var groups: [Group] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&groups)
  }
}
