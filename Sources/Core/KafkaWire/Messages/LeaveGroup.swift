/// Removes `memberId` from a group or, from version 3, `members`.
package struct KafkaLeaveGroupRequest: KafkaRequest {
  package typealias Response = KafkaLeaveGroupResponse

  package struct Member: KafkaStruct {
    package var memberId: String = ""
    package var groupInstanceId: String?
    package var reason: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&memberId)
      field(&groupInstanceId)
      field(&reason, 5...)
    }
  }

  package static let api: APIKey = .leaveGroup

  package var groupId: String = ""
  package var memberId: String = ""
  package var members: [Member] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groupId)
    field(&memberId, 0...2)
    field(&members, 3...)
  }
}

package struct KafkaLeaveGroupResponse: KafkaResponse {
  package struct Member: KafkaStruct {
    package var memberId: String = ""
    package var groupInstanceId: String?
    package var errorCode: KafkaErrorCode = .none

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&memberId)
      field(&groupInstanceId)
      field(&errorCode)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var members: [Member] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 1...)
    field(&errorCode)
    field(&members, 3...)
  }
}
