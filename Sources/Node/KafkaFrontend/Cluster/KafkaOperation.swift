import LogAPI

/// What Kafka's access rules allow or deny. The values are those of the protocol.
enum KafkaOperation: Int8 {
  case read = 3
  case write, create, delete, alter, describe, clusterAction, describeConfigs, alterConfigs,
    idempotentWrite

  typealias Permits = (_ action: String, _ object: String?) -> Bool

  /// A caller's operations on a topic, as bits.
  static func bits(onTopic topic: String, _ permits: Permits) -> Int32 {
    func may(_ action: String) -> Bool { permits(action, topic) }
    return bits([
      .read: may("consume"), .write: may("produce"), .create: may("create"), .delete: may("delete"),
      .alter: may("configure") && may("create"), .alterConfigs: may("configure"),
      .describe: may("describe") || may("consume") || may("produce"),
      .describeConfigs: may("describe"),
    ])
  }

  static func bitsOnCluster(_ permits: Permits) -> Int32 {
    let (reads, changes): (Bool, Bool) = (
      permits("cluster.read", LogName.default), permits("cluster.admin", LogName.default)
    )
    return bits([
      .create: permits("create", nil), .idempotentWrite: permits("produce", nil), .describe: reads,
      .describeConfigs: reads || permits("describe", nil), .alter: changes, .clusterAction: changes,
      .alterConfigs: changes,
    ])
  }

  /// For a caller with the action `group`.
  static let bitsOnGroup: Int32 = bits([.read: true, .delete: true, .describe: true])

  private static func bits(_ operations: KeyValuePairs<KafkaOperation, Bool>) -> Int32 {
    operations.reduce(0) { $1.value ? $0 | 1 << Int32($1.key.rawValue) : $0 }
  }
}
