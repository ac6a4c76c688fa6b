/// Replaces all settings of each resource.
package struct KafkaAlterConfigsRequest: KafkaRequest {
  package typealias Response = KafkaAlterConfigsResponse

  package static let api: APIKey = .alterConfigs

  package var resources: [KafkaResourceChange<KafkaSetting>] = []
  package var validateOnly: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&resources)
    field(&validateOnly)
  }
}

/// A topic, broker or group, with the settings that a request changes.
package struct KafkaResourceChange<Config: KafkaValue>: KafkaStruct {
  package var resourceType: Int8 = 0
  package var resourceName: String = ""
  package var configs: [Config] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&resourceType)
    field(&resourceName)
    field(&configs)
  }
}

package struct KafkaAlterConfigsResponse: KafkaResponse {
  package struct Resource: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?
    package var resourceType: Int8 = 0
    package var resourceName: String = ""

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&errorMessage)
      field(&resourceType)
      field(&resourceName)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var responses: [Resource] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&responses)
  }
}
