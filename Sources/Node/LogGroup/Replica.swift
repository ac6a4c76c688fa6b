package import ClusterProtocol
package import LogState
package import Raft
package import CommitLog

/// One server's part in a Raft group: the Raft core and its log on disk. Synchronous and deterministic: the same
/// events at the same times give the same effects, so that the simulator can run this code, too.
///
/// Each Raft log entry is one frame, written once. The state that follows from the entries (offsets, named logs, producers,
/// members) is kept twice: `applied` as of the last applied entry, and `latest` as of the log's end, against which the
/// leader validates requests. A truncation rebuilds `latest` from `applied` and the remaining entries (rules 24, 25).
package final class Replica<D: Disk> {
  package struct Settings: Sendable {
    package var raft = RaftSettings()
    package var log = CommitLog.Options()
    /// Maximum payload of an AppendEntries message or snapshot chunk, in bytes. A larger entry is sent alone.
    package var appendBytes = 1 << 20
    /// How long disk jobs may take, in nanoseconds. After that, the disk counts as stalled, and a leader steps down.
    package var slowDisk: UInt64 = 2_000_000_000
    /// Append requests with this many bytes of records are passed on to the leader in one message.
    package var forwardBytes = 4 << 20
    /// Interval between write attempts on a full disk, in nanoseconds.
    package var fullDiskRetry: UInt64 = 200_000_000
    /// Maximum memory for append requests that are not answered yet, in bytes. Requests above this limit are rejected.
    package var maxUncommittedBytes = 256 << 20
    /// Interval between retention runs, in nanoseconds. 0: only when the log's start has moved, or on request.
    package var retentionInterval: UInt64 = 1_000_000_000
    /// Highest feature level that this server supports. Only tests change it.
    package var featureLevel = FeatureLevel.current
    /// How long all members must have supported a higher feature level before the group adopts it, in nanoseconds.
    /// Until then, members can be downgraded to the previous version.
    package var upgradeDelay: UInt64 = 600_000_000_000
    /// Learners that have joined by themselves become voters until there are this many.
    package var maxVoters = 5
    /// How long such a learner must have been caught up before, in nanoseconds.
    package var promotionDelay: UInt64 = 30_000_000_000
    /// Whether retention keeps records that a cursor has not passed yet, unless the log's own settings say otherwise.
    package var retainsForCursors = false
    /// How much is kept for that reason alone, in bytes.
    package var maxBytesForCursors: UInt64 = 1 << 30
    /// How long a majority must have been full before such records are deleted, in nanoseconds; nil: they never are.
    package var holdsEndAfter: UInt64? = 60_000_000_000
    package var freeSpace = FreeSpace()
    /// Whether old segments are packed when most of their records are dead.
    package var packs = true
    /// Whether a client, given by its subject, creates a log by appending to it; nil: none does.
    package var mayCreate: (@Sendable (_ subject: String, _ log: String) -> Bool)?
    /// The wall clock that this server reports to the other voters, in nanoseconds since 1970; nil: `log.clock`. A
    /// server that has been the only voter since its start uses `log.clock` instead, which does not jump ahead with
    /// the wall clock.
    package var wallClock: (@Sendable () -> UInt64)?

    package init() {}
  }

  package let id: NodeID
  package let settings: Settings
  /// The group's members until a configuration entry in the log replaces them.
  let initialMembers: [Member]
  /// The acknowledged records that this server may have lost before this start. Relevant only while `core.isInDoubt`.
  package let loss: TailLoss?
  package let disk: ReplicaDisk<D>
  package internal(set) var core: RaftCore

  /// The state as of the last applied entry.
  package internal(set) var applied: ReplicatedState
  /// The state as of the log's end, including uncommitted entries.
  package internal(set) var latest: ReplicatedState
  /// The entries after the last applied one: headers, and for entries without client records also bodies.
  var pending: [PendingEntry] = []

  // Clients' requests that are not answered yet: appends, other commands, and linearizable reads.
  var appends = AppendQueue()
  var waiters: [Waiter] = []
  var reads: [ConfirmedRead] = []
  var cursorQueue = CursorQueue()
  var logQueue: [(id: UInt64, request: LogRequest)] = []

  var diskQueue = DiskQueue()
  package internal(set) var budget = SpaceBudget()
  var clusterSpace = ClusterSpace()
  var ahead = StateAhead()
  /// Until then, this leader does not try again to hand over because its disk is full.
  var nextHandOver = Instant.zero
  let retentionDefaults: UInt32
  /// On the leader: the names of the members with other defaults for retention.
  package internal(set) var otherDefaults: [String] = []
  /// When this server lost its leader, or last asked other servers for one; nil while a leader is known.
  var leaderlessSince: Instant?
  /// The leader's commit index, and since when a later entry has been waiting for a majority; nil: no entry is waiting.
  var commitWait: (index: UInt64, since: Instant)?
  package internal(set) var leaderAbsence: LeaderAbsence?
  var retention: RetentionSchedule
  var packing = PackingSchedule()
  /// Called for each entry when it is added to the log, and again when it is applied.
  package var onEntry: ((_ entry: PendingEntry, _ isApplied: Bool) -> Void)?

  /// On the leader: since when each learner has been caught up.
  var caughtUpSince: [NodeID: Instant] = [:]
  var processes: [NodeID: ProcessWatch] = [:]
  var clusterTime: ClusterTime
  var upgrade = Upgrade()
  /// Whether this server was the only voter as of the last membership change.
  private var wasOnlyVoter = false

  /// Time of the latest event.
  var now: Instant
  // Used only while an event is being handled.
  var effects: [ReplicaEffect] = []
  var toPump: [NodeID] = []
  var diskReads = 0
  var incoming = StoredFrames()
  var outgoing: FrameBatch? { didSet { outgoingCopies.removeAll(keepingCapacity: true) } }
  /// Entries of `outgoing` that one follower was sent. The others usually get the same.
  var outgoingCopies: [ClosedRange<UInt64>: [UInt8]] = [:]
  var receivedChunk: [UInt8] = []

  /// Snapshots that are being sent, by follower.
  var outgoingSnapshots: [NodeID: StateSnapshot] = [:]
  /// Followers whose snapshot is still being read from disk.
  var awaitedSnapshots: Set<NodeID> = []
  /// The received part of the leader's snapshot.
  var incomingSnapshot: StateSnapshot?

  /// Opens the data folder at `path`.
  ///
  /// - Parameters:
  ///   - initialMembers: the members until a configuration entry in the log replaces them.
  ///   - isNew: whether this server has never been in a group, so that the file with its vote may be missing.
  package init(
    _ path: String, disk: D, settings: Settings, initialMembers: [Member], isNew: Bool,
    random: SeededRandom, mutant: RaftMutant? = nil, at now: Instant
  ) throws(CommitLogError) {
    var options = settings.log
    options.keepsReserve = true
    // An index takes its space at once. An entry has at least 96 bytes in the store, and 12 there.
    options.indexBytes = min(options.indexBytes, max(4096, options.segmentBytes / 8))
    let engine = try LogEngine.ofReplica(path, disk: disk, options: options)
    guard engine.featureLevel <= settings.featureLevel else {
      throw .laterVersion(what: path, level: engine.featureLevel)
    }
    let storage = engine.identity.storageID
    let id = NodeID(high: storage.high, low: storage.low)
    var hardState = try HardStateFile(in: engine.folder, of: id, disk: disk, isNew: isNew)
    var opened = try OpenedLog(engine, initialMembers: initialMembers, mutant: mutant)
    // Old checkpoints are removed only now, after the log was opened. If that had failed, the server would have
    // needed them: they contain the addresses of the members to ask for a repair.
    try engine.checkpoints.remove(before: engine.firstIndex - 1, into: engine.reserve)
    opened.start.hard = hardState.current
    // The first entries of a new log have term 1, but this server has not saved a term yet: adopt the log's term.
    if hardState.current.term < opened.start.log.last.term {
      opened.start.hard = HardState(term: opened.start.log.last.term)
    }
    let tail = engine.tail
    try hardState.note(
      opened.start.isInDoubt
        ? TailLoss(
          term: opened.start.hard.term, offset: tail.nextOffset, cuts: try engine.tailDoubt.cuts)
        : nil)
    loss = hardState.loss
    opened.start.doubtTerm = loss?.term ?? .max
    self.id = id
    self.settings = settings
    retentionDefaults = settings.retentionDefaults
    // A voter's clock counts for three heartbeat intervals after its last reply (rule 44).
    clusterTime = ClusterTime(lifetime: 3 * settings.raft.heartbeatInterval)
    self.initialMembers = initialMembers
    self.disk = ReplicaDisk(
      engine, hardState, initialMembers: initialMembers, checkpointed: opened.checkpointed,
      settings: settings, mutant: mutant)
    applied = opened.applied
    latest = opened.applied
    pending = opened.pending
    for entry in pending { latest.apply(entry) }
    guard latest.featureLevel <= settings.featureLevel else {
      throw .laterVersion(what: path, level: latest.featureLevel)
    }
    // The data folder may record a lower feature level than its log has: after a restore, or if the file `identity`
    // was lost and rebuilt.
    try engine.raiseFeatureLevel(to: latest.featureLevel)
    core = RaftCore(id, settings: settings.raft, start: opened.start, random: random, at: now)
    core.mutant = mutant
    // The last process may have ended between writing such a change and saving the mark.
    if let change = core.changeByOnlyVoter { try engine.saveCommitMark(change) }
    retention = RetentionSchedule(
      every: settings.retentionInterval, from: now, lastIndex: latest.position.index)
    self.now = now
    wasOnlyVoter = isOnlyVoter
    packing.hasFaults = engine.packs.contains { !$0.isSound }
    checkMissingRecords()
    packSoon()
  }

  package var engine: LogEngine<D> { disk.engine }
  /// The offset after the last applied record. Records below it are committed and on this server's disk.
  package var committedEnd: UInt64 { applied.tail.nextOffset }
  /// `tick`, and then `endTurn`, must be called by this time.
  package var deadline: Instant {
    min(
      min(core.deadline, appendsDue, diskDeadline, reads.first?.deadline ?? .never),
      min(
        leaderQueryDue, packing.due,
        cursorQueue.isEmpty && logQueue.isEmpty || diskQueue.isBusy ? retention.due : now))
  }
  /// The error of the last write that found the disk full; nil once a write has succeeded.
  package var diskFullError: CommitLogError? { diskQueue.diskFullError }
  /// The error that has stopped this replica until a restart: a failed write, or entries of a later version.
  package var diskFailure: CommitLogError? { diskQueue.failure }
  package var isDiskStalled: Bool { diskQueue.isStalled }
  package var isDiskBusy: Bool { diskQueue.isBusy }

  /// The leader, as known to this server or reported by another one.
  var knownLeader: Member? {
    if case .cutOffFromLeader(let members) = leaderAbsence { return members.first }
    return latest.members.first { $0.id == core.leader }
  }

  /// Saves the state as of the last applied entry. Called before the log is closed, so that the next start reads less.
  package func checkpointAll() throws(CommitLogError) {
    try engine.checkpoints.ofStop.write(applied)
  }

  // MARK: Events

  /// Passes an event to the Raft core, and returns the effects that the caller must carry out.
  package func handle(_ event: Event, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      // Forgets the other server's feature level, because that server may be downgraded before it reconnects.
      if case .disconnected(let node) = event { upgrade.levels[node] = nil }
      perform(core.handle(event, at: now))
    }
  }

  /// Handles expired timers: elections, heartbeats, the disk, and reads.
  package func tick(at now: Instant) -> [ReplicaEffect] {
    within(now) {
      if core.deadline <= self.now {
        perform(core.handle(.tick, at: self.now))
        updateClusterSpace()
        promoteLearners()
        finishUpgrade()
      }
      checkDisk()
      failExpiredReads()
    }
  }

  /// Ends a turn of the event loop. Starts a disk write for the queued requests, and answers committed requests while
  /// that write runs.
  package func endTurn(at now: Instant) -> [ReplicaEffect] {
    within(now) {
      checkSpace()
      handleQueued()
      writeLogChanges()
      writeCursors()
      perform(core.handle(.turnEnded, at: self.now))
      pump()
      startDisk()
      answerCommitted()
      checkCommits()
      checkLeader()
      startRetention()
      startPacking()
    }
  }

  func within(_ now: Instant, _ body: () -> Void) -> [ReplicaEffect] {
    self.now = max(self.now, now)
    body()
    pump()
    return takeEffects()
  }

  func takeEffects() -> [ReplicaEffect] {
    var done: [ReplicaEffect] = []
    swap(&done, &effects)
    return done
  }

  func perform(_ actions: [Action]) {
    for action in actions { perform(action) }
  }

  private func perform(_ action: Action) {
    switch action {
    case .send(let message, let node):
      let level = message.isHeartbeatResponse ? settings.featureLevel : 0
      let packet = Packet(
        message, clock: clock(for: message), featureLevel: level,
        isIncomplete: message.isHeartbeatResponse && mayBeIncomplete,
        space: message.hasSpaceReport ? spaceReport : nil)
      effects.append(.send(packet, to: node))
    case .saveHardState(let state): diskQueue.jobs.append(.save(state))
    case .truncate(let index): truncate(from: index)
    case .write(let first, _, let ticket): write(from: first, ticket)
    case .writeNoOperation(let index, let term, let ticket):
      writeNoOperation(index: index, term: term, ticket)
    case .replicate(let node): if !toPump.contains(node) { toPump.append(node) }
    case .sendSnapshot(let node, let session, let start):
      sendSnapshot(to: node, session, from: start)
    case .storeSnapshotChunk(let chunk): take(chunk)
    case .commit(let index): apply(through: index)
    case .roleChanged:
      upgrade = Upgrade()
      packing.incomplete = []
      otherDefaults = []
      clusterSpace.restartExhaustion()
      caughtUpSince = [:]
      if core.role != .leader {
        // The outcome of uncommitted commands is unknown: the next leader may or may not have their entries (rule 23).
        resolveWaiters(0...) { .unknown(term: core.hard.term, index: $0.index) }
        failWrittenAppends()
      }
      failForwarded()
      effects.append(.roleChanged)
    case .membershipChanged(let membership):
      continueTime(wasOnlyVoter)
      wasOnlyVoter = isOnlyVoter
      effects.append(.membershipChanged(membership))
    case .readReady(let id, let index): readReady(id, index)
    case .readFailed(let id): effects.append(.read(id: id, end: nil))
    case .logConfirmed: diskQueue.jobs.append(.confirmTail)
    case .refused(let refusal, let node): effects.append(.refused(refusal, from: node))
    }
  }

  /// Handles the result of one disk job. Results arrive in the order of their jobs. Only saves of term and vote may
  /// overtake other jobs, if the disk is full.
  func done(_ result: DiskResult) {
    switch result {
    case .saved: perform(core.handle(.hardStateSaved, at: now))
    case .truncated, .confirmed, .raised, .full: break
    case .installed(let state): installed(state)
    case .notInstalled: perform(core.handle(.snapshotFailed, at: now))
    case .needsPacks(let snapshot):
      perform(core.handle(.snapshotFailed, at: now))
      postpone(snapshot)
    case .written(let ticket, _):
      perform(core.handle(.written(ticket: ticket), at: now))
      // The written entries can now be read from disk, for followers that need them.
      for follower in core.followers where !toPump.contains(follower.node) {
        toPump.append(follower.node)
      }
    case .failed: perform(core.handle(.diskFailed, at: now))
    }
  }
}
