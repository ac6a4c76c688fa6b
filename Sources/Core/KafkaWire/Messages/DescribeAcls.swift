/// Asks for the access rules that match a filter. Nil, or the number 1, matches all.
package struct KafkaDescribeAclsRequest: KafkaRequest {
  package typealias Response = KafkaDescribeAclsResponse

  package static let api: APIKey = .describeAcls

  package var resourceTypeFilter: Int8 = 0
  package var resourceNameFilter: String?
  package var patternTypeFilter: Int8 = 3
  package var principalFilter: String?
  package var hostFilter: String?
  package var operation: Int8 = 0
  package var permissionType: Int8 = 0

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&resourceTypeFilter)
    field(&resourceNameFilter)
    field(&patternTypeFilter, 1...)
    field(&principalFilter)
    field(&hostFilter)
    field(&operation)
    field(&permissionType)
  }
}

package struct KafkaDescribeAclsResponse: KafkaResponse {
  package struct Resource: KafkaStruct {
    package var resourceType: Int8 = 0
    package var resourceName: String = ""
    package var patternType: Int8 = 3
    package var acls: [KafkaAclEntry] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&resourceType)
      field(&resourceName)
      field(&patternType, 1...)
      field(&acls)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var errorMessage: String?
  package var resources: [Resource] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&errorCode)
    field(&errorMessage)
    field(&resources)
  }
}
