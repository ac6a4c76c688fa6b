package import ClusterProtocol
package import LogState
package import Maintenance
package import Raft
package import CommitLog
import DiskPlanner

/// One server's part in a Raft group: the Raft core and its log on disk. Synchronous and deterministic: the same
/// events at the same times give the same effects, so that the simulator can run this code, too.
///
/// Each Raft log entry is one frame, written once. All other state belongs to parts. A part knows neither the replica nor
/// another part's state: the replica passes it an event with the facts that it needs, and carries out what it returns.
/// A `Coordinator` asks for them through `CoordinatorHost` instead.
package final class Replica<D: Disk> {
  package typealias Settings = ReplicaSettings

  package let id: NodeID
  package let settings: Settings
  /// The acknowledged records that this server may have lost before this start. Relevant only while `core.isInDoubt`.
  package let loss: TailLoss?
  package let disk: ReplicaDisk<D>
  package let core: RaftCore

  /// Called for each entry when it is added to the log, and again when it is applied. It must not read `applied` or `latest`.
  package var onEntry: ((_ entry: PendingEntry, _ isApplied: Bool) -> Void)?

  /// For frequent reads by other modules, where `applied` and `latest` would copy the whole state.
  package internal(set) var states: ReplicaStates
  let diskQueue: DiskQueue
  let clock: ReplicaClock
  var idleClock = IdleClock(electedAt: .zero)
  var stampWatch: StampWatch = StampWatch()

  // Clients' requests that are not answered yet.
  var appends = AppendQueue()
  var unwritten: UnwrittenAnswers = .init()
  var repeatedEntries: RepeatedEntries = .init()
  let recentTerms: RecentTerms = RecentTerms()
  var forwarder: Forwarder
  let coordinators: [any Coordinator]
  var work: CoordinatorWork = CoordinatorWork()
  var waiters = CommandWaiters()
  var reads: ReadQueue

  // Replication.
  var sender: EntrySender
  package let noticeWaiver: NoticeWaiver = NoticeWaiver()
  var commitWatch = CommitWatch()
  var snapshotSender: SnapshotSender
  var snapshotReceiver = SnapshotReceiver()

  // Disk space.
  let space: SpaceControl
  var ahead = StateAhead()
  package let maintenance: MaintenanceScheduler<D>

  // The other members.
  let pace: PaceWatch?
  var promotion: Promotion
  var upgrade: Upgrade
  var sharedRetention: SharedRetention
  var processes = ProcessWatch()
  var leaderSearch: LeaderSearch

  /// Time of the latest event.
  package internal(set) var now: Instant
  /// The effects of the event that is being handled.
  var effects: [ReplicaEffect] = []

  /// Opens the data folder at `path`.
  ///
  /// - Parameters:
  ///   - initialMembers: the members until a configuration entry in the log replaces them.
  ///   - isNew: whether this server has never been in a group, so that the file with its vote may be missing.
  package init(
    _ path: String, disk: D, settings: Settings, initialMembers: [Member], isNew: Bool,
    random: SeededRandom, at now: Instant
  ) throws(CommitLogError) {
    var options = settings.log
    options.keepsReserve = true
    // An index takes its space at once. An entry has at least 96 bytes in the store, and 12 there.
    options.indexBytes = min(options.indexBytes, max(4096, options.segmentBytes / 8))
    let engine = try LogEngine.ofReplica(path, disk: disk, options: options)
    guard engine.featureLevel <= settings.featureLevel else {
      throw .laterVersion(what: path, level: engine.featureLevel)
    }
    let id = NodeID(engine.identity.storageID)
    var hardState = try HardStateFile(in: engine.folder, of: id, disk: disk, isNew: isNew)
    var opened = try OpenedLog(engine, initialMembers: initialMembers)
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
    self.disk = ReplicaDisk(
      engine, hardState, initialMembers: initialMembers, checkpointed: opened.checkpointed,
      applied: opened.applied, settings: settings)
    states = ReplicaStates(applied: opened.applied, pending: opened.pending)
    let latest = states.latest
    guard latest.featureLevel <= settings.featureLevel else {
      throw .laterVersion(what: path, level: latest.featureLevel)
    }
    // The data folder may record a lower feature level than its log has: after a restore, or if the file `identity`
    // was lost and rebuilt.
    try engine.raiseFeatureLevel(to: latest.featureLevel)
    core = RaftCore(id, settings: settings.raft, start: opened.start, random: random, at: now)
    // The last process may have ended between writing such a change and saving the mark.
    if let change = core.changeByOnlyVoter { try engine.saveCommitMark(change) }
    maintenance = MaintenanceScheduler(
      of: id, self.disk.maintenance, settings.maintenance, lastIndex: latest.position.index, at: now
    )
    self.now = now
    diskQueue = DiskQueue(settings)
    clock = ReplicaClock(of: id, voters: core.membership.voters, settings)
    forwarder = Forwarder(settings)
    reads = ReadQueue(limit: settings.raft.pendingReads)
    let limits: SubjectLimits = settings.subjectLimits
    let queues: [any Coordinator] = [LogQueue(limits), CursorQueue(limits)]
    coordinators = queues + settings.coordinators(settings)
    sender = EntrySender(maxBytes: settings.appendBytes)
    snapshotSender = SnapshotSender(chunkBytes: settings.appendBytes)
    space = SpaceControl(settings)
    promotion = Promotion(settings)
    pace = settings.pacePeriod.map { PaceWatch(of: id, period: $0) }
    upgrade = Upgrade(of: id, settings)
    sharedRetention = SharedRetention(of: id, settings)
    leaderSearch = LeaderSearch(of: id, electionTimeout: settings.raft.electionTimeout.upperBound)
    maintain(.logOpened)
    packSoon()
  }

  package var engine: LogEngine<D> { disk.engine }
  /// The state as of the last applied entry.
  package var applied: ReplicatedState { _read { yield states.applied } }
  /// The state as of the log's end, including uncommitted entries.
  package var latest: ReplicatedState { _read { yield states.latest } }
  /// The offset after the last applied record. Records below it are committed and on this server's disk.
  package var committedEnd: UInt64 { applied.tail.nextOffset }
  /// `tick`, and then `endTurn`, must be called by this time.
  package var deadline: Instant {
    // With more than two arguments, `min` takes an array.
    let requests: Instant = min(min(appendsDue, answersDue), min(reads.deadline, coordinatorsDue))
    let storage: Instant = min(diskQueue.deadline, maintenance.deadline(applied: committedIndex))
    let others: Instant = min(leaderSearch.due, forwarder.deadline)
    return min(min(core.deadline, others), min(requests, storage))
  }
  /// The error of the last write that found the disk full; nil once a write has succeeded.
  package var diskFullError: CommitLogError? { diskQueue.diskFullError }
  /// The error that has stopped this replica until a restart: a failed write, or entries of a later version.
  package var diskFailure: CommitLogError? { diskQueue.failure }
  package var isDiskStalled: Bool { diskQueue.isStalled }
  package var isDiskBusy: Bool { diskQueue.isBusy }

  /// This machine's clock in nanoseconds since 1970.
  package var wallClock: UInt64 { settings.wallClock?() ?? settings.log.clock() }

  /// The cluster time in nanoseconds since 1970; nil while it is unknown.
  package func time(at now: Instant) -> UInt64? {
    clock.time(at: now, voters: core.membership.voters)
  }

  /// The leader, as known to this server or reported by another one.
  var knownLeader: Member? {
    if case .cutOffFromLeader(let members) = leaderAbsence { return members.first }
    return latest.members.first { $0.id == core.leader }
  }

  /// Saves the state as of the last applied entry. Called before the log is closed, so that the next start reads less.
  package func checkpointAll() throws(CommitLogError) {
    guard disk.meter.room.fits(.optionalCheckpoint(disk.meter.checkpointBytes)) else { return }
    try engine.checkpoints.ofStop.write(applied)
  }

  // MARK: Events

  /// Passes an event to the Raft core, and returns the effects that the caller must carry out.
  package func handle(_ event: Event, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      if case .disconnected(let node) = event { upgrade.disconnected(node) }
      perform(core.handle(event, at: now))
    }
  }

  /// Handles expired timers: elections, heartbeats, the disk, and reads.
  package func tick(at now: Instant) -> [ReplicaEffect] {
    within(now) {
      if core.deadline <= self.now {
        let lateness: UInt64 = self.now.since(core.deadline)
        perform(core.handle(.tick, at: self.now))
        checkPace(lateness: lateness)
        updateClusterSpace()
        promoteLearners()
        finishUpgrade()
        storeRetention()
      }
      if diskQueue.tick(at: self.now) { perform(core.handle(.diskStalled(true), at: self.now)) }
      if forwarder.deadline <= self.now { failForwarded(through: self.now) }
      for id in reads.takeExpired(at: self.now) { effects.append(.read(id: id, end: nil)) }
    }
  }

  /// Ends a turn of the event loop. Starts a disk write for the queued requests, and answers committed requests while
  /// that write runs.
  package func endTurn(at now: Instant) -> [ReplicaEffect] {
    within(now) {
      checkSpace()
      // Before the next write, whose timing follows the answers.
      let isLagging: Bool = answersDue <= self.now
      if isLagging { appends.committed(after: committedIndex, through: core.commit, at: self.now) }
      let maySend: Bool = nextSend <= self.now
      if stampWatch.isDue { watchStamps() }
      let end: UInt64 = states.latest.tail.nextIndex
      handleQueued()
      runCoordinators(maySend: maySend, hasRecords: states.latest.tail.nextIndex != end)
      if core.hasTurnWork { perform(core.handle(.turnEnded, at: self.now)) }
      pump()
      startDisk()
      answerCommitted()
      if isLagging { answerAhead() }
      if !waiters.isEmpty, core.role != .leader { failUncertainCommands() }
      commitWatch.note(
        commit: core.commit, lastIndex: core.log.lastIndex, isLeader: core.role == .leader,
        at: self.now)
      checkLeader()
      startMaintenance()
    }
  }

  @inline(__always)
  func within(_ now: Instant, _ body: () -> Void) -> [ReplicaEffect] {
    self.now = max(self.now, now)
    body()
    pump()
    return takeEffects()
  }

  package func emit(_ effect: ReplicaEffect?) { if let effect { effects.append(effect) } }

  func takeEffects() -> [ReplicaEffect] { effects.isEmpty ? [] : exchange(&effects, with: []) }

  /// Takes back effects that are carried out, so that the next ones need no allocation.
  package func reuse(_ done: inout [ReplicaEffect]) {
    guard effects.isEmpty, done.capacity > effects.capacity, done.capacity <= 512 else { return }
    if !done.isEmpty { done.removeAll(keepingCapacity: true) }
    swap(&effects, &done)
  }

  func perform(_ actions: consuming [Action]) {
    var actions: [Action] = consume actions
    guard !actions.isEmpty else { return }
    // Taking an action from the end moves it; a subscript would copy it.
    if actions.count > 1 { actions.withUnsafeMutableBufferPointer { $0.reverse() } }
    while let action = actions.popLast() { perform(action) }
    core.reuse(&actions)
  }

  func perform(_ action: Action) {
    switch action {
    case .send(let message, let node):
      let level = message.isHeartbeatResponse ? settings.featureLevel : 0
      var packet = Packet(
        message, clock: clock.stamp(for: message, voters: core.membership.voters, at: now),
        featureLevel: level,
        fitness: message.isHeartbeatResponse ? fitness.without(.full) : .init(),
        space: message.hasSpaceReport ? spaceReport : nil)
      if case .heartbeat = message { packet.clockUncertainty = clock.uncertainty }
      effects.append(.send(packet, to: node))
    case .saveHardState(let state): diskQueue.add(.save(state))
    case .truncate(let index): truncate(from: index)
    case .write, .storeSnapshotChunk: preconditionFailure("\(action) without a received message")
    case .writeNoOperation(let index, let term, let ticket):
      writeNoOperation(index: index, term: term, ticket)
    case .replicate(let node): sender.schedule(node)
    case .sendSnapshot(let node, let session, let start):
      sendSnapshot(to: node, session, from: start)
    case .commit(let index): apply(through: index)
    case .roleChanged:
      upgrade.roleChanged()
      sharedRetention.roleChanged()
      space.roleChanged(at: now)
      pace?.roleChanged()
      promotion.roleChanged()
      maintenance.stopCompaction()
      stopCoordinators()
      if core.role != .leader {
        failUncertainCommands()
        failWrittenAppends()
      }
      awaitEarlierLeader()
      effects.append(.roleChanged)
    case .membershipChanged(let membership):
      clock.votersChanged(to: core.membership.voters, at: now)
      effects.append(.membershipChanged(membership))
    case .readReady(let id, let index): readReady(id, index)
    case .readFailed(let id): effects.append(.read(id: id, end: nil))
    case .logConfirmed: diskQueue.add(.confirmTail)
    case .refused(let refusal, let node): effects.append(.refused(refusal, from: node))
    }
  }
}
