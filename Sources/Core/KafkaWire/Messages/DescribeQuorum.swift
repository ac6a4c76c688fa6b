/// Asks for the members of the Raft group behind a partition, and their progress.
package struct KafkaDescribeQuorumRequest: KafkaRequest {
  package typealias Response = KafkaDescribeQuorumResponse

  package static let api: APIKey = .describeQuorum

  package var topics: [KafkaTopic<KafkaPartition>] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&topics)
  }
}

package struct KafkaDescribeQuorumResponse: KafkaResponse {
  package struct Partition: KafkaStruct {
    package var partitionIndex: Int32 = 0
    package var errorCode: KafkaErrorCode = .none
    package var errorMessage: String?
    package var leaderId: Int32 = -1
    package var leaderEpoch: Int32 = -1
    package var highWatermark: Int64 = -1
    package var currentVoters: [Replica] = []
    package var observers: [Replica] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&partitionIndex)
      field(&errorCode)
      field(&errorMessage, 2...)
      field(&leaderId)
      field(&leaderEpoch)
      field(&highWatermark)
      field(&currentVoters)
      field(&observers)
    }
  }

  package struct Replica: KafkaStruct {
    package var replicaId: Int32 = 0
    package var replicaDirectoryId: KafkaUUID = .zero
    package var logEndOffset: Int64 = -1
    package var lastFetchTimestamp: Int64 = -1
    package var lastCaughtUpTimestamp: Int64 = -1

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&replicaId)
      field(&replicaDirectoryId, 2...)
      field(&logEndOffset)
      field(&lastFetchTimestamp, 1...)
      field(&lastCaughtUpTimestamp, 1...)
    }
  }

  package struct Node: KafkaStruct {
    package var nodeId: Int32 = 0
    package var listeners: [Listener] = []

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&nodeId)
      field(&listeners)
    }
  }

  package struct Listener: KafkaStruct {
    package var name: String = ""
    package var host: String = ""
    package var port: UInt16 = 0

    package init() {}

    package mutating func fields(_ field: inout KafkaCoder) {
      field(&name)
      field(&host)
      field(&port)
    }
  }

  package var errorCode: KafkaErrorCode = .none
  package var errorMessage: String?
  package var topics: [KafkaTopic<Partition>] = []
  package var nodes: [Node] = []

  package init() {}

  package mutating func fields(_ field: inout KafkaCoder) {
    field(&errorCode)
    field(&errorMessage, 2...)
    field(&topics)
    field(&nodes, 2...)
  }
}
