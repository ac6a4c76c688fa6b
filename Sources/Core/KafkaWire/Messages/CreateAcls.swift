/// Stores access rules.
package struct KafkaCreateAclsRequest: KafkaRequest {
  package typealias Response = KafkaCreateAclsResponse

  package static let api: APIKey = .createAcls

  package var creations: [KafkaAcl] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&creations)
  }
}

package struct KafkaCreateAclsResponse: KafkaResponse {
  package struct Outcome: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&errorMessage)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var results: [Outcome] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&results)
  }
}

/// An entry for the resources that match a pattern.
package struct KafkaAcl: KafkaStruct {
  package var resourceType: Int8 = 0
  package var resourceName: String = ""
  package var patternType: Int8 = 3
  package var entry: KafkaAclEntry = .init()

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&resourceType)
    field(&resourceName)
    field(&patternType, 1...)
    entry.fields(&field)
  }
}

/// Allows or denies one principal one operation.
package struct KafkaAclEntry: KafkaStruct {
  package var principal: String = ""
  package var host: String = ""
  package var operation: Int8 = 0
  package var permissionType: Int8 = 0

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&principal)
    field(&host)
    field(&operation)
    field(&permissionType)
  }
}
