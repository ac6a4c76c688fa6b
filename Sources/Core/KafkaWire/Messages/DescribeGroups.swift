/// Asks for the state and members of groups.
package struct KafkaDescribeGroupsRequest: KafkaRequest {
  package typealias Response = KafkaDescribeGroupsResponse

  package static let api: APIKey = .describeGroups

  package var groups: [String] = []
  package var includeAuthorizedOperations: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&groups)
    field(&includeAuthorizedOperations, 3...)
  }
}

package struct KafkaDescribeGroupsResponse: KafkaResponse {
  package struct Group: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?
    package var groupId: String = ""
    package var groupState: String = ""
    package var protocolType: String = ""
    package var protocolData: String = ""
    package var members: [Member] = []
    package var authorizedOperations: Int32 = .min

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&errorMessage, 6...)
      field(&groupId)
      field(&groupState)
      field(&protocolType)
      field(&protocolData)
      field(&members)
      field(&authorizedOperations, 3...)
    }
  }

  package struct Member: KafkaStruct {
    package var memberId: String = ""
    package var groupInstanceId: String?
    package var clientId: String = ""
    package var clientHost: String = ""
    package var memberMetadata: [UInt8] = []
    package var memberAssignment: [UInt8] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&memberId)
      field(&groupInstanceId, 4...)
      field(&clientId)
      field(&clientHost)
      field(&memberMetadata)
      field(&memberAssignment)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var groups: [Group] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 1...)
    field(&groups)
  }
}
