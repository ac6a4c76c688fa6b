import Maintenance
import Raft

/// Identifies the status of a healthy replica. While it stays the same, only the log's indexes and its end change.
package struct SteadyState: Equatable {
  fileprivate let term: UInt64
  fileprivate let leader: NodeID
  fileprivate let revision: Int
}

extension Replica {
  /// Nil if anything is unusual.
  package var steadyState: SteadyState? {
    guard let leader = core.leader, core.hasCommittedInTerm, leaderAbsence == nil,
      diskQueue.isHealthy, ledger.level == .enough, !isHeldBack, !snapshotAwaitsSpace,
      fitness.bits == 0, !isCommitStalled, !lacksMajorityWithSpace,
      otherDefaults.isEmpty
    else { return nil }
    return SteadyState(term: core.hard.term, leader: leader, revision: states.revision)
  }
}
