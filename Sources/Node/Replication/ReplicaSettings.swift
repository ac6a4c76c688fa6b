package import ClusterProtocol
package import CommitLog
package import Maintenance
package import Raft

/// The configuration of a `Replica`.
package struct ReplicaSettings: Sendable {
  package var raft = RaftSettings()
  package var log = CommitLog.Options()
  /// Maximum payload of an AppendEntries message or snapshot chunk, in bytes. A larger entry is sent alone.
  package var appendBytes = 1 << 20
  /// How long disk jobs may take, in nanoseconds. After that, the disk counts as stalled, and a leader steps down.
  package var slowDisk: UInt64 = 2_000_000_000
  /// How long a leader's disk write may last before records go on without it, in nanoseconds; nil: they always wait. Reads
  /// have to wait then, which the usual differences between healthy disks are not worth.
  package var ownWriteGrace: UInt64?
  /// The period in which a leader compares the voters' speeds, in nanoseconds; nil: it does not.
  package var pacePeriod: UInt64?
  /// Append requests with this many bytes of records are passed on to the leader in one message.
  package var forwardBytes = 4 << 20
  /// Interval between write attempts on a full disk, in nanoseconds.
  package var fullDiskRetry: UInt64 = 200_000_000
  /// Maximum memory for append requests that are not answered yet, in bytes. Requests above this limit are rejected.
  package var maxUncommittedBytes = 256 << 20
  package var maintenance = MaintenanceSettings()
  /// Highest feature level that this server supports. Only tests change it.
  package var featureLevel = FeatureLevel.current
  /// As in `FeatureLevel`. A test's server of an earlier version has that version's level.
  var floor: UInt32 { min(FeatureLevel.floor, featureLevel) }
  /// How long all members must have supported a higher feature level before the group adopts it, in nanoseconds.
  /// Until then, members can be downgraded to the previous version.
  package var upgradeDelay: UInt64 = 600_000_000_000
  /// Learners that have joined by themselves become voters until there are this many.
  package var maxVoters = 5
  /// How long such a learner must have been caught up before, in nanoseconds.
  package var promotionDelay: UInt64 = 30_000_000_000
  /// As in `RetentionDefaults`.
  package var offsetRetention: UInt64 = 0
  package var bucketKeep: UInt64 = RetentionDefaults.standard.bucketKeep
  /// The retention that is neither reported nor stored. Only the simulator changes it.
  package var standardRetention: RetentionDefaults = .standard
  /// Makes the coordinators that take `Command.coordinated`.
  package var coordinators: @Sendable (ReplicaSettings) -> [any Coordinator] = { _ in [] }
  /// Whether a client, given by its subject, creates a log by appending to it; nil: none does.
  package var mayCreate: (@Sendable (_ subject: String, _ log: String) -> Bool)?
  package var subjectLimits = SubjectLimits()
  package var sequenceLimits = SequenceLimits()
  /// The wall clock that this server reports to the other voters, in nanoseconds since 1970; nil: `log.clock`. A
  /// server that has been the only voter since its start uses `log.clock` instead, which does not jump ahead with
  /// the wall clock.
  package var wallClock: (@Sendable () -> UInt64)?

  package init() {}

  /// How long requests wait for a leader, in nanoseconds. Less than 5 s by default, after which a change of the access
  /// rules must apply to all requests.
  var longestElection: UInt64 { 8 * raft.electionTimeout.upperBound }

  /// This server's share in `SharedRetention`.
  package var retention: RetentionDefaults {
    var own: RetentionDefaults = RetentionDefaults()
    (own.bytes, own.age) = (log.retention.bytes, log.retention.age)
    own.retainsForCursors = maintenance.retainsForCursors
    own.maxBytesForCursors = maintenance.maxBytesForCursors
    own.retainsWhenFull = maintenance.retainsWhenFull
    (own.offsetRetention, own.bucketKeep) = (offsetRetention, bucketKeep)
    return own
  }
}
