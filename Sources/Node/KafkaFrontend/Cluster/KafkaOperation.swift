import LogAPI

/// What Kafka's access rules allow or deny. The values are those of the protocol.
enum KafkaOperation: Int8 {
  case read = 3
  case write, create, delete, alter, describe, clusterAction, describeConfigs, alterConfigs,
    idempotentWrite

  enum Resource: Int8 {
    case topic = 2
    case group, cluster, transactionalID
  }

  typealias Permits = (_ action: String, _ object: String?) -> Bool

  /// What each action of the access rules is in Kafka. `truncate`, `cursor`, `backup` and `metrics` have no equivalent.
  static let ofActions: [(action: String, resource: Resource, operations: [KafkaOperation])] = [
    ("produce", .topic, [.write]), ("consume", .topic, [.read]),
    ("describe", .topic, [.describe, .describeConfigs]),
    ("create", .topic, [.create]), ("delete", .topic, [.delete]),
    ("configure", .topic, [.alter, .alterConfigs]),
    ("group", .group, [.read, .delete, .describe]),
    ("transaction", .transactionalID, [.write, .describe]),
    ("cluster.read", .cluster, [.describe, .describeConfigs]),
    ("cluster.admin", .cluster, [.alter, .alterConfigs, .clusterAction]),
  ]

  /// A caller's operations on a topic, as bits. As in Kafka, one who reads or writes may describe it.
  static func bits(onTopic topic: String, _ permits: Permits) -> Int32 {
    let own: Int32 = bits(on: .topic) { permits($0, topic) }
    return own & (read.bit | write.bit) == 0 ? own : own | describe.bit
  }

  /// Kafka allows two operations on the cluster that are allowed on topics here.
  static func bitsOnCluster(_ permits: Permits) -> Int32 {
    bits(on: .cluster) { permits($0, LogName.default) } | (permits("create", nil) ? create.bit : 0)
      | (permits("produce", nil) ? idempotentWrite.bit : 0)
  }

  /// For a caller with the action `group`.
  static let bitsOnGroup: Int32 = bits(on: .group) { _ in true }

  private var bit: Int32 { 1 << Int32(rawValue) }

  private static func bits(on resource: Resource, where isAllowed: (_ action: String) -> Bool)
    -> Int32
  {
    ofActions.filter { $0.resource == resource && isAllowed($0.action) }.flatMap(\.operations)
      .reduce(0) { $0 | $1.bit }
  }
}
