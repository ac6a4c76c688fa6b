import ErasureCoordinator
package import GroupCoordinator
package import QueueCoordinator
package import Replication
import TransactionCoordinator
import UserCoordinator

extension ReplicaSettings {
  /// Gives the replica the coordinators of all features. In each turn, they write in this order.
  package mutating func useCoordinators(
    groups: GroupLimits = GroupLimits(), queues: QueueLimits = QueueLimits(),
    zones: @escaping ZoneSource = { _ in nil }
  ) {
    offsetRetention = groups.offsetRetention
    coordinators = { (settings: ReplicaSettings) -> [any Coordinator] in
      [
        GroupCoordinator(groups), KafkaCoordinator(groups, settings),
        TransactionCoordinator(groups, settings), AccessCoordinator(),
        QueueCoordinator(queues, zones: zones), ErasureCoordinator(settings),
      ]
    }
  }
}
