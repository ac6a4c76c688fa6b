/// Asks which requests and versions the server supports.
package struct KafkaApiVersionsRequest: KafkaRequest {
  package typealias Response = KafkaApiVersionsResponse

  package static let api: APIKey = .apiVersions

  package var clientSoftwareName: String
  package var clientSoftwareVersion: String

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    clientSoftwareName = try version >= 3 ? reader.string() : ""
    clientSoftwareVersion = try version >= 3 ? reader.string() : ""
    try reader.skipTaggedFields()
  }
}

package struct KafkaApiVersionsResponse: KafkaResponse {
  package struct VersionRange: KafkaEncodable {
    package var apiKey: Int16
    package var minVersion: Int16
    package var maxVersion: Int16

    package init(apiKey: Int16, minVersion: Int16, maxVersion: Int16) {
      self.apiKey = apiKey
      self.minVersion = minVersion
      self.maxVersion = maxVersion
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int16(apiKey)
      writer.int16(minVersion)
      writer.int16(maxVersion)
      writer.noTaggedFields()
    }
  }

  package var errorCode: KafkaErrorCode
  package var apiKeys: [VersionRange]
  package var throttleTimeMs: Int32

  package init(
    errorCode: KafkaErrorCode = .none, apiKeys: [VersionRange] = [], throttleTimeMs: Int32 = 0
  ) {
    self.errorCode = errorCode
    self.apiKeys = apiKeys
    self.throttleTimeMs = throttleTimeMs
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.int16(errorCode.rawValue)
    writer.array(apiKeys, version: version)
    if version >= 1 { writer.int32(throttleTimeMs) }
    writer.noTaggedFields()
  }
}
