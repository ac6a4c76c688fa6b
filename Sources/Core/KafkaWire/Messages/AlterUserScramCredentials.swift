/// Sets and removes passwords, each for one user and mechanism.
package struct KafkaAlterUserScramCredentialsRequest: KafkaRequest {
  package typealias Response = KafkaAlterUserScramCredentialsResponse

  package struct Deletion: KafkaStruct {
    package var name: String = ""
    /// 1 for SCRAM-SHA-256, 2 for SCRAM-SHA-512.
    package var mechanism: Int8 = 0

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&mechanism)
    }
  }

  package struct Upsertion: KafkaStruct {
    package var name: String = ""
    /// 1 for SCRAM-SHA-256, 2 for SCRAM-SHA-512.
    package var mechanism: Int8 = 0
    package var iterations: Int32 = 0
    package var salt: [UInt8] = []
    package var saltedPassword: [UInt8] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&mechanism)
      field(&iterations)
      field(&salt)
      field(&saltedPassword)
    }
  }

  package static let api: APIKey = .alterUserScramCredentials

  package var deletions: [Deletion] = []
  package var upsertions: [Upsertion] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&deletions)
    field(&upsertions)
  }
}

package struct KafkaAlterUserScramCredentialsResponse: KafkaResponse {
  package struct User: KafkaStruct {
    package var user: String = ""
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&user)
      field(&errorCode)
      field(&errorMessage)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var results: [User] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&results)
  }
}
