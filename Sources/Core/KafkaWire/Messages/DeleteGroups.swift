/// Deletes empty groups with their offsets.
package struct KafkaDeleteGroupsRequest: KafkaRequest {
  package typealias Response = KafkaDeleteGroupsResponse

  package static let api: APIKey = .deleteGroups

  package var groupsNames: [String]

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    groupsNames = try reader.array(version: version)
  }
}

package struct KafkaDeleteGroupsResponse: KafkaResponse {
  package struct Group: KafkaEncodable {
    package var groupId: String
    package var errorCode: KafkaErrorCode

    package init(groupId: String, errorCode: KafkaErrorCode = .none) {
      self.groupId = groupId
      self.errorCode = errorCode
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(groupId)
      writer.int16(errorCode.rawValue)
    }
  }

  package var throttleTimeMs: Int32
  package var results: [Group]

  package init(throttleTimeMs: Int32 = 0, results: [Group] = []) {
    self.throttleTimeMs = throttleTimeMs
    self.results = results
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.int32(throttleTimeMs)
    writer.array(results, version: version)
  }
}
