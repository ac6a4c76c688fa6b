/// Asks for the brokers, and for the partitions of `topics`; nil means all topics.
package struct KafkaMetadataRequest: KafkaRequest {
  package typealias Response = KafkaMetadataResponse

  package struct Topic: KafkaDecodable {
    package var name: String

    package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
      name = try reader.string()
      try reader.skipTaggedFields()
    }
  }

  package static let api: APIKey = .metadata

  package var topics: [Topic]?
  package var allowAutoTopicCreation: Bool
  package var includeClusterAuthorizedOperations: Bool
  package var includeTopicAuthorizedOperations: Bool

  package init(from reader: inout KafkaReader, version: Int16) throws(KafkaWireError) {
    topics = try reader.nullableArray(version: version)
    allowAutoTopicCreation = try version >= 4 ? reader.bool() : true
    includeClusterAuthorizedOperations = try version >= 8 ? reader.bool() : false
    includeTopicAuthorizedOperations = try version >= 8 ? reader.bool() : false
    try reader.skipTaggedFields()
    // Version 0 has no null list, and asks for all topics with an empty one.
    if version == 0, topics == [] { topics = nil }
  }
}

package struct KafkaMetadataResponse: KafkaResponse {
  package struct Broker: KafkaEncodable {
    package var nodeId: Int32
    package var host: String
    package var port: Int32
    package var rack: String?

    package init(nodeId: Int32, host: String, port: Int32, rack: String? = nil) {
      self.nodeId = nodeId
      self.host = host
      self.port = port
      self.rack = rack
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int32(nodeId)
      writer.string(host)
      writer.int32(port)
      if version >= 1 { writer.nullableString(rack) }
      writer.noTaggedFields()
    }
  }

  package struct Topic: KafkaEncodable {
    package var errorCode: KafkaErrorCode
    package var name: String
    package var isInternal: Bool
    package var partitions: [Partition]
    package var topicAuthorizedOperations: Int32

    package init(
      errorCode: KafkaErrorCode = .none, name: String, isInternal: Bool = false,
      partitions: [Partition] = [], topicAuthorizedOperations: Int32 = .min
    ) {
      self.errorCode = errorCode
      self.name = name
      self.isInternal = isInternal
      self.partitions = partitions
      self.topicAuthorizedOperations = topicAuthorizedOperations
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int16(errorCode.rawValue)
      writer.string(name)
      if version >= 1 { writer.bool(isInternal) }
      writer.array(partitions, version: version)
      if version >= 8 { writer.int32(topicAuthorizedOperations) }
      writer.noTaggedFields()
    }
  }

  package struct Partition: KafkaEncodable {
    package var errorCode: KafkaErrorCode
    package var partitionIndex: Int32
    package var leaderId: Int32
    package var leaderEpoch: Int32
    package var replicaNodes: [Int32]
    package var isrNodes: [Int32]
    package var offlineReplicas: [Int32]

    package init(
      errorCode: KafkaErrorCode = .none, partitionIndex: Int32, leaderId: Int32,
      leaderEpoch: Int32 = -1, replicaNodes: [Int32] = [], isrNodes: [Int32] = [],
      offlineReplicas: [Int32] = []
    ) {
      self.errorCode = errorCode
      self.partitionIndex = partitionIndex
      self.leaderId = leaderId
      self.leaderEpoch = leaderEpoch
      self.replicaNodes = replicaNodes
      self.isrNodes = isrNodes
      self.offlineReplicas = offlineReplicas
    }

    package func encode(to writer: inout KafkaWriter, version: Int16) {
      writer.int16(errorCode.rawValue)
      writer.int32(partitionIndex)
      writer.int32(leaderId)
      if version >= 7 { writer.int32(leaderEpoch) }
      writer.array(replicaNodes, version: version)
      writer.array(isrNodes, version: version)
      if version >= 5 { writer.array(offlineReplicas, version: version) }
      writer.noTaggedFields()
    }
  }

  package var throttleTimeMs: Int32
  package var brokers: [Broker]
  package var clusterId: String?
  package var controllerId: Int32
  package var topics: [Topic]
  package var clusterAuthorizedOperations: Int32

  package init(
    throttleTimeMs: Int32 = 0, brokers: [Broker] = [], clusterId: String? = nil,
    controllerId: Int32 = -1, topics: [Topic] = [], clusterAuthorizedOperations: Int32 = .min
  ) {
    self.throttleTimeMs = throttleTimeMs
    self.brokers = brokers
    self.clusterId = clusterId
    self.controllerId = controllerId
    self.topics = topics
    self.clusterAuthorizedOperations = clusterAuthorizedOperations
  }

  package func encode(to writer: inout KafkaWriter, version: Int16) {
    if version >= 3 { writer.int32(throttleTimeMs) }
    writer.array(brokers, version: version)
    if version >= 2 { writer.nullableString(clusterId) }
    if version >= 1 { writer.int32(controllerId) }
    writer.array(topics, version: version)
    if version >= 8 { writer.int32(clusterAuthorizedOperations) }
    writer.noTaggedFields()
  }
}
