/// Removes `memberId` from a group or, from version 3, `members`.
package struct KafkaLeaveGroupRequest: KafkaRequest {
  package typealias Response = KafkaLeaveGroupResponse

  package struct Member: KafkaDecodable {
    package var memberId: String
    package var groupInstanceId: String?

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      memberId = try reader.string()
      groupInstanceId = try reader.nullableString()
    }
  }

  package static let api: APIKey = .leaveGroup

  package var groupId: String
  package var memberId: String
  package var members: [Member]

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    groupId = try reader.string()
    memberId = try version <= 2 ? reader.string() : ""
    members = try version >= 3 ? reader.array(version: version) : []
  }
}

package struct KafkaLeaveGroupResponse: KafkaResponse {
  package struct Member: KafkaEncodable {
    package var memberId: String
    package var groupInstanceId: String?
    package var errorCode: KafkaErrorCode

    package init(
      memberId: String, groupInstanceId: String? = nil, errorCode: KafkaErrorCode = .none
    ) {
      self.memberId = memberId
      self.groupInstanceId = groupInstanceId
      self.errorCode = errorCode
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(memberId)
      writer.nullableString(groupInstanceId)
      writer.int16(errorCode.rawValue)
    }
  }

  package var throttleTimeMs: Int32
  package var errorCode: KafkaErrorCode
  package var members: [Member]

  package init(throttleTimeMs: Int32 = 0, errorCode: KafkaErrorCode = .none, members: [Member] = [])
  {
    self.throttleTimeMs = throttleTimeMs
    self.errorCode = errorCode
    self.members = members
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 1 { writer.int32(throttleTimeMs) }
    writer.int16(errorCode.rawValue)
    if version >= 3 { writer.array(members, version: version) }
  }
}
