/// Renews a member's session.
package struct KafkaHeartbeatRequest: KafkaRequest {
  package typealias Response = KafkaHeartbeatResponse

  package static let api: APIKey = .heartbeat

  package var groupId: String = ""
  package var generationId: Int32 = 0
  package var memberId: String = ""
  package var groupInstanceId: String?

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groupId)
    field(&generationId)
    field(&memberId)
    field(&groupInstanceId, 3...)
  }
}

package struct KafkaHeartbeatResponse: KafkaResponse {
  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 1...)
    field(&errorCode)
  }
}
