/// Asks for the resources that have settings. No type stands for all; in version 0, for the metrics of clients.
package struct KafkaListConfigResourcesRequest: KafkaRequest {
  package typealias Response = KafkaListConfigResourcesResponse

  package static let api: APIKey = .listConfigResources

  package var resourceTypes: [Int8] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&resourceTypes, 1...)
  }
}

package struct KafkaListConfigResourcesResponse: KafkaResponse {
  package struct Resource: KafkaStruct {
    package var resourceName: String = ""
    package var resourceType: Int8 = 16

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&resourceName)
      field(&resourceType, 1...)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var configResources: [Resource] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&errorCode)
    field(&configResources)
  }
}
