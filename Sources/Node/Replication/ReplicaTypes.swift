package import ClusterProtocol
package import LogState
package import Maintenance
package import Raft
package import CommitLog

/// A Raft message between replicas, together with its payload.
package struct Packet: Sendable, Equatable {
  package var message: Message
  /// For AppendEntries, the frames of the entries as they are stored. For a snapshot chunk, its bytes.
  package var frames: ArraySlice<UInt8>
  /// Nanoseconds since 1970: the sender's clock in replies, the cluster time (`ClusterTime`) in heartbeats. 0 = none.
  package var clock: UInt64
  /// In heartbeats, `ClusterTime.uncertainty`.
  package var clockUncertainty: UInt64 = 0
  /// In heartbeat replies, the highest feature level that the sender supports.
  package var featureLevel: UInt32
  /// In heartbeat replies, `Replica.fitness` of the sender.
  package var fitness: Fitness
  package var space: SpaceReport?

  package init(
    _ message: Message, frames: ArraySlice<UInt8> = [], clock: UInt64 = 0, featureLevel: UInt32 = 0,
    fitness: Fitness = .init(), space: SpaceReport? = nil
  ) {
    self.message = message
    self.frames = frames
    self.clock = clock
    self.featureLevel = featureLevel
    self.fitness = fitness
    self.space = space
  }
}

/// A job for a replica's disk. Jobs are performed in order, and each has a `DiskResult`.
package enum DiskJob {
  case save(HardState)
  case truncate(from: UInt64)
  /// Write entries, and raise the commit mark to `mark`. That is the last applied index, or `RaftCore.changeByOnlyVoter`.
  /// Only the latter can lie among these entries, and then the mark is saved at once.
  case write(FrameBatch, ticket: UInt64, mark: UInt64)
  case confirmTail
  /// Record a feature level in the data folder, so that versions with a lower level refuse to open it.
  case raiseLevel(UInt32)
  /// Replace the log with a snapshot.
  case install(StateSnapshot)

  package var isWrite: Bool {
    if case .write = self { return true }
    return false
  }

  /// Whether the job writes log entries, or raises the feature level for one. On a full disk, these jobs may be dropped.
  var isForEntries: Bool {
    switch self {
    case .write, .raiseLevel: true
    default: false
    }
  }

  package var isInstallation: Bool {
    if case .install = self { return true }
    return false
  }

  /// Whether the job saves term and vote. Such a job may be done before jobs that were queued earlier.
  package var isSave: Bool {
    if case .save = self { return true }
    return false
  }
}

package enum DiskResult {
  case saved
  case truncated
  case written(ticket: UInt64, FrameBatch)
  /// The disk is full. The job must be repeated before any other, except saves of term and vote.
  case full
  case confirmed
  case raised
  indirect case installed(ReplicatedState, bytes: UInt64)
  /// The snapshot is invalid. The log is unchanged.
  case notInstalled
  /// The disk is too full for the snapshot that ends with this entry. The log is unchanged.
  case needsSpace(LogPosition)
  /// The snapshot can be installed when packs reach its last entry. The log is unchanged.
  case needsPacks(StateSnapshot)
  case failed(CommitLogError)

  package var isWritten: Bool {
    if case .written = self { return true }
    return false
  }
}

/// The results of a list of disk jobs.
package struct DiskTurn {
  /// Results in job order. After a job that found the disk full, only saves of term and vote are performed.
  package var results: [DiskResult]
  /// The jobs that were not done because the disk was full. They must be repeated before new ones.
  package var left: [DiskJob]
  /// The error of the job that found the disk full; nil if none did.
  package var diskFullError: CommitLogError?
}

/// The outcome of a command: done, certainly not done, or unknown (rule 23).
package enum CommandOutcome: Equatable, Sendable {
  /// The command's entry is committed.
  case done
  /// The producer has this id and epoch.
  case producer(id: UInt64, epoch: UInt32)
  /// The cursor has this state.
  case cursor(CursorState)
  /// The named log has this state.
  case log(NamedLog)
  case coordinated(CoordinatorAnswer)
  /// The command was not executed and never will be.
  case refused(CommandRefusal)
  /// The leader lost leadership before the command was committed. The next leader may or may not have its entry.
  case unknown(term: UInt64, index: UInt64)

  /// A coordinator's outcome or refusal, if it has this type.
  package func answer<Value>(as type: Value.Type) -> Value? {
    switch self {
    case .coordinated(let answer), .refused(.coordinated(let answer)): answer.value as? Value
    default: nil
    }
  }
}

/// Why a command was certainly not executed.
package enum CommandRefusal: Error, Equatable, Sendable {
  case raft(RaftRefusal)
  case diskFull
  /// A disk error prevented the command.
  case disk(CommitLogError)
  /// The command needs a higher feature level, which not all members support.
  case featureLevel
  case membership(MembershipRefusal)
  case cursor(CursorRefusal)
  case log(LogRefusal)
  indirect case coordinated(CoordinatorAnswer)
  case caller(CallerRefusal)
}

/// Why a client's command was rejected before it started.
package enum CallerRefusal: Error, Hashable, Sendable {
  /// The access rules did not permit the command when it was about to start.
  case denied(subject: String, action: String, object: String)
  /// The client identity (`subject`) already has `limit` commands in the queue.
  case tooMany(limit: Int)
  /// The client's call ended before the command started.
  case cancelled
}

/// An action that the owner of a replica (`ReplicaRunner` or the simulator) must carry out, in the order of the effects.
/// Large cases are indirect, because each event allocates a list of effects.
package enum ReplicaEffect {
  case send(Packet, to: NodeID)
  /// Pass these jobs to the disk thread, which is idle. `Replica.done` takes the results.
  case disk([DiskJob])
  /// Read a snapshot for a follower with `ReplicaDisk.readSnapshot`, in parallel to the disk thread.
  case readSnapshot(for: NodeID, session: UInt64)
  /// Run `EntryRead.perform` on a thread for which no write waits. `Replica.finish` takes the outcome.
  indirect case readEntries(EntryRead)
  /// Run `CoordinatorRead.perform` until it returns true. `Replica.finish` takes the read back.
  indirect case readForCoordinator(any CoordinatorRead)
  /// Run this job as its case says. `Replica.finish` takes the result.
  case maintain(MaintenanceJob)
  case maintained(MaintenanceNotice)
  /// Ask this server for `Checkpointer.answer` to the request. `Replica.learned` takes it.
  indirect case askForState(StateRequest, from: NodeID)
  /// These append requests, some of which are traced, are in entries up to `lastIndex`, which are sent and written next.
  case proposed(AppendBatch, lastIndex: UInt64)
  /// Answer these append requests. Those that were not rejected are committed in `term`.
  case answer(AppendBatch, term: UInt64)
  /// Pass on these append requests to the leader. `Replica.forwarded` takes the result.
  indirect case forward(ForwardedAppends, number: UInt64, to: NodeID)
  indirect case resolved(id: UInt64, CommandOutcome)
  /// This command waits for other clients, maybe for minutes. It must not keep further commands from starting.
  case parked(id: UInt64)
  /// All streams of this server have ended, and it was the leader. Try to connect to it; if its port refuses, `note` that.
  case probe(NodeID)
  /// Entries up to `index` are applied. Records below the offset `end` may be served.
  case committed(index: UInt64, end: UInt64)
  /// The entries that were just applied have changed the named logs with these ids; nil: any may have changed.
  case logsChanged([UInt64]?)
  case logDeleted(String, records: UInt64, hasExpired: Bool)
  case cursorLoss(CursorLoss)
  /// A coordinator's line for the server's log.
  case warning(String, fields: [String: String])
  /// Answer a linearizable read: it may return the records below the offset `end`. They include all that were
  /// acknowledged before the read was requested. nil: the read cannot be served now.
  case read(id: UInt64, end: UInt64?)
  case roleChanged
  case membershipChanged(Membership)
  /// Ask these members for the leader, because none has been known for a long time. `Replica.heard` takes the answer.
  case askForLeader([Member])
  /// The result of asking for the leader has changed; nil: a leader is known again.
  case leaderAbsence(LeaderAbsence?, before: LeaderAbsence?)
  /// The entries from this index on were withdrawn, because this cluster's only member has a full disk.
  case withdrawn(from: UInt64)
  /// A follower needs entries that this leader has removed from its log.
  case snapshotNeeded(NodeID)
  /// A snapshot has replaced this server's log. Records below the offset `start` are not on this server.
  case snapshotInstalled(index: UInt64, start: UInt64)
  /// The log on this server's disk is damaged.
  case damaged(CommitLogError)
  /// A write failed, or the leader sent entries of a later version. This replica is stopped until a restart.
  case diskFailed(CommitLogError)
  /// This replica rejected a message from another server.
  case refused(MessageRejection, from: NodeID)
}

/// Records that were deleted before a cursor passed them.
package struct CursorLoss: Sendable, Equatable {
  /// Nil for the default log.
  package let log: String?
  package let cursor: String
  package let records: UInt64
  /// How many cursors have lost records at the same time, including this one.
  package let cursors: Int
}
