/// Renews a member's session.
package struct KafkaHeartbeatRequest: KafkaRequest {
  package typealias Response = KafkaHeartbeatResponse

  package static let api: APIKey = .heartbeat

  package var groupId: String
  package var generationId: Int32
  package var memberId: String
  package var groupInstanceId: String?

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    groupId = try reader.string()
    generationId = try reader.int32()
    memberId = try reader.string()
    groupInstanceId = try version >= 3 ? reader.nullableString() : nil
  }
}

package struct KafkaHeartbeatResponse: KafkaResponse {
  package var throttleTimeMs: Int32
  package var errorCode: KafkaErrorCode

  package init(throttleTimeMs: Int32 = 0, errorCode: KafkaErrorCode = .none) {
    self.throttleTimeMs = throttleTimeMs
    self.errorCode = errorCode
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 1 { writer.int32(throttleTimeMs) }
    writer.int16(errorCode.rawValue)
  }
}
