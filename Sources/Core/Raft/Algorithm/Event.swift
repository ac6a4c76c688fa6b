/// An input of `RaftCore`.
package enum Event: Sendable {
  /// A timer has expired. The caller must report this event when the time `RaftCore.deadline` has come.
  case tick
  case received(Message, from: NodeID)
  /// Term and vote of one `Action.saveHardState` are durable. Reported once for each of these actions.
  case hardStateSaved
  /// The log entries of the write with this number, and of all earlier writes, are on this server's disk.
  case written(ticket: UInt64)
  /// The leader has built `count` new entries to append to its log. Those that change the membership are in
  /// `memberships`.
  case proposed(count: UInt64, memberships: [StoredMembership])
  /// An AppendEntries for this plan was sent. `through` is the index of its last entry, `bytes` its size.
  case sent(AppendPlan, through: UInt64, bytes: Int)
  /// The connection to a follower was lost or replaced: messages sent on it may be lost.
  case disconnected(NodeID)
  /// The process of another server has ended, as its connections show.
  case processEnded(NodeID)
  /// This server has stored the first `received` bytes of the snapshot that its leader sends in this replication
  /// session.
  case snapshotChunkStored(session: UInt64, received: UInt64)
  /// The snapshot from the leader is complete, and its installation has started.
  case installing
  /// The installation of the snapshot failed; the log is unchanged.
  case snapshotFailed
  /// A snapshot has durably replaced the log. The values are the last entry that it covers and the membership in it.
  case snapshotInstalled(LogPosition, StoredMembership)
  /// Entries up to this index were removed from the start of the log.
  case compacted(through: UInt64)
  /// A linearizable read has arrived.
  case read(id: UInt64)
  /// A leadership transfer to this voter was requested.
  case transfer(to: NodeID)
  /// The disk is full: the leader drops its unwritten entries from this index on. Requires `RaftCore.canWithdraw`.
  case withdrawn(from: UInt64)
  /// The disk is full: a follower drops all its writes. Requires `RaftCore.canForgetUnwritten`.
  case writesDropped
  /// A disk write failed: this server ignores all Raft messages until it is restarted (rule 8).
  case diskFailed
  /// This server's disk has stopped responding (true), or responds again (false).
  case diskStalled(Bool)
  /// This server's stop has begun.
  case stopping
  /// A follower has sent its fitness with a heartbeat response.
  case reported(Fitness, by: NodeID)
  /// All events of one event loop turn are handled: send the heartbeats and read index requests that were batched.
  case turnEnded
}
