import AccessGate
import BucketOperations
import ErasureOperations
import GroupOperations
import LogOperations
import Logging
import QueueOperations
import ReplicaRunner
import TransactionOperations
import UserOperations

/// The features that add methods to a server. Their coordinators are listed in `ReplicaSettings.useCoordinators`, which the
/// simulator shares. Kafka and HTTP add ports instead, which `Ports` opens.
func allFeatures(
  _ runner: ReplicaRunner, _ gate: AccessGate, _ limitReports: LimitReports, _ logger: Logger
) -> [any ServerFeature] {
  [
    GroupFeature(runner, limitReports, mayConfigure: gate.mayConfigure), QueueFeature(),
    TransactionFeature(), ErasureFeature(runner, logger), UserFeature(runner, gate),
    BucketFeature(runner),
  ]
}
