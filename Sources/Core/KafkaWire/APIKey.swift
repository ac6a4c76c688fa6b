/// The requests that a broker of Kafka 3.9 answers, and the heartbeats of later kinds of groups.
/// Those without a file in Messages get a `DeclinedResponse`.
package enum APIKey: Int16, CaseIterable, Sendable {
  case produce = 0
  case fetch = 1
  case listOffsets = 2
  case metadata = 3
  case offsetCommit = 8
  case offsetFetch = 9
  case findCoordinator = 10
  case joinGroup = 11
  case heartbeat = 12
  case leaveGroup = 13
  case syncGroup = 14
  case describeGroups = 15
  case listGroups = 16
  case saslHandshake = 17
  case apiVersions = 18
  case createTopics = 19
  case deleteTopics = 20
  case deleteRecords = 21
  case initProducerId = 22
  case offsetForLeaderEpoch = 23
  case addPartitionsToTxn = 24
  case addOffsetsToTxn = 25
  case endTxn = 26
  case writeTxnMarkers = 27
  case txnOffsetCommit = 28
  case describeAcls = 29
  case createAcls = 30
  case deleteAcls = 31
  case describeConfigs = 32
  case alterConfigs = 33
  case alterReplicaLogDirs = 34
  case describeLogDirs = 35
  case saslAuthenticate = 36
  case createPartitions = 37
  case createDelegationToken = 38
  case renewDelegationToken = 39
  case expireDelegationToken = 40
  case describeDelegationToken = 41
  case deleteGroups = 42
  case electLeaders = 43
  case incrementalAlterConfigs = 44
  case alterPartitionReassignments = 45
  case listPartitionReassignments = 46
  case offsetDelete = 47
  case describeClientQuotas = 48
  case alterClientQuotas = 49
  case describeUserScramCredentials = 50
  case alterUserScramCredentials = 51
  case describeQuorum = 55
  case updateFeatures = 57
  case describeCluster = 60
  case describeProducers = 61
  case unregisterBroker = 64
  case describeTransactions = 65
  case listTransactions = 66
  case consumerGroupHeartbeat = 68
  case consumerGroupDescribe = 69
  case getTelemetrySubscriptions = 71
  case pushTelemetry = 72
  case listConfigResources = 74
  case describeTopicPartitions = 75
  case shareGroupHeartbeat = 76
  case addRaftVoter = 80
  case removeRaftVoter = 81
  case streamsGroupHeartbeat = 88

  /// The name in Kafka's specification.
  package var name: String { facts.name }

  /// Produce and Fetch include versions whose record formats are refused, because librdkafka chooses its codecs by them.
  package var versions: ClosedRange<Int16> { 0...facts.newest }

  /// Whether ApiVersions lists it. Clients that do not find one of the others use an older request, or do without.
  package var isAdvertised: Bool {
    switch self {
    case .getTelemetrySubscriptions, .pushTelemetry, .describeTopicPartitions, .addRaftVoter,
      .removeRaftVoter:
      false
    default: true
    }
  }

  /// Whether a version has compact strings and arrays, and tagged fields (KIP-482).
  func isFlexible(_ version: Int16) -> Bool { version >= facts.firstFlexible }

  private var facts: (name: String, newest: Int16, firstFlexible: Int16) {
    switch self {
    case .produce: ("Produce", 11, 9)
    case .fetch: ("Fetch", 17, 12)
    case .listOffsets: ("ListOffsets", 11, 6)
    case .metadata: ("Metadata", 12, 9)
    case .offsetCommit: ("OffsetCommit", 9, 8)
    case .offsetFetch: ("OffsetFetch", 9, 6)
    case .findCoordinator: ("FindCoordinator", 6, 3)
    case .joinGroup: ("JoinGroup", 9, 6)
    case .heartbeat: ("Heartbeat", 4, 4)
    case .leaveGroup: ("LeaveGroup", 5, 4)
    case .syncGroup: ("SyncGroup", 5, 4)
    case .describeGroups: ("DescribeGroups", 6, 5)
    case .listGroups: ("ListGroups", 5, 3)
    case .saslHandshake: ("SaslHandshake", 1, .max)
    case .apiVersions: ("ApiVersions", 4, 3)
    case .createTopics: ("CreateTopics", 7, 5)
    case .deleteTopics: ("DeleteTopics", 6, 4)
    case .deleteRecords: ("DeleteRecords", 2, 2)
    case .initProducerId: ("InitProducerId", 5, 2)
    case .offsetForLeaderEpoch: ("OffsetForLeaderEpoch", 4, 4)
    case .addPartitionsToTxn: ("AddPartitionsToTxn", 3, 3)
    case .addOffsetsToTxn: ("AddOffsetsToTxn", 4, 3)
    case .endTxn: ("EndTxn", 4, 3)
    case .writeTxnMarkers: ("WriteTxnMarkers", 1, 1)
    case .txnOffsetCommit: ("TxnOffsetCommit", 4, 3)
    case .describeAcls: ("DescribeAcls", 3, 2)
    case .createAcls: ("CreateAcls", 3, 2)
    case .deleteAcls: ("DeleteAcls", 3, 2)
    case .describeConfigs: ("DescribeConfigs", 4, 4)
    case .alterConfigs: ("AlterConfigs", 2, 2)
    case .alterReplicaLogDirs: ("AlterReplicaLogDirs", 2, 2)
    case .describeLogDirs: ("DescribeLogDirs", 4, 2)
    case .saslAuthenticate: ("SaslAuthenticate", 2, 2)
    case .createPartitions: ("CreatePartitions", 3, 2)
    case .createDelegationToken: ("CreateDelegationToken", 3, 2)
    case .renewDelegationToken: ("RenewDelegationToken", 2, 2)
    case .expireDelegationToken: ("ExpireDelegationToken", 2, 2)
    case .describeDelegationToken: ("DescribeDelegationToken", 3, 2)
    case .deleteGroups: ("DeleteGroups", 2, 2)
    case .electLeaders: ("ElectLeaders", 2, 2)
    case .incrementalAlterConfigs: ("IncrementalAlterConfigs", 1, 1)
    case .alterPartitionReassignments: ("AlterPartitionReassignments", 1, 0)
    case .listPartitionReassignments: ("ListPartitionReassignments", 0, 0)
    case .offsetDelete: ("OffsetDelete", 0, .max)
    case .describeClientQuotas: ("DescribeClientQuotas", 1, 1)
    case .alterClientQuotas: ("AlterClientQuotas", 1, 1)
    case .describeUserScramCredentials: ("DescribeUserScramCredentials", 0, 0)
    case .alterUserScramCredentials: ("AlterUserScramCredentials", 0, 0)
    case .describeQuorum: ("DescribeQuorum", 2, 0)
    case .updateFeatures: ("UpdateFeatures", 1, 0)
    case .describeCluster: ("DescribeCluster", 2, 0)
    case .describeProducers: ("DescribeProducers", 0, 0)
    case .unregisterBroker: ("UnregisterBroker", 0, 0)
    case .describeTransactions: ("DescribeTransactions", 0, 0)
    case .listTransactions: ("ListTransactions", 2, 0)
    case .consumerGroupHeartbeat: ("ConsumerGroupHeartbeat", 1, 0)
    case .consumerGroupDescribe: ("ConsumerGroupDescribe", 1, 0)
    case .getTelemetrySubscriptions: ("GetTelemetrySubscriptions", 0, 0)
    case .pushTelemetry: ("PushTelemetry", 0, 0)
    case .listConfigResources: ("ListConfigResources", 1, 0)
    case .describeTopicPartitions: ("DescribeTopicPartitions", 0, 0)
    case .shareGroupHeartbeat: ("ShareGroupHeartbeat", 1, 0)
    case .addRaftVoter: ("AddRaftVoter", 0, 0)
    case .removeRaftVoter: ("RemoveRaftVoter", 0, 0)
    case .streamsGroupHeartbeat: ("StreamsGroupHeartbeat", 0, 0)
    }
  }
}
