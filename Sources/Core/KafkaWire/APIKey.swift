/// The requests that the Kafka port serves.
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
  case describeConfigs = 32
  case alterConfigs = 33
  case saslAuthenticate = 36
  case createPartitions = 37
  case deleteGroups = 42
  case incrementalAlterConfigs = 44
  case offsetDelete = 47

  /// The advertised versions. Most end before the flexible encoding.
  ///
  /// Produce and Fetch include versions whose record formats are refused, because librdkafka
  /// chooses its codecs by them. Clients use leader epochs only if Metadata has version 9.
  package var versions: ClosedRange<Int16> {
    switch self {
    case .incrementalAlterConfigs, .offsetDelete: 0...0
    case .saslHandshake, .deleteRecords, .initProducerId, .alterConfigs, .saslAuthenticate,
      .createPartitions, .deleteGroups:
      0...1
    case .findCoordinator, .listGroups: 0...2
    case .heartbeat, .leaveGroup, .syncGroup, .deleteTopics, .describeConfigs,
      .offsetForLeaderEpoch:
      0...3
    case .describeGroups, .apiVersions, .createTopics: 0...4
    case .listOffsets, .offsetFetch, .joinGroup: 0...5
    case .offsetCommit: 0...7
    case .produce: 0...8
    case .metadata: 0...9
    case .fetch: 0...11
    }
  }

  /// Whether an advertised version has compact strings and arrays, and tagged fields (KIP-482).
  func isFlexible(_ version: Int16) -> Bool {
    self == .apiVersions && version >= 3 || self == .metadata && version >= 9
  }

  /// The name in Kafka's specification.
  package var name: String {
    switch self {
    case .produce: "Produce"
    case .fetch: "Fetch"
    case .listOffsets: "ListOffsets"
    case .metadata: "Metadata"
    case .offsetCommit: "OffsetCommit"
    case .offsetFetch: "OffsetFetch"
    case .findCoordinator: "FindCoordinator"
    case .joinGroup: "JoinGroup"
    case .heartbeat: "Heartbeat"
    case .leaveGroup: "LeaveGroup"
    case .syncGroup: "SyncGroup"
    case .describeGroups: "DescribeGroups"
    case .listGroups: "ListGroups"
    case .saslHandshake: "SaslHandshake"
    case .apiVersions: "ApiVersions"
    case .createTopics: "CreateTopics"
    case .deleteTopics: "DeleteTopics"
    case .deleteRecords: "DeleteRecords"
    case .initProducerId: "InitProducerId"
    case .offsetForLeaderEpoch: "OffsetForLeaderEpoch"
    case .describeConfigs: "DescribeConfigs"
    case .alterConfigs: "AlterConfigs"
    case .saslAuthenticate: "SaslAuthenticate"
    case .createPartitions: "CreatePartitions"
    case .deleteGroups: "DeleteGroups"
    case .incrementalAlterConfigs: "IncrementalAlterConfigs"
    case .offsetDelete: "OffsetDelete"
    }
  }
}
