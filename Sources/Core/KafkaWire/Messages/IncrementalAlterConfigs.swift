/// Changes single settings. The operations are set (0), delete (1), append (2) and subtract (3).
package struct KafkaIncrementalAlterConfigsRequest: KafkaRequest {
  package typealias Response = KafkaAlterConfigsResponse
  package typealias Resource = KafkaResourceChange<Config>

  package struct Config: KafkaStruct {
    package var name: String = ""
    package var configOperation: Int8 = 0
    package var value: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&configOperation)
      field(&value)
    }
  }

  package static let api: APIKey = .incrementalAlterConfigs

  package var resources: [Resource] = []
  package var validateOnly: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&resources)
    field(&validateOnly)
  }
}
