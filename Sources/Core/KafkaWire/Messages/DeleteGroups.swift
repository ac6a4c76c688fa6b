/// Deletes empty groups with their offsets.
package struct KafkaDeleteGroupsRequest: KafkaRequest {
  package typealias Response = KafkaDeleteGroupsResponse

  package static let api: APIKey = .deleteGroups

  package var groupsNames: [String] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groupsNames)
  }
}

package struct KafkaDeleteGroupsResponse: KafkaResponse {
  package struct Group: KafkaStruct {
    package var groupId: String = ""
    package var errorCode: KafkaErrorCode = .none

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&groupId)
      field(&errorCode)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var results: [Group] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&results)
  }
}
