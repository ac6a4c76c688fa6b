/// Asks for the brokers, and for the partitions of `topics`. Nil means all topics, and so does an empty list in version 0.
package struct KafkaMetadataRequest: KafkaRequest {
  package typealias Response = KafkaMetadataResponse

  package struct Topic: KafkaStruct {
    package var topicId: KafkaUUID = .zero
    package var name: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&topicId, 10...)
      field(&name)
    }
  }

  package static let api: APIKey = .metadata

  package var topics: [Topic]?
  package var allowAutoTopicCreation: Bool = true
  package var includeClusterAuthorizedOperations: Bool = false
  package var includeTopicAuthorizedOperations: Bool = false

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topics)
    field(&allowAutoTopicCreation, 4...)
    field(&includeClusterAuthorizedOperations, 8...10)
    field(&includeTopicAuthorizedOperations, 8...)
  }
}

package struct KafkaMetadataResponse: KafkaResponse {
  package struct Broker: KafkaStruct {
    package var nodeId: Int32 = 0
    package var host: String = ""
    package var port: Int32 = 0
    package var rack: String?

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&nodeId)
      field(&host)
      field(&port)
      field(&rack, 1...)
    }
  }

  package struct Topic: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var name: String?
    package var topicId: KafkaUUID = .zero
    package var isInternal: Bool = false
    package var partitions: [Partition] = []
    package var topicAuthorizedOperations: Int32 = .min

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&name)
      field(&topicId, 10...)
      field(&isInternal, 1...)
      field(&partitions)
      field(&topicAuthorizedOperations, 8...)
    }
  }

  package struct Partition: KafkaStruct {
    package var errorCode: KafkaErrorCode = .none
    package var partitionIndex: Int32 = 0
    package var leaderId: Int32 = 0
    package var leaderEpoch: Int32 = -1
    package var replicaNodes: [Int32] = []
    package var isrNodes: [Int32] = []
    package var offlineReplicas: [Int32] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&errorCode)
      field(&partitionIndex)
      field(&leaderId)
      field(&leaderEpoch, 7...)
      field(&replicaNodes)
      field(&isrNodes)
      field(&offlineReplicas, 5...)
    }
  }

  package var throttleTimeMs: Int32 = 0
  package var brokers: [Broker] = []
  package var clusterId: String?
  package var controllerId: Int32 = -1
  package var topics: [Topic] = []
  package var clusterAuthorizedOperations: Int32 = .min

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&throttleTimeMs, 3...)
    field(&brokers)
    field(&clusterId, 2...)
    field(&controllerId, 1...)
    field(&topics)
    field(&clusterAuthorizedOperations, 8...10)
  }
}
