/// Reads the settings of topics (resource type 2), brokers (4) or groups (32).
package struct KafkaDescribeConfigsRequest: KafkaRequest {
  package typealias Response = KafkaDescribeConfigsResponse

  package struct Resource: KafkaStruct {
    package var resourceType: Int8 = 0
    package var resourceName: String = ""
    package var configurationKeys: [String]?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&resourceType)
      field(&resourceName)
      field(&configurationKeys)
    }
  }

  package static let api: APIKey = .describeConfigs

  package var resources: [Resource] = []
  package var includeSynonyms: Bool = false
  package var includeDocumentation: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&resources)
    field(&includeSynonyms, 1...)
    field(&includeDocumentation, 3...)
  }
}

package struct KafkaDescribeConfigsResponse: KafkaResponse {
  package struct Resource: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?
    package var resourceType: Int8 = 0
    package var resourceName: String = ""
    package var configs: [Config] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&errorMessage)
      field(&resourceType)
      field(&resourceName)
      field(&configs)
    }
  }

  package struct Config: KafkaStruct {
    package var name: String = ""
    package var value: String?
    package var readOnly: Bool = false
    package var isDefault: Bool = false
    package var configSource: Int8 = -1
    package var isSensitive: Bool = false
    package var synonyms: [Synonym] = []
    package var configType: Int8 = 0
    package var documentation: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&value)
      field(&readOnly)
      field(&isDefault, 0...0)
      field(&configSource, 1...)
      field(&isSensitive)
      field(&synonyms, 1...)
      field(&configType, 3...)
      field(&documentation, 3...)
    }
  }

  package struct Synonym: KafkaStruct {
    package var name: String = ""
    package var value: String?
    package var source: Int8 = 0

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&value)
      field(&source)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var results: [Resource] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&results)
  }
}
