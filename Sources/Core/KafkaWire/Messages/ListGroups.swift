/// Asks for the groups that a broker coordinates.
package struct KafkaListGroupsRequest: KafkaRequest {
  package typealias Response = KafkaListGroupsResponse

  package static let api: APIKey = .listGroups

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {}
}

package struct KafkaListGroupsResponse: KafkaResponse {
  package struct Group: KafkaEncodable {
    package var groupId: String
    package var protocolType: String

    package init(groupId: String, protocolType: String = "") {
      self.groupId = groupId
      self.protocolType = protocolType
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(groupId)
      writer.string(protocolType)
    }
  }

  package var throttleTimeMs: Int32
  package var errorCode: KafkaErrorCode
  package var groups: [Group]

  package init(throttleTimeMs: Int32 = 0, errorCode: KafkaErrorCode = .none, groups: [Group] = []) {
    self.throttleTimeMs = throttleTimeMs
    self.errorCode = errorCode
    self.groups = groups
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 1 { writer.int32(throttleTimeMs) }
    writer.int16(errorCode.rawValue)
    writer.array(groups, version: version)
  }
}
