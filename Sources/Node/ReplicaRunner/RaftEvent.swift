package import ClusterProtocol
package import Maintenance
package import ReplicaAccess
package import Raft
package import CommitLog
package import Replication

/// Events that an operator may want to know of.
package enum RaftEvent: Sendable {
  /// Role, term, leader, members, feature level or alarms have changed.
  case changed(RaftStatus)
  /// This server has known no leader for 5 election timeouts, and no other server knows one. `reached`: number of
  /// voters that this server can reach, itself included.
  case writesStopped(reached: Int, voters: Int)
  /// There is a leader again after `writesStopped`.
  case writesResumed
  /// The cluster has a leader, which cannot reach this server or has removed it. `isMember`: false if it was removed.
  case cutOffFromLeader(leader: Member, isMember: Bool)
  /// A stream to another server has ended.
  case linkLost(NodeID, reason: String)
  /// This server ignores the messages of another one, for the given reason.
  case refused(NodeID, MessageRejection)
  /// Acknowledged entries in this server's log are damaged.
  case damaged(CommitLogError)
  /// The repair of this log file has ended, with this result.
  case repaired(String, RepairOutcome)
  case maintained(MaintenanceNotice)
  /// A named log with so many records was deleted, by a client or because it has expired.
  case logDeleted(String, records: UInt64, hasExpired: Bool)
  /// What cleaning does or waits for has changed.
  case cleaning(String)
  /// The bucket has a new restore point, which ends with this entry and has this size.
  case restorePoint(index: UInt64, bytes: UInt64)
  case cursorLoss(CursorLoss)
  case warning(String, fields: [String: String])
  /// A follower needs log entries that the leader has removed, so it gets a snapshot.
  case needsSnapshot(NodeID)
  /// A linearizable read has failed while this many others waited. At most once a minute.
  case tooManyReads(limit: Int)
  /// A snapshot replaced this server's outdated log. The new log starts after entry `index`, at offset `start`.
  case snapshotInstalled(index: UInt64, start: UInt64)
}
