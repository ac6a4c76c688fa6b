/// Asks for the groups that a broker coordinates. An empty filter lets all pass.
package struct KafkaListGroupsRequest: KafkaRequest {
  package typealias Response = KafkaListGroupsResponse

  package static let api: APIKey = .listGroups

  package var statesFilter: [String] = []
  package var typesFilter: [String] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&statesFilter, 4...)
    field(&typesFilter, 5...)
  }
}

package struct KafkaListGroupsResponse: KafkaResponse {
  package struct Group: KafkaStruct {
    package var groupId: String = ""
    package var protocolType: String = ""
    package var groupState: String = ""
    package var groupType: String = ""

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&groupId)
      field(&protocolType)
      field(&groupState, 4...)
      field(&groupType, 5...)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var groups: [Group] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 1...)
    field(&errorCode)
    field(&groups)
  }
}
