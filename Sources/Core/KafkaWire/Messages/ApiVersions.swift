/// Asks which requests and versions the server supports.
package struct KafkaApiVersionsRequest: KafkaRequest {
  package typealias Response = KafkaApiVersionsResponse

  package static let api: APIKey = .apiVersions

  package var clientSoftwareName: String = ""
  package var clientSoftwareVersion: String = ""

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&clientSoftwareName, 3...)
    field(&clientSoftwareVersion, 3...)
  }
}

package struct KafkaApiVersionsResponse: KafkaResponse {
  package struct VersionRange: KafkaStruct {
    package var apiKey: Int16 = 0
    package var minVersion: Int16 = 0
    package var maxVersion: Int16 = 0

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&apiKey)
      field(&minVersion)
      field(&maxVersion)
    }
  }

  package var errorCode: KafkaErrorCode = .none
  package var apiKeys: [VersionRange] = []
  package var throttleTimeMs: Int32 = 0

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&errorCode)
    field(&apiKeys)
    field(&throttleTimeMs, 1...)
  }
}
