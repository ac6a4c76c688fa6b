import ClusterProtocol
import Maintenance
import Replication
import LogState
import Raft

extension ReplicaRunner {
  /// Raised by the leader, whose limit counts. Without transactions and erasures, only compaction needs room, and has an alarm
  /// of its own.
  var deletionVectorAlarm: ServerAlarm? {
    guard replica.core.role == .leader,
      replica.states.applied.logs.hasTransactionalIDs
        || !replica.states.applied.erasures.lastIDs.isEmpty
    else { return nil }
    let limit: Int = replica.settings.maintenance.compaction.deletionVectorBytes
    let (kind, effect): (AlarmKind, String)
    switch DeletionVectorUse(replica.states.applied.logs, limit: limit) {
    case .low: return nil
    case .high: (kind, effect) = (.deletionVectorsLarge, "over half")
    case .full: (kind, effect) = (.deletionVectorsFull, "nearly all")
    }
    return ServerAlarm(
      kind,
      "aborts, erasures and compaction have used \(effect) of limits.deletionVectorBytes (\(limit) bytes). At 7/8, "
        + "transactional records are refused, and at the limit erasures: raise it on all servers, or truncate logs with many "
        + "removed records")
  }
}
