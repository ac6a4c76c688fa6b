/// Asks for a member's assignment. The group's leader supplies all assignments.
package struct KafkaSyncGroupRequest: KafkaRequest {
  package typealias Response = KafkaSyncGroupResponse

  package struct Assignment: KafkaStruct {
    package var memberId: String = ""
    package var assignment: [UInt8] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&memberId)
      field(&assignment)
    }
  }

  package static let api: APIKey = .syncGroup

  package var groupId: String = ""
  package var generationId: Int32 = 0
  package var memberId: String = ""
  package var groupInstanceId: String?
  package var protocolType: String?
  package var protocolName: String?
  package var assignments: [Assignment] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groupId)
    field(&generationId)
    field(&memberId)
    field(&groupInstanceId, 3...)
    field(&protocolType, 5...)
    field(&protocolName, 5...)
    field(&assignments)
  }
}

package struct KafkaSyncGroupResponse: KafkaResponse {
  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var protocolType: String?
  package var protocolName: String?
  package var assignment: [UInt8] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 1...)
    field(&errorCode)
    field(&protocolType, 5...)
    field(&protocolName, 5...)
    field(&assignment)
  }
}
