/// Joins a group's next generation.
package struct KafkaJoinGroupRequest: KafkaRequest {
  package typealias Response = KafkaJoinGroupResponse

  package struct GroupProtocol: KafkaStruct {
    package var name: String = ""
    package var metadata: [UInt8] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&metadata)
    }
  }

  package static let api: APIKey = .joinGroup

  package var groupId: String = ""
  package var sessionTimeoutMs: Int32 = 0
  package var rebalanceTimeoutMs: Int32 = -1
  package var memberId: String = ""
  package var groupInstanceId: String?
  package var protocolType: String = ""
  package var protocols: [GroupProtocol] = []
  package var reason: String?

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groupId)
    field(&sessionTimeoutMs)
    field(&rebalanceTimeoutMs, 1...)
    field(&memberId)
    field(&groupInstanceId, 5...)
    field(&protocolType)
    field(&protocols)
    field(&reason, 8...)
  }
}

package struct KafkaJoinGroupResponse: KafkaResponse {
  package struct Member: KafkaStruct {
    package var memberId: String = ""
    package var groupInstanceId: String?
    package var metadata: [UInt8] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&memberId)
      field(&groupInstanceId, 5...)
      field(&metadata)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var generationId: Int32 = -1
  package var protocolType: String?
  package var protocolName: String = ""
  package var leader: String = ""
  package var skipAssignment: Bool = false
  package var memberId: String = ""
  package var members: [Member] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 2...)
    field(&errorCode)
    field(&generationId)
    field(&protocolType, 7...)
    field(&protocolName)
    field(&leader)
    field(&skipAssignment, 9...)
    field(&memberId)
    field(&members)
  }
}
