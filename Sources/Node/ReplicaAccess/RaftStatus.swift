package import ClusterProtocol
package import CommitLog
package import Raft

/// The Raft state of a server at one moment.
package struct RaftStatus: Sendable, Equatable {
  package var role = Role.follower
  package var term: UInt64 = 0
  /// When this server learned of `term`, by its monotonic clock.
  package var termBegan: Instant = .zero
  /// Nil if no leader is known.
  package var leader: NodeID?
  package var members: [Member] = []
  /// Whether the cluster has a leader that cannot reach this server, or has removed it. `leader` and `members` then
  /// come from another server.
  package var isCutOffFromLeader = false
  /// Where the log starts. Earlier records are deleted soon.
  package var start = LogStart()
  package var settings = LogSettings()
  /// The longest retention of all members.
  package var retention: RetentionDefaults = .standard
  /// The feature level in force, which decides which new functions are on. All members support it.
  package var featureLevel: UInt32 = 0
  /// Index of the last entry in the log. The entry may not be on disk yet.
  package var lastIndex: UInt64 = 0
  package var commitIndex: UInt64 = 0
  /// Index of the last entry that is committed and on this server's disk.
  package var appliedIndex: UInt64 = 0
  /// The offset after the last committed record. Only records below it may be served.
  package var committedEnd: UInt64 = 0
  /// Why the log cannot grow now: the disk is full, or too many files are open. Nil if the log accepts entries.
  package var diskFullError: CommitLogError?
  /// The error, such as a failed write, because of which this server takes no part in Raft until a restart.
  package var diskFailure: CommitLogError?
  package var isDiskStalled = false
  /// Whether the leader may send this server no entries, because its disk is full.
  package var isHeldBack = false
  /// As in `Replica`.
  package var spaceShortage: String?
  /// Whether this server takes no entries until it has fetched the packed records before the leader's snapshot.
  package var awaitsPacks = false
  /// As in `Replica`. `ReplicaAccess.fitness` also knows whether this server is a member.
  package var fitness: Fitness = .init()
  /// Whether this server leads and has committed an entry of its own term. Only then is its commit index current.
  package var isReady = false
  /// Index of the log entry that set the current members.
  package var membershipIndex: UInt64 = 0
  /// Servers to which this one has a connection. A lost one counts for up to 250 ms more.
  package var reachable: Set<NodeID> = []
  /// On the leader: the followers whose disks hang or have failed.
  package var sick: Set<NodeID> = []
  package var alarms: [ServerAlarm] = []

  package init() {}

  /// The leader's name and address; nil if no leader is known.
  package var leaderEntry: Member? { members.first { $0.id == leader } }

  /// Whether this server gets no new records, although others may.
  package var isStalled: Bool {
    leader == nil || hasDiskFault || awaitsPacks || isHeldBack
  }

  package var hasDiskFault: Bool { diskFullError != nil || diskFailure != nil || isDiskStalled }

  /// Whether GetServers returns the same for both, except for `applied_index`.
  package func hasSameServers(as other: RaftStatus) -> Bool {
    (term, leader, membershipIndex) == (other.term, other.leader, other.membershipIndex)
      && (members, reachable) == (other.members, other.reachable)
  }
}

/// A member as reported by GetServers.
package struct GroupMember: Sendable {
  package let name: String
  package let address: String
  package let isLearner: Bool
  package let isLeader: Bool
  /// Whether the reporting server has a connection to this member.
  package let isReachable: Bool
  /// Whether this member is the reporting server itself.
  package let isOwn: Bool

  package init(
    name: String, address: String, isLearner: Bool, isLeader: Bool, isReachable: Bool, isOwn: Bool
  ) {
    self.name = name
    self.address = address
    self.isLearner = isLearner
    self.isLeader = isLeader
    self.isReachable = isReachable
    self.isOwn = isOwn
  }
}
