/// Asks for the state and members of groups.
package struct KafkaDescribeGroupsRequest: KafkaRequest {
  package typealias Response = KafkaDescribeGroupsResponse

  package static let api: APIKey = .describeGroups

  package var groups: [String]
  package var includeAuthorizedOperations: Bool

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    groups = try reader.array(version: version)
    includeAuthorizedOperations = try version >= 3 ? reader.bool() : false
  }
}

package struct KafkaDescribeGroupsResponse: KafkaResponse {
  package struct Group: KafkaEncodable {
    package var errorCode: KafkaErrorCode
    package var groupId: String
    package var groupState: String
    package var protocolType: String
    package var protocolData: String
    package var members: [Member]
    package var authorizedOperations: Int32

    package init(
      errorCode: KafkaErrorCode = .none, groupId: String, groupState: String = "",
      protocolType: String = "", protocolData: String = "", members: [Member] = [],
      authorizedOperations: Int32 = .min
    ) {
      self.errorCode = errorCode
      self.groupId = groupId
      self.groupState = groupState
      self.protocolType = protocolType
      self.protocolData = protocolData
      self.members = members
      self.authorizedOperations = authorizedOperations
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int16(errorCode.rawValue)
      writer.string(groupId)
      writer.string(groupState)
      writer.string(protocolType)
      writer.string(protocolData)
      writer.array(members, version: version)
      if version >= 3 { writer.int32(authorizedOperations) }
    }
  }

  package struct Member: KafkaEncodable {
    package var memberId: String
    package var groupInstanceId: String?
    package var clientId: String
    package var clientHost: String
    package var memberMetadata: [UInt8]
    package var memberAssignment: [UInt8]

    package init(
      memberId: String, groupInstanceId: String? = nil, clientId: String, clientHost: String,
      memberMetadata: [UInt8] = [], memberAssignment: [UInt8] = []
    ) {
      self.memberId = memberId
      self.groupInstanceId = groupInstanceId
      self.clientId = clientId
      self.clientHost = clientHost
      self.memberMetadata = memberMetadata
      self.memberAssignment = memberAssignment
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(memberId)
      if version >= 4 { writer.nullableString(groupInstanceId) }
      writer.string(clientId)
      writer.string(clientHost)
      writer.bytes(memberMetadata)
      writer.bytes(memberAssignment)
    }
  }

  package var throttleTimeMs: Int32
  package var groups: [Group]

  package init(throttleTimeMs: Int32 = 0, groups: [Group] = []) {
    self.throttleTimeMs = throttleTimeMs
    self.groups = groups
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 1 { writer.int32(throttleTimeMs) }
    writer.array(groups, version: version)
  }
}
