/// Asks for the cluster's id and brokers.
package struct KafkaDescribeClusterRequest: KafkaRequest {
  package typealias Response = KafkaDescribeClusterResponse

  package static let api: APIKey = .describeCluster

  package var includeClusterAuthorizedOperations: Bool = false
  package var endpointType: Int8 = 1
  package var includeFencedBrokers: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&includeClusterAuthorizedOperations)
    field(&endpointType, 1...)
    field(&includeFencedBrokers, 2...)
  }
}

package struct KafkaDescribeClusterResponse: KafkaResponse {
  package struct Broker: KafkaStruct {
    package var brokerId: Int32 = 0
    package var host: String = ""
    package var port: Int32 = 0
    package var rack: String?
    package var isFenced: Bool = false

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&brokerId)
      field(&host)
      field(&port)
      field(&rack)
      field(&isFenced, 2...)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var errorCode: KafkaErrorCode = .none
  package var errorMessage: String?
  package var endpointType: Int8 = 1
  package var clusterId: String = ""
  package var controllerId: Int32 = -1
  package var brokers: [Broker] = []
  package var clusterAuthorizedOperations: Int32 = .min

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs)
    field(&errorCode)
    field(&errorMessage)
    field(&endpointType, 1...)
    field(&clusterId)
    field(&controllerId)
    field(&brokers)
    field(&clusterAuthorizedOperations)
  }
}
