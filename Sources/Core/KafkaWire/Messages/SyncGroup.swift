/// Asks for a member's assignment. The group's leader supplies all assignments.
package struct KafkaSyncGroupRequest: KafkaRequest {
  package typealias Response = KafkaSyncGroupResponse

  package struct Assignment: KafkaDecodable {
    package var memberId: String
    package var assignment: [UInt8]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      memberId = try reader.string()
      assignment = try reader.bytes()
    }
  }

  package static let api: APIKey = .syncGroup

  package var groupId: String
  package var generationId: Int32
  package var memberId: String
  package var groupInstanceId: String?
  package var assignments: [Assignment]

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    groupId = try reader.string()
    generationId = try reader.int32()
    memberId = try reader.string()
    groupInstanceId = try version >= 3 ? reader.nullableString() : nil
    assignments = try reader.array(version: version)
  }
}

package struct KafkaSyncGroupResponse: KafkaResponse {
  package var throttleTimeMs: Int32
  package var errorCode: KafkaErrorCode
  package var assignment: [UInt8]

  package init(
    throttleTimeMs: Int32 = 0, errorCode: KafkaErrorCode = .none, assignment: [UInt8] = []
  ) {
    self.throttleTimeMs = throttleTimeMs
    self.errorCode = errorCode
    self.assignment = assignment
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 1 { writer.int32(throttleTimeMs) }
    writer.int16(errorCode.rawValue)
    writer.bytes(assignment)
  }
}
