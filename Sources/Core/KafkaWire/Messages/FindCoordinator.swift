/// Asks which broker coordinates groups (key type 0) or transactional ids (1).
package struct KafkaFindCoordinatorRequest: KafkaRequest {
  package typealias Response = KafkaFindCoordinatorResponse

  package static let api: APIKey = .findCoordinator

  package var key: String = ""
  package var keyType: Int8 = 0
  package var coordinatorKeys: [String] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&key, 0...3)
    field(&keyType, 1...)
    field(&coordinatorKeys, 4...)
  }
}

package struct KafkaFindCoordinatorResponse: KafkaResponse {
  package struct Coordinator: KafkaStruct {
    package var key: String = ""
    package var nodeId: Int32 = -1
    package var host: String = ""
    package var port: Int32 = -1
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&key)
      field(&nodeId)
      field(&host)
      field(&port)
      field(&errorCode)
      field(&errorMessage)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var errorMessage: String?
  package var nodeId: Int32 = -1
  package var host: String = ""
  package var port: Int32 = -1
  package var coordinators: [Coordinator] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 1...)
    field(&errorCode, 0...3)
    field(&errorMessage, 1...3)
    field(&nodeId, 0...3)
    field(&host, 0...3)
    field(&port, 0...3)
    field(&coordinators, 4...)
  }
}
