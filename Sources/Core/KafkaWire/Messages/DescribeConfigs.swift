/// Reads the settings of topics (resource type 2) or brokers (4).
package struct KafkaDescribeConfigsRequest: KafkaRequest {
  package typealias Response = KafkaDescribeConfigsResponse

  package struct Resource: KafkaDecodable {
    package var resourceType: Int8
    package var resourceName: String
    package var configurationKeys: [String]?

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      resourceType = try reader.int8()
      resourceName = try reader.string()
      configurationKeys = try reader.nullableArray(version: version)
    }
  }

  package static let api: APIKey = .describeConfigs

  package var resources: [Resource]
  package var includeSynonyms: Bool
  package var includeDocumentation: Bool

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    resources = try reader.array(version: version)
    includeSynonyms = try version >= 1 ? reader.bool() : false
    includeDocumentation = try version >= 3 ? reader.bool() : false
  }
}

package struct KafkaDescribeConfigsResponse: KafkaResponse {
  package struct Resource: KafkaEncodable {
    package var errorCode: KafkaErrorCode
    package var errorMessage: String?
    package var resourceType: Int8
    package var resourceName: String
    package var configs: [Config]

    package init(
      errorCode: KafkaErrorCode = .none, errorMessage: String? = nil, resourceType: Int8,
      resourceName: String, configs: [Config] = []
    ) {
      self.errorCode = errorCode
      self.errorMessage = errorMessage
      self.resourceType = resourceType
      self.resourceName = resourceName
      self.configs = configs
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int16(errorCode.rawValue)
      writer.nullableString(errorMessage)
      writer.int8(resourceType)
      writer.string(resourceName)
      writer.array(configs, version: version)
    }
  }

  package struct Config: KafkaEncodable {
    package var name: String
    package var value: String?
    package var readOnly: Bool
    package var isDefault: Bool
    package var configSource: Int8
    package var isSensitive: Bool
    package var synonyms: [Synonym]
    package var configType: Int8
    package var documentation: String?

    package init(
      name: String, value: String? = nil, readOnly: Bool = false, isDefault: Bool = false,
      configSource: Int8 = -1, isSensitive: Bool = false, synonyms: [Synonym] = [],
      configType: Int8 = 0, documentation: String? = nil
    ) {
      self.name = name
      self.value = value
      self.readOnly = readOnly
      self.isDefault = isDefault
      self.configSource = configSource
      self.isSensitive = isSensitive
      self.synonyms = synonyms
      self.configType = configType
      self.documentation = documentation
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(name)
      writer.nullableString(value)
      writer.bool(readOnly)
      if version == 0 { writer.bool(isDefault) }
      if version >= 1 { writer.int8(configSource) }
      writer.bool(isSensitive)
      if version >= 1 { writer.array(synonyms, version: version) }
      if version >= 3 { writer.int8(configType) }
      if version >= 3 { writer.nullableString(documentation) }
    }
  }

  package struct Synonym: KafkaEncodable {
    package var name: String
    package var value: String?
    package var source: Int8

    package init(name: String, value: String? = nil, source: Int8) {
      self.name = name
      self.value = value
      self.source = source
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.string(name)
      writer.nullableString(value)
      writer.int8(source)
    }
  }

  package var throttleTimeMs: Int32
  package var results: [Resource]

  package init(throttleTimeMs: Int32 = 0, results: [Resource] = []) {
    self.throttleTimeMs = throttleTimeMs
    self.results = results
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    writer.int32(throttleTimeMs)
    writer.array(results, version: version)
  }
}
