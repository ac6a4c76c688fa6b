package import ClusterProtocol
package import CommitLog
package import DiskPlanner
package import LogState
package import Raft

/// All that maintenance knows of its replica at one moment. Release it before the next entry, which would have to copy the
/// tables of its states.
package struct ReplicaFacts {
  let now: Instant
  let applied: ReplicatedState
  /// As of the log's end.
  let latest: ReplicatedState
  /// A later committed state, which this follower has no room to reach by entries.
  let ahead: ReplicatedState?
  /// Changes with the settings of logs.
  package var revision: Int = 0
  /// The cluster time, if it is known, and this machine's clock, in nanoseconds since 1970.
  package var time: UInt64?
  package var wallClock: UInt64 = 0
  /// As in `ReplicatedState`, with what this server has yet to store.
  package var doubtedUntil: UInt64 = 0

  /// The longest retention of all members, and whether one that has yet to report may have a longer one.
  package var retention: RetentionDefaults = .standard
  package var awaitsRetention: Bool = false

  // Raft.
  package var term: UInt64 = 0
  package var leader: NodeID?
  package var isLeader: Bool = false
  package var hasCommittedInTerm: Bool = false
  package var canPropose: Bool = false
  /// The last entry that was committed when this follower started or got its last snapshot; nil while that is unknown.
  package var firstLeaderCommit: UInt64?
  /// The first entry that is kept for a follower.
  package var neededByFollowers: UInt64 = .max

  // The leader's snapshot, by its last entry.
  package var isInstallingSnapshot: Bool = false
  package var snapshotAwaitingPacks: LogPosition?
  package var snapshotAwaitingSpace: LogPosition?

  // The disk.
  package var diskFailure: CommitLogError?
  package var diskFullError: CommitLogError?
  /// Whether a write waits for space.
  package var isBlocked: Bool = false
  package var hasRoomForRecords: Bool = true
  /// Whether this disk and those of a majority have room for the next write.
  package var admitsNextWrite: Bool = true
  package var pressure: CleaningPressure = .none
  /// As in `SpacePlan`; nil if the disk reports no size.
  package var allowance: UInt64?
  /// How many bytes retention should free although cursors hold them.
  package var bytesToRelease: UInt64 = 0
  /// How many records a step of compaction may read, so that there is room for its entry.
  package var recordsToCompact: Int = 0

  package init(
    applied: ReplicatedState, latest: ReplicatedState, ahead: ReplicatedState?, at now: Instant
  ) {
    (self.applied, self.latest, self.ahead, self.now) = (applied, latest, ahead, now)
  }

  var appliedIndex: UInt64 { applied.tail.nextIndex - 1 }
  /// The last committed entry whose state this server knows.
  var knownIndex: UInt64 { ahead?.position.index ?? appliedIndex }
  var bucket: BucketState { ahead?.bucket ?? applied.bucket }
  var mayAppend: Bool { canPropose && !isBlocked }
  /// Whether nothing can be stored until a restart.
  var hasFailedLog: Bool { diskFailure?.isOfLaterVersion == false }

  /// Whether the other members can send the live records of removed entries.
  package var mayFetch: Bool { has(FeatureLevel.packs) && latest.members.count > 1 }

  /// Whether this server has applied all that was committed when it started, or got its last snapshot. Until then, later
  /// entries may delete the records that it lacks.
  var knowsDeletions: Bool {
    ahead == nil && applied.position.term == term
      && (isLeader || appliedIndex >= firstLeaderCommit ?? .max)
  }

  /// What is live as of the last committed state that this server knows.
  package var liveness: Liveness { liveness(of: ahead ?? applied, ahead: ahead?.position.index) }

  func liveness(of state: ReplicatedState, ahead: UInt64?) -> Liveness {
    Liveness(
      of: state, applied: appliedIndex, ahead: ahead, now: time.map { max($0, wallClock) },
      sorts: state.featureLevel >= FeatureLevel.sortedPacks)
  }

  func has(_ featureLevel: UInt32) -> Bool { applied.featureLevel >= featureLevel }
}
