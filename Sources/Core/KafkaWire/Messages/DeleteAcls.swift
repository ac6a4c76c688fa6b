/// Removes the access rules that match filters.
package struct KafkaDeleteAclsRequest: KafkaRequest {
  package typealias Response = KafkaDeleteAclsResponse

  package static let api: APIKey = .deleteAcls

  package var filters: [KafkaAclFilter] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&filters)
  }
}

package struct KafkaDeleteAclsResponse: KafkaResponse {
  package struct Outcome: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?
    package var matchingAcls: [Match] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&errorMessage)
      field(&matchingAcls)
    }
  }

  package struct Match: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?
    package var acl: KafkaAcl = .init()

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&errorMessage)
      acl.fields(&field)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var filterResults: [Outcome] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&filterResults)
  }
}

/// A filter has the fields of DescribeAcls.
package typealias KafkaAclFilter = KafkaDescribeAclsRequest
