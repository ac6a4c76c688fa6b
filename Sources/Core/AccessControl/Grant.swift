/// What the action of a stored rule stands for: an action of the file, all that a kind of client needs, or an operation of
/// Kafka's ACLs. A rule keeps its own word, so it is listed and revoked as it was granted.
package struct Grant: Sendable {
  /// An action, or one part of it.
  package struct Right: Hashable, Sendable {
    package let action: Action
    package let part: ActionPart?
  }

  /// What a rule's object is.
  package enum Objects: Sendable {
    case logs
    /// Groups or transactional ids.
    case escaped
    /// Only `*`.
    case cluster
  }

  package let objects: Objects
  /// What a rule allows or denies.
  package let rights: [Right]
  /// What a permission allows besides.
  package let implied: [Right]

  /// Begins the action of an ACL. Kafka's names of the resource type and the operation follow, as in `kafka:Topic:Read`.
  package static let kafkaPrefix: String = "kafka:"

  /// The actions to suggest.
  package static let names: [String] = ["read", "write", "admin"] + actions.map(\.rawValue)

  private static let actions: [Action] = Action.allCases.filter { $0 != .peer }

  package init?(_ name: String) {
    if let action = Action(exactly: name), action != .peer, action != .work {
      self.init(
        action.isAboutCluster ? .cluster : action.hasEscapedObject ? .escaped : .logs, [action])
    } else if let known = Self.table.first(where: { ExactName($0.key) == ExactName(name) }) {
      self = known.value
    } else {
      return nil
    }
  }

  private init(
    _ objects: Objects, _ actions: [Action] = [], parts: [ActionPart] = [],
    implies implied: [Action] = [], impliesParts: [ActionPart] = []
  ) {
    func rights(_ actions: [Action], _ parts: [ActionPart]) -> [Right] {
      actions.map { Right(action: $0, part: nil) }
        + parts.map { Right(action: $0.action, part: $0) }
    }
    self.objects = objects
    self.rights = rights(actions, parts)
    self.implied = rights(implied, impliesParts)
  }

  /// Kafka's operations imply Describe and DescribeConfigs as they do there. Those without rights guard nothing that a
  /// client can do here.
  private static let table: KeyValuePairs<String, Grant> = [
    "read": Grant(.logs, [.consume, .cursor], implies: [.describe]),
    "write": Grant(.logs, [.produce], implies: [.describe, .create]),
    "work": Grant(.logs, [.work], implies: [.describe]),
    "admin": Grant(.cluster, actions),

    "kafka:Topic:Read": Grant(.logs, [.consume], parts: [.offsets], impliesParts: [.describeTopic]),
    "kafka:Topic:Write": Grant(.logs, [.produce], impliesParts: [.describeTopic]),
    "kafka:Topic:Create": Grant(.logs, [.create]),
    "kafka:Topic:Delete": Grant(.logs, [.delete, .truncate], impliesParts: [.describeTopic]),
    "kafka:Topic:Alter": Grant(
      .logs, parts: [.addPartitions], impliesParts: [.describeTopic, .createPartitions]),
    "kafka:Topic:Describe": Grant(.logs, parts: [.describeTopic]),
    "kafka:Topic:DescribeConfigs": Grant(.logs, parts: [.describeSettings]),
    "kafka:Topic:AlterConfigs": Grant(
      .logs, parts: [.changeSettings], impliesParts: [.describeSettings]),
    "kafka:Topic:All": Grant(
      .logs, [.consume, .produce, .create, .delete, .truncate, .describe, .configure, .work],
      parts: [.offsets]),

    "kafka:Group:Read": Grant(.escaped, parts: [.readGroup], impliesParts: [.describeGroup]),
    "kafka:Group:Delete": Grant(.escaped, parts: [.deleteGroup], impliesParts: [.describeGroup]),
    "kafka:Group:Describe": Grant(.escaped, parts: [.describeGroup]),
    "kafka:Group:DescribeConfigs": Grant(.escaped, parts: [.describeGroupSettings]),
    "kafka:Group:AlterConfigs": Grant(
      .escaped, parts: [.changeGroupSettings], impliesParts: [.describeGroupSettings]),
    "kafka:Group:All": Grant(.escaped, [.group]),

    "kafka:TransactionalId:Write": Grant(.escaped, [.transaction]),
    "kafka:TransactionalId:Describe": Grant(.escaped, parts: [.describeTransaction]),
    "kafka:TransactionalId:All": Grant(.escaped, [.transaction]),

    "kafka:Cluster:Create": Grant(.cluster, [.create]),
    "kafka:Cluster:Alter": Grant(
      .cluster, [.access, .clusterAdmin], impliesParts: [.describeCluster]),
    "kafka:Cluster:Describe": Grant(.cluster, parts: [.describeCluster]),
    "kafka:Cluster:DescribeConfigs": Grant(.cluster, parts: [.describeBrokerSettings]),
    "kafka:Cluster:AlterConfigs": Grant(.cluster, impliesParts: [.describeBrokerSettings]),
    "kafka:Cluster:ClusterAction": Grant(.cluster),
    "kafka:Cluster:IdempotentWrite": Grant(.cluster),
    "kafka:Cluster:All": Grant(.cluster, [.access, .clusterAdmin, .clusterRead, .create]),
  ]
}
