/// Asks by which mechanisms users can log in. Without names, it asks about all users.
package struct KafkaDescribeUserScramCredentialsRequest: KafkaRequest {
  package typealias Response = KafkaDescribeUserScramCredentialsResponse

  package static let api: APIKey = .describeUserScramCredentials

  package var users: [KafkaName]?

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&users)
  }
}

package struct KafkaDescribeUserScramCredentialsResponse: KafkaResponse {
  package struct User: KafkaStruct {
    package var user: String = ""
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?
    package var credentialInfos: [Credential] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&user)
      field(&errorCode)
      field(&errorMessage)
      field(&credentialInfos)
    }
  }

  package struct Credential: KafkaStruct {
    /// 1 for SCRAM-SHA-256, 2 for SCRAM-SHA-512.
    package var mechanism: Int8 = 0
    package var iterations: Int32 = 0

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&mechanism)
      field(&iterations)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var errorMessage: String?
  package var results: [User] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&errorCode)
    field(&errorMessage)
    field(&results)
  }
}
