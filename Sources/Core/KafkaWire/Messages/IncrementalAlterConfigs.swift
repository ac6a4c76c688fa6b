/// Changes single settings. The operations are set (0), delete (1), append (2) and subtract (3).
package struct KafkaIncrementalAlterConfigsRequest: KafkaRequest {
  package typealias Response = KafkaIncrementalAlterConfigsResponse

  package struct Resource: KafkaDecodable {
    package var resourceType: Int8
    package var resourceName: String
    package var configs: [Config]

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      resourceType = try reader.int8()
      resourceName = try reader.string()
      configs = try reader.array(version: version)
    }
  }

  package struct Config: KafkaDecodable {
    package var name: String
    package var configOperation: Int8
    package var value: String?

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      name = try reader.string()
      configOperation = try reader.int8()
      value = try reader.nullableString()
    }
  }

  package static let api: APIKey = .incrementalAlterConfigs

  package var resources: [Resource]
  package var validateOnly: Bool

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    resources = try reader.array(version: version)
    validateOnly = try reader.bool()
  }
}

package struct KafkaIncrementalAlterConfigsResponse: KafkaResponse {
  package struct Resource: KafkaEncodable {
    package var errorCode: KafkaErrorCode
    package var errorMessage: String?
    package var resourceType: Int8
    package var resourceName: String

    package init(
      errorCode: KafkaErrorCode = .none, errorMessage: String? = nil, resourceType: Int8,
      resourceName: String
    ) {
      self.errorCode = errorCode
      self.errorMessage = errorMessage
      self.resourceType = resourceType
      self.resourceName = resourceName
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int16(errorCode.rawValue)
      writer.nullableString(errorMessage)
      writer.int8(resourceType)
      writer.string(resourceName)
    }
  }

  package var throttleTimeMs: Int32
  package var responses: [Resource]

  package init(throttleTimeMs: Int32 = 0, responses: [Resource] = []) {
    self.throttleTimeMs = throttleTimeMs
    self.responses = responses
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.int32(throttleTimeMs)
    writer.array(responses, version: version)
  }
}
