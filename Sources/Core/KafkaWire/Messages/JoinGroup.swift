/// Joins a group's next generation.
package struct KafkaJoinGroupRequest: KafkaRequest {
  package typealias Response = KafkaJoinGroupResponse

  package struct GroupProtocol: KafkaDecodable {
    package var name: String
    package var metadata: [UInt8]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      name = try reader.string()
      metadata = try reader.bytes()
    }
  }

  package static let api: APIKey = .joinGroup

  package var groupId: String
  package var sessionTimeoutMs: Int32
  package var rebalanceTimeoutMs: Int32
  package var memberId: String
  package var groupInstanceId: String?
  package var protocolType: String
  package var protocols: [GroupProtocol]

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    groupId = try reader.string()
    sessionTimeoutMs = try reader.int32()
    rebalanceTimeoutMs = try version >= 1 ? reader.int32() : -1
    memberId = try reader.string()
    groupInstanceId = try version >= 5 ? reader.nullableString() : nil
    protocolType = try reader.string()
    protocols = try reader.array(version: version)
  }
}

package struct KafkaJoinGroupResponse: KafkaResponse {
  package struct Member: KafkaEncodable {
    package var memberId: String
    package var groupInstanceId: String?
    package var metadata: [UInt8]

    package init(memberId: String, groupInstanceId: String? = nil, metadata: [UInt8] = []) {
      self.memberId = memberId
      self.groupInstanceId = groupInstanceId
      self.metadata = metadata
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(memberId)
      if version >= 5 { writer.nullableString(groupInstanceId) }
      writer.bytes(metadata)
    }
  }

  package var throttleTimeMs: Int32
  package var errorCode: KafkaErrorCode
  package var generationId: Int32
  package var protocolName: String
  package var leader: String
  package var memberId: String
  package var members: [Member]

  package init(
    throttleTimeMs: Int32 = 0, errorCode: KafkaErrorCode = .none, generationId: Int32 = -1,
    protocolName: String = "", leader: String = "", memberId: String = "", members: [Member] = []
  ) {
    self.throttleTimeMs = throttleTimeMs
    self.errorCode = errorCode
    self.generationId = generationId
    self.protocolName = protocolName
    self.leader = leader
    self.memberId = memberId
    self.members = members
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 2 { writer.int32(throttleTimeMs) }
    writer.int16(errorCode.rawValue)
    writer.int32(generationId)
    writer.string(protocolName)
    writer.string(leader)
    writer.string(memberId)
    writer.array(members, version: version)
  }
}
