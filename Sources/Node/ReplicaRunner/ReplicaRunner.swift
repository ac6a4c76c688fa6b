package import ClusterProtocol
package import ReplicaAccess
import LogState
package import Raft
package import CommitLog
package import NIOCore
import RPC
package import Replication
package import Serving
package import Synchronization
package import TLS

/// Runs a `Replica`, which makes all Raft decisions, on an event loop: passes time, messages and requests to it, and
/// carries out its decisions. One thread writes the log. Another one writes checkpoints, which can take seconds if
/// there are many producers. Everything is confined to the event loop, except `identity`, `status` and members marked
/// "any thread".
package final class ReplicaRunner: @unchecked Sendable {
  package struct Settings: Sendable {
    /// This server's certificate for connections to other servers; nil for plaintext, in tests.
    package var tls: TLSContext?
    /// This server's name and its `host:port`, for servers that do not know it yet.
    package var name = ""
    package var address = ""
    /// Called on the disk thread after entries were written and synced, with the time it took in nanoseconds.
    package var onAppend: @Sendable (UInt64) -> Void = { _ in }
    /// Adds what the runner does not know to this server's report.
    package var completeReport: @Sendable (inout ServerReport) -> Void = { _ in }
    /// Called on the event loop when `committedAccess` has a new revision.
    package var onAccessChange: @Sendable () -> Void = {}
    /// Nil if tracing is off.
    package var tracer: Tracer?
    /// Nil without a bucket.
    package var makeBucket: BucketWork.Maker?

    package init() {}
  }

  package let identity: LogIdentity
  package let id: NodeID
  /// The log, for reads. Records from `committedEnd` on are not committed, so they must not be served.
  package let log: CommitLog
  package let eventLoop: any EventLoop
  let settings: Settings
  package let replica: Replica<LinuxDisk>
  let writeTracer: WriteTracer?
  package let notice: @Sendable (RaftEvent) -> Void
  /// Called after a commit has changed the logs with these ids; nil: any may have changed.
  private(set) var onLogsChange: @Sendable ([UInt64]?) -> Void = { _ in }
  /// Called after each commit, when `committedEnd` has its new value.
  private(set) var onCommit: @Sendable () -> Void = {}
  /// Called after `members()` has changed.
  private var onServersChange: @Sendable () -> Void = {}

  private let certificate: Mutex<TLSContext?>
  /// This server's current certificate for connections to other servers.
  var tlsInUse: TLSContext? { certificate.withLock { $0 } }

  let diskThread: DiskThread
  let handOver: DiskHandOver = DiskHandOver()
  /// Thread for checkpoints and retention, so that votes and appends do not wait for them. `stop` ends it.
  package let maintenanceThread = DiskThread()
  /// Reads entries that the page cache lacks. On the other two, a slow read would delay writes, or wait for a checkpoint.
  let readerThread: DiskThread = .init()
  /// For the reads of coordinators.
  let scanThreads = JobThreads()
  /// Those for which a repair or another server waits. Packing makes no pauses then.
  let awaitedJobs: Atomic<Int> = Atomic<Int>(0)
  /// Nil until this server first compacts a log.
  var compactionThread: DiskThread?
  /// Nil without a bucket.
  package let bucket: (any BucketWork)?

  /// How callbacks reach the runner between `start` and `stop`. A weak reference would slow down all its reference counting.
  final class Running: @unchecked Sendable { fileprivate(set) var runner: ReplicaRunner? }
  let running = Running()

  let links = PeerLinks()
  let requests = PendingRequests()
  let view: CommittedView
  let forwarded = ForwardedProgress()
  let answered: AnsweredProgress = .init()
  let expiringLogs = ExpiringLogs()
  var damagedFiles = DamagedFiles() { didSet { steadyState = nil } }
  var raisedAlarms = RaisedAlarms() { didSet { steadyState = nil } }
  private let published = PublishedStatus()
  /// As of the published status; nil if the next turn must publish all of it.
  private var steadyState: SteadyState?
  private let timer: DeadlineTimer
  let maintenanceControl: MaintenanceControl? = MaintenanceControl()

  /// Hash of the access rules in force, which should be the same on all servers.
  package let rulesHash = Atomic<UInt64>(0)
  package let revocations: Mutex<SharedRevocations> = .init(SharedRevocations([]))
  /// Whether this server has joined with an empty disk, and lacks the cluster's revocation lists. It admits no client then,
  /// so it reports that it catches up: it gets no vote, and is not chosen to lead.
  package let awaitsRevocations: Atomic<Bool> = .init(false)

  /// What `drain` waits for; nil until it is called.
  private var drained: EventLoopPromise<Void>?
  private var stallCheck: RepeatedTask?
  private(set) lazy var tickQueue: TickQueue = TickQueue.of(eventLoop)
  private var accessRevision: UInt64 = 0
  private var turnIsScheduled = false
  private var lastTurnWasLong = false
  private let afterPoll: AfterPoll
  private(set) var isStopping = false
  private(set) var stopped: EventLoopPromise<Void>?

  /// - Parameters:
  ///   - diskThread: writes the log. Stopped by the caller.
  ///   - notice: called on the event loop with each event that an operator should know of.
  package init(
    _ replica: sending Replica<LinuxDisk>, settings: Settings, diskThread: DiskThread,
    eventLoop: any EventLoop, notice: @escaping @Sendable (RaftEvent) -> Void
  ) {
    identity = replica.engine.identity
    view = CommittedView(CommittedLogs(replica.states.applied), end: replica.committedEnd)
    log = CommitLog(replica.engine)
    id = replica.id
    self.replica = replica
    self.settings = settings
    writeTracer = settings.tracer.map(WriteTracer.init)
    certificate = Mutex(settings.tls)
    self.diskThread = diskThread
    self.eventLoop = eventLoop
    timer = DeadlineTimer(on: eventLoop)
    afterPoll = AfterPoll(eventLoop)
    self.notice = notice
    bucket = settings.makeBucket?(replica, eventLoop) { [links] node in
      guard node != replica.id else { return settings.address }
      return links.isConnected(node) ? links[node].map { "\($0.address)" } : nil
    }
  }

  /// Nil if tracing is off. Any thread.
  package var tracer: Tracer? { settings.tracer }

  /// The latest published Raft status. Any thread.
  package var status: RaftStatus { published.status }

  /// Whether this server may serve reads: it is a member, and not cut off from the cluster's leader. Any thread.
  package var isMember: Bool { !published.fitness.has(.notMember) }

  /// Any thread.
  package var fitness: Fitness {
    published.fitness.with(.stale, if: answered.isStuck)
      .with(.catchingUp, if: awaitsRevocations.load(ordering: .acquiring))
  }

  /// Whether this server leads. Any thread.
  package var isLeader: Bool { published.isLeader }

  /// `logs.defaultStart`, without a lock. The disk may still have earlier records, but they must not be served. Any thread.
  package var committedStart: UInt64 { view.start }

  /// The offset after the last committed record. Records below it may be served. Any thread.
  package var committedEnd: UInt64 { view.end }

  /// These three as in `AnsweredProgress`. Any thread.
  package var answeredAhead: UInt64 { answered.index }
  package var cannotApplyAnswered: Bool { answered.isStuck }
  package var hasAnsweredForOtherLogs: Bool { answered.hasOtherLogs }

  package static func now() -> Instant { Instant(nanoseconds: NIODeadline.now().uptimeNanoseconds) }

  /// Starts the replica, its timers and its links. Any thread.
  /// - Parameters:
  ///   - onCommit: called on the event loop after entries were committed, and after `onLogsChange` for all of them.
  ///   - onLogsChange: called if named logs have changed.
  ///   - onServersChange: called on the event loop after `members()` has changed.
  package func start(
    onCommit: @escaping @Sendable () -> Void = {},
    onLogsChange: @escaping @Sendable ([UInt64]?) -> Void = { _ in },
    onServersChange: @escaping @Sendable () -> Void = {}
  ) {
    eventLoop.execute { [self] in
      if !isStopping { running.runner = self }
      self.onCommit = onCommit
      self.onLogsChange = onLogsChange
      self.onServersChange = onServersChange
      committed(end: replica.committedEnd)
      onCommit()
      // Without the pipe, turns are only less fair.
      _ = afterPoll.start { [running] in running.runner?.endTurn() }
      connect()
      publish()
      arm()
      repeatSavedDeletions()
      bucket?.start(running.runner)
      stallCheck = eventLoop.scheduleRepeatedTask(
        initialDelay: .milliseconds(250), delay: .milliseconds(250)
      ) { [running] _ in running.runner?.maintainLinks() }
    }
  }

  func committed(end: UInt64) {
    // The replica reports only changes of named logs.
    if view.publish(replica, end: end) { onLogsChange([0]) }
  }

  /// Returns when `status` meets the condition, after `limit`, or when this server stops. Any thread.
  package func wait(
    within limit: TimeAmount? = nil, until isReached: @escaping @Sendable (RaftStatus) -> Bool
  ) async {
    let done = eventLoop.flatSubmit { [self] in
      let reached = published.wait(on: eventLoop, within: limit, until: isReached)
      publish()
      return reached
    }
    // The promise never fails.
    try? await done.get()
  }

  /// Replaces the certificate for connections to other servers, as `PeerLink.replaceTLS` does. Any thread.
  package func replaceTLS(_ tls: TLSContext) {
    certificate.withLock { $0 = tls }
    eventLoop.execute { [self] in links.replaceTLS(tls) }
  }

  /// Replaces the alarms about matters outside the log. Any thread.
  package func raise(_ alarms: [ServerAlarm]) {
    eventLoop.execute { [self] in
      raisedAlarms.outside = alarms
      if !isStopping { publish() }
    }
  }

  /// Connects to a server at the address that it has told, if it cannot be reached at the one in the log. Any thread.
  package func storeAddress(_ address: PeerAddress, of node: NodeID) {
    eventLoop.execute { [self] in
      if node != id, links.report(address, of: node, at: Self.now()) { connect() }
    }
  }

  /// Handles a message from another server. Any thread.
  /// - Parameter traces: the trace contexts that came with its entries.
  package func receive(_ packet: Packet, from node: NodeID, traces: [String] = []) {
    guard eventLoop.inEventLoop else {
      return eventLoop.execute { self.receive(packet, from: node, traces: traces) }
    }
    let before: UInt64 = traces.isEmpty ? .max : replica.core.log.lastIndex
    step { replica.receive(packet, from: node, at: $0) }
    if let writeTracer, replica.core.log.lastIndex > before {
      writeTracer.received(through: replica.core.log.lastIndex, traces)
    }
  }

  /// Rejects new append requests. Any thread.
  package func refuseAppends() {
    eventLoop.execute { [self] in
      replica.close()
      endTurnSoon()
    }
  }

  /// Rejects new append requests. Returns when the accepted ones and the commands in the log are answered, or this server
  /// has stopped. Any thread.
  package func drain() async {
    refuseAppends()
    let done = eventLoop.flatSubmit { [self] in
      let promise = drained ?? eventLoop.makePromise(of: Void.self)
      drained = promise
      settleDrain()
      return promise.futureResult
    }
    // The promise never fails.
    try? await done.get()
  }

  private func settleDrain() {
    guard let drained, isStopping || !replica.hasAppends && !replica.hasWrittenCommands else {
      return
    }
    drained.succeed()
  }

  /// Ends pending commands and linearizable reads as `stop` does, and refuses later ones. Any thread.
  package func abandonRequests() {
    eventLoop.execute { [self] in
      requests.abandon(term: replica.core.hard.term, index: replica.core.log.lastIndex)
    }
  }

  /// Ends all pending requests, then closes the log. Commands that have started get the outcome "unknown".
  package func stop() async throws(CommitLogError) {
    await bucket?.stop()
    let done = eventLoop.flatSubmit { [self] in
      let promise = stopped ?? eventLoop.makePromise(of: Void.self)
      stopped = promise
      beginToStop()
      return promise.futureResult
    }
    // The promise never fails.
    try? await done.get()
    let unfinished = try? await eventLoop.submit { self.damagedFiles.runningRepairs }.get()
    for task in unfinished ?? [] {
      task.cancel()
      await task.value
    }
    maintenanceThread.stop()
    readerThread.stop()
    scanThreads.stop()
    compactionThread?.stop()
    let failure = replica.diskFailure == nil ? writeFinalCheckpoint() : nil
    // Closing saves this mark. Without it, damage in the latest entries would count as a torn write, and they would be cut.
    replica.engine.noteCommitted(replica.applied.position.index)
    try replica.engine.close()
    if let failure { throw failure }
  }

  /// Writes a checkpoint, which makes the next start of the server faster. Returns the error if that failed. A full
  /// disk is no error, because the checkpoint is not necessary.
  private func writeFinalCheckpoint() -> CommitLogError? {
    do throws(CommitLogError) {
      try replica.checkpointAll()
      return nil
    } catch {
      return error.isRetryable ? nil : error
    }
  }

  private func beginToStop() {
    guard !isStopping else { return }
    isStopping = true
    running.runner = nil
    timer.cancel()
    stallCheck?.cancel()
    afterPoll.stop()
    links.closeAll()
    requests.abandon(term: replica.core.hard.term, index: replica.core.log.lastIndex)
    carryOut(replica.failAppends(at: Self.now()))
    settleDrain()
    publish()
    answered.publish(replica, isStopping: true)
    if !replica.isDiskBusy { stopped?.succeed() }
  }

  // MARK: Steps

  /// Passes an event to the replica and carries out the resulting effects.
  package func step(_ body: (Instant) -> [ReplicaEffect]) {
    guard !isStopping else { return }
    carryOut(body(Self.now()))
    writeTracer?.endReplications(replica.core)
    endTurnSoon()
  }

  /// Schedules `endTurn` for the time when all input that can be read now is handled. `endTurn` then writes all new
  /// entries together, and sends the answers.
  func endTurnSoon() {
    guard !turnIsScheduled else { return }
    turnIsScheduled = true
    // Otherwise write could follow write while the followers' replies stay unread, and this server would step down.
    if lastTurnWasLong, afterPoll.request() { return }
    tickQueue.add { self.endTurn() }
  }

  private func endTurn() {
    turnIsScheduled = false
    guard !isStopping else { return }
    requests.beginCommands()
    maintenanceControl?.exchange(with: replica)
    let began = Self.now()
    carryOut(replica.endTurn(at: began))
    lastTurnWasLong = Self.now().since(began) > 5_000_000
    settleDrain()
    if accessRevision != replica.accessRevision {
      accessRevision = replica.accessRevision
      settings.onAccessChange()
    }
    publishTurn()
    answered.publish(replica, isStopping: false)
    arm()
    bucket?.advance()
  }

  private func arm() { timer.arm(for: replica.deadline) { self.tick() } }

  private func tick() {
    guard !isStopping else { return }
    guard Self.now() >= replica.deadline else { return arm() }
    step { replica.tick(at: $0) }
  }

  /// Most turns change only indexes. Compaction's alarm may wait for `maintainLinks`.
  private func publishTurn() {
    guard let steadyState, links.hasReachedAll, steadyState == replica.steadyState else {
      return publish()
    }
    published.advance(
      last: replica.core.log.lastIndex, commit: replica.core.commit,
      applied: replica.states.applied.tail.nextIndex - 1, end: replica.committedEnd)
    published.wakeWaiters(all: false)
  }

  /// Cheaper to copy than to build, which looks up generic types.
  private static let blankStatus = RaftStatus()

  package func publish() {
    var now = Self.blankStatus
    now.role = replica.core.role
    now.term = replica.core.hard.term
    now.leader = replica.core.leader
    now.members = replica.states.latest.members
    now.start = replica.states.applied.start
    now.settings = replica.states.applied.settings
    now.retention = replica.retention
    now.featureLevel = replica.states.applied.featureLevel
    now.lastIndex = replica.core.log.lastIndex
    now.commitIndex = replica.core.commit
    now.appliedIndex = replica.states.applied.tail.nextIndex - 1
    now.committedEnd = replica.committedEnd
    now.diskFullError = replica.diskFullError
    now.isHeldBack = replica.isHeldBack
    now.spaceShortage = replica.spaceShortage
    now.diskFailure = replica.diskFailure
    now.isDiskStalled = replica.isDiskStalled
    now.awaitsPacks = replica.catchUp.isSnapshot
    now.fitness = replica.fitness
    now.isReady = replica.core.role == .leader && replica.core.hasCommittedInTerm
    now.membershipIndex = replica.core.membershipIndex
    (now.reachable, now.sick) = (links.reachable(), sickFollowers)
    now.alarms = alarms()
    if case .cutOffFromLeader(let members) = replica.leaderAbsence {
      now.isCutOffFromLeader = true
      now.members = members
      now.leader = members[0].id
    }
    steadyState = replica.steadyState
    let before = published.replace(with: now, of: id)
    if (before.role, before.term, before.leader) != (now.role, now.term, now.leader)
      || before.members != now.members || before.featureLevel != now.featureLevel
      || !before.alarms.elementsEqual(now.alarms, by: { $0.isSame(as: $1) })
    {
      notice(.changed(now))
    }
    if !now.hasSameServers(as: before) { onServersChange() }
    published.wakeWaiters(all: isStopping)
  }
}
