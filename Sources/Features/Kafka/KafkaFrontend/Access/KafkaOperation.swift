import AccessControl
import LogAPI

/// What Kafka's access rules allow or deny. The values are those of the protocol.
enum KafkaOperation: Int8, CaseIterable {
  case all = 2
  case read, write, create, delete, alter, describe, clusterAction, describeConfigs, alterConfigs,
    idempotentWrite

  enum Resource: Int8, CaseIterable {
    case topic = 2
    case group, cluster, transactionalID

    var name: String { ["Topic", "Group", "Cluster", "TransactionalId"][Int(rawValue) - 2] }
  }

  typealias Permits = (_ action: String, _ object: String?) -> Bool
  typealias Equivalent = (
    resource: Resource, operation: KafkaOperation, action: Action, part: ActionPart?
  )

  /// What each action of the access rules is in Kafka. `truncate`, `cursor`, `backup` and `metrics` have no equivalent.
  static let equivalents: [Equivalent] = [
    (.topic, .write, .produce, nil),
    (.topic, .read, .consume, nil),
    (.topic, .describe, .describe, .describeTopic),
    (.topic, .describeConfigs, .describe, .describeSettings),
    (.topic, .create, .create, nil),
    (.topic, .delete, .delete, nil),
    (.topic, .alter, .configure, .addPartitions),
    (.topic, .alterConfigs, .configure, .changeSettings),
    (.group, .read, .group, .readGroup),
    (.group, .delete, .group, .deleteGroup),
    (.group, .describe, .group, .describeGroup),
    (.group, .describeConfigs, .group, .describeGroupSettings),
    (.group, .alterConfigs, .group, .changeGroupSettings),
    (.transactionalID, .write, .transaction, nil),
    (.transactionalID, .describe, .transaction, .describeTransaction),
    (.cluster, .describe, .clusterRead, .describeCluster),
    (.cluster, .describeConfigs, .clusterRead, .describeBrokerSettings),
    (.cluster, .alter, .access, nil),
    (.cluster, .alter, .clusterAdmin, nil),
    (.cluster, .alterConfigs, .clusterAdmin, nil),
    (.cluster, .clusterAction, .clusterAdmin, nil),
  ]

  /// The reverse of `action(on:)`.
  static let ofStoredActions: [String: (resource: Resource, operation: KafkaOperation)] = .init(
    uniqueKeysWithValues: Resource.allCases.flatMap { resource in
      allCases.map { ($0.action(on: resource), (resource, $0)) }
    })

  private static let names: [String] = [
    "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
    "DescribeConfigs", "AlterConfigs", "IdempotentWrite",
  ]

  var name: String { Self.names[Int(rawValue) - 2] }

  /// The action of the stored rule for an ACL.
  func action(on resource: Resource) -> String { "\(Grant.kafkaPrefix)\(resource.name):\(name)" }

  /// A caller's operations on a topic that Metadata has described to it, as bits.
  static func bits(onTopic topic: String, _ rights: RequestRights) -> Int32 {
    bits(on: .topic, topic, rights) | describe.bit
  }

  /// Kafka allows two operations on the cluster that are allowed on topics here.
  static func bitsOnCluster(_ rights: RequestRights) -> Int32 {
    bits(on: .cluster, LogName.default, rights)
      | (rights.permits(.create, nil, on: nil) ? create.bit : 0)
      | (rights.permits(.produce, nil, on: nil) ? idempotentWrite.bit : 0)
  }

  static func bits(on resource: Resource, _ object: String, _ rights: RequestRights) -> Int32 {
    equivalents.filter { $0.resource == resource && rights.permits($0.action, $0.part, on: object) }
      .reduce(0) { $0 | $1.operation.bit }
  }

  private var bit: Int32 { 1 << Int32(rawValue) }
}
