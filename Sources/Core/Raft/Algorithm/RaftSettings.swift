/// Timeouts and limits of a Raft cluster. Times are in nanoseconds.
package struct RaftSettings: Sendable, Equatable {
  /// Range of the random election timeout. A leader steps down after the minimum without contact to a majority.
  package var electionTimeout: ClosedRange<UInt64> = 300_000_000...600_000_000
  /// Time between two heartbeats of a leader.
  package var heartbeatInterval: UInt64 = 50_000_000
  /// How long a commit notice that a follower has waived may wait for the next entries, which carry the commit index.
  package var noticeDelay: UInt64 = 5_000_000
  /// How many writes must come faster than one per `noticeDelay` before a follower waives notices; nil: it never does.
  package var writesBeforeWaiver: UInt64?
  /// Maximum number of unacknowledged AppendEntries per follower.
  package var windowMessages = 64
  /// Maximum bytes of unacknowledged AppendEntries per follower. Enough for 80 MB/s at a round trip time of 100 ms. If
  /// it were much larger, sending to one lagging follower could delay the heartbeats to the others.
  package var windowBytes = 8 << 20
  /// Maximum number of linearizable reads that wait on one server for a read index. Further ones fail.
  package var pendingReads = 10_000
  /// Number of acknowledged entries that a leader sends again when it restarts replication to a follower. Only the
  /// simulator sets it: followers must tolerate repeated entries.
  package var repeatedEntries: UInt64 = 0

  package init() {}
}
