/// A share of an action, for those of Kafka's ACLs that allow less than any action does. A rule for the action covers its
/// parts. The action as a whole is denied if one of its parts is.
package enum ActionPart: CaseIterable, Sendable {
  /// Store and read the offsets of Kafka's groups.
  case offsets
  case describeTopic, describeSettings
  case addPartitions, changeSettings
  /// Adding partitions also creates logs.
  case createPartitions
  case readGroup, describeGroup, deleteGroup, describeGroupSettings, changeGroupSettings
  case describeTransaction
  case describeCluster, describeBrokerSettings

  package var action: Action {
    switch self {
    case .offsets: .cursor
    case .describeTopic, .describeSettings: .describe
    case .addPartitions, .changeSettings: .configure
    case .createPartitions: .create
    case .readGroup, .describeGroup, .deleteGroup, .describeGroupSettings, .changeGroupSettings:
      .group
    case .describeTransaction: .transaction
    case .describeCluster, .describeBrokerSettings: .clusterRead
    }
  }
}
