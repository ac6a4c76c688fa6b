package import ClusterProtocol
package import GroupAccess
import LogState
package import Raft
package import CommitLog
package import NIOCore
import RPC
package import LogGroup
package import Serving
package import Synchronization
package import TLS

/// Runs a `Replica`, which makes all Raft decisions, on an event loop: passes time, messages and requests to it, and
/// carries out its decisions. One thread writes the log. Another one writes checkpoints, which can take seconds if
/// there are many producers. Everything is confined to the event loop, except `identity`, `status` and members marked
/// "any thread".
package final class GroupRunner: @unchecked Sendable {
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
    /// Nil if tracing is off.
    package var tracer: Tracer?

    package init() {}
  }

  package let identity: LogIdentity
  package let id: NodeID
  /// The log, for reads. Records from `committedEnd` on are not committed, so they must not be served.
  package let log: CommitLog
  package let eventLoop: any EventLoop
  let settings: Settings
  let replica: Replica<LinuxDisk>
  let writeTracer: WriteTracer?
  let notice: @Sendable (RaftEvent) -> Void
  private let published = Mutex(RaftStatus())
  private let membership = Atomic(true)
  private let leads = Atomic(false)
  private let start: Atomic<UInt64>
  private let end: Atomic<UInt64>
  /// The offset after the last record that the leader has committed for a client of this server.
  let forwardedEnd = Atomic<UInt64>(0)
  /// Number of times that the leader has committed records of named logs for clients of this server, and for how many of
  /// those this server is known to have the records.
  let forwardedNamed = Atomic<UInt64>(0)
  let knownNamed = Atomic<UInt64>(0)
  let committedLogs: Mutex<CommittedLogs>
  /// Incremented under the lock of `committedLogs`, so a thread that has read the new logs also reads the new count.
  let logsChanges = Atomic(0)
  /// The ids of logs that were seen to expire when idle, and how often one was added. Empty after a start or a snapshot:
  /// adding a log again only makes readers look at their logs once more.
  var expiringLogs: Set<UInt64> = []
  let expiringLogsAdded = Atomic(0)
  /// Called after a commit has changed the named logs with these ids; nil: any may have changed.
  private(set) var onLogsChange: @Sendable ([UInt64]?) -> Void = { _ in }
  /// Called after each commit, when `committedEnd` has its new value.
  private var onCommit: @Sendable () -> Void = {}
  /// Called after `members()` has changed.
  private var onServersChange: @Sendable () -> Void = {}

  private let certificate: Mutex<TLSContext?>
  /// This server's current certificate for connections to other servers.
  var tlsInUse: TLSContext? { certificate.withLock { $0 } }
  var links: [NodeID: PeerLink] = [:]
  /// The feature level that was last set on all links.
  var announcedLevel: UInt32?
  /// Servers to which this one has a connection, or had one since the last check, which is every 250 ms. Without that,
  /// a bad connection could change the list of servers, which clients are sent, many times a second.
  var reachable: Set<NodeID> = []
  /// Addresses that other servers have told, and when. The log has none of a leader that is just adding this server, and
  /// an old one of a member that has moved.
  var reported: [NodeID: (address: PeerAddress, at: Instant)] = [:]
  /// Removed members whose link is still open, with the time of their removal.
  var removedMembers: [NodeID: Instant] = [:]
  /// Servers whose messages are dropped, with the reason. Each is reported only once.
  var refused: Set<Refused> = []

  let diskThread: DiskThread
  /// Thread for checkpoints and retention, so that votes and appends do not wait for them. `stop` ends it.
  package let maintenanceThread = DiskThread()

  /// Repairs in progress, by the path of the damaged segment file.
  var repairing: [String: Task<Void, Never>] = [:]
  /// Damaged segment files that cannot be repaired, because there are no other members.
  var unrepairable: Set<String> = []
  /// Time at which each current alarm was raised, in nanoseconds since 1970, by kind of alarm.
  var alarmTimes: [String: UInt64] = [:]
  /// Since when the clock has been wrong without interruption; nil if it is right.
  var clockWrongSince: Instant?
  /// Found by the last retention run.
  var pinnedSpace: PinnedSpace?
  /// Alarms about matters outside the log, such as certificates.
  private(set) var otherAlarms: [ServerAlarm] = []
  /// Hash of the access rules in force, which should be the same on all servers.
  package let rulesHash = Atomic<UInt64>(0)

  /// A caller that waits for the outcome of a command.
  typealias CommandCaller = CheckedContinuation<CommandOutcome, Never>
  var runningCommands: [UInt64: CommandCaller] = [:]
  /// Commands that wait for their turn, by the caller's name in UTF-8. Running many at once would block the event loop.
  var queuedCommands = FairQueue<[UInt8], QueuedCommand>()
  static let maxRunningCommands = 64
  /// Maximum number of queued commands of one caller; more are refused.
  static let maxQueuedCommands = 1000
  var pendingReads: [UInt64: CheckedContinuation<UInt64?, Never>] = [:]
  /// Completed when all accepted append requests are answered; nil until `drain` is called.
  var drained: EventLoopPromise<Void>?
  /// Number of the last request. Starts at random, so that late responses from before a restart match no new request.
  var lastRequest = UInt64.random(in: 1...(1 << 61))
  private var statusWaiters: [UInt64: StatusWaiter] = [:]

  private var timer: Scheduled<Void>?
  private var timerDue = Instant.never
  private var stallCheck: RepeatedTask?
  private var turnIsScheduled = false
  private var lastTurnWasLong = false
  private let afterPoll: AfterPoll
  var isStopping = false
  var stopped: EventLoopPromise<Void>?

  /// - Parameters:
  ///   - diskThread: writes the log, and reads entries for servers with a damaged log. Stopped by the caller.
  ///   - notice: called on the event loop with each event that an operator should know of.
  package init(
    _ replica: sending Replica<LinuxDisk>, settings: Settings, diskThread: DiskThread,
    eventLoop: any EventLoop, notice: @escaping @Sendable (RaftEvent) -> Void
  ) {
    identity = replica.engine.identity
    start = Atomic(replica.applied.start.offset)
    end = Atomic(replica.committedEnd)
    committedLogs = Mutex(CommittedLogs(replica.applied))
    log = CommitLog(replica.engine)
    id = replica.id
    self.replica = replica
    self.settings = settings
    writeTracer = settings.tracer.map(WriteTracer.init)
    certificate = Mutex(settings.tls)
    self.diskThread = diskThread
    self.eventLoop = eventLoop
    afterPoll = AfterPoll(eventLoop)
    self.notice = notice
  }

  /// Nil if tracing is off. Any thread.
  package var tracer: Tracer? { settings.tracer }

  /// The latest published Raft status. Any thread.
  package var status: RaftStatus { published.withLock { $0 } }

  /// Whether this server may serve reads: it is a member, and not cut off from the cluster's leader. Any thread.
  package var isMember: Bool { membership.load(ordering: .relaxed) }

  /// Whether this server leads. Any thread.
  package var isLeader: Bool { leads.load(ordering: .relaxed) }

  /// `logs.defaultStart`, without a lock. The disk may still have earlier records, but they must not be served. Any thread.
  package var committedStart: UInt64 { start.load(ordering: .acquiring) }

  /// The offset after the last committed record. Records below it may be served. Any thread.
  package var committedEnd: UInt64 { end.load(ordering: .acquiring) }

  package static func now() -> Instant { Instant(nanoseconds: NIODeadline.now().uptimeNanoseconds) }

  /// Starts the replica, its timers and its links. Any thread.
  /// - Parameters:
  ///   - onCommit: called on the event loop after records were committed.
  ///   - onLogsChange: called after that, if named logs have changed.
  ///   - onServersChange: called on the event loop after `members()` has changed.
  package func start(
    onCommit: @escaping @Sendable () -> Void = {},
    onLogsChange: @escaping @Sendable ([UInt64]?) -> Void = { _ in },
    onServersChange: @escaping @Sendable () -> Void = {}
  ) {
    eventLoop.execute { [self] in
      self.onCommit = onCommit
      self.onLogsChange = onLogsChange
      self.onServersChange = onServersChange
      committed(end: replica.committedEnd)
      // Without the pipe, turns are only less fair.
      _ = afterPoll.start { [weak self] in self?.endTurn() }
      connect()
      publish()
      arm()
      repeatSavedDeletions()
      stallCheck = eventLoop.scheduleRepeatedTask(
        initialDelay: .milliseconds(250), delay: .milliseconds(250)
      ) { [weak self] _ in self?.maintainLinks() }
    }
  }

  func committed(end: UInt64) {
    // The new value is built, and the old one is freed, outside the lock.
    let new = CommittedLogs(replica.applied)
    _ = committedLogs.withLock {
      logsChanges.add(1, ordering: .sequentiallyConsistent)
      return exchange(&$0, with: new)
    }
    start.store(new.defaultStart, ordering: .releasing)
    self.end.store(end, ordering: .sequentiallyConsistent)
    onCommit()
  }

  /// A caller that waits until the status meets a condition.
  private struct StatusWaiter {
    let isReached: @Sendable (RaftStatus) -> Bool
    let promise: EventLoopPromise<Void>
  }

  /// Returns when `status` meets the condition, after `limit`, or when this server stops. Any thread.
  package func wait(
    within limit: TimeAmount? = nil, until isReached: @escaping @Sendable (RaftStatus) -> Bool
  ) async {
    let done = eventLoop.flatSubmit { [self] in
      let promise = eventLoop.makePromise(of: Void.self)
      lastRequest += 1
      let number = lastRequest
      statusWaiters[number] = StatusWaiter(isReached: isReached, promise: promise)
      if let limit {
        eventLoop.assumeIsolated().scheduleTask(in: limit) {
          self.statusWaiters.removeValue(forKey: number)?.promise.succeed()
        }
      }
      publish()
      return promise.futureResult
    }
    // The promise never fails.
    try? await done.get()
  }

  /// Replaces the certificate for connections to other servers, and reconnects. Any thread.
  package func replaceTLS(_ tls: TLSContext) {
    certificate.withLock { $0 = tls }
    eventLoop.execute { [self] in
      for link in links.values { link.close() }
      links.removeAll()
      connect()
    }
  }

  /// Replaces the alarms about matters outside the log. Any thread.
  package func raise(_ alarms: [ServerAlarm]) {
    eventLoop.execute { [self] in
      otherAlarms = alarms
      if !isStopping { publish() }
    }
  }

  /// Connects to a server at the address that it has told, if it cannot be reached at the one in the log. Any thread.
  package func storeAddress(_ address: PeerAddress, of node: NodeID) {
    eventLoop.execute { [self] in
      guard node != id, links[node]?.address != address, links[node]?.isConnected != true else {
        return
      }
      if reported.count >= Self.maxReported { reported.removeAll() }
      reported[node] = (address, Self.now())
      connect()
    }
  }

  private static let maxReported = 16

  /// A server whose messages were dropped, and the reason.
  struct Refused: Hashable {
    var node: NodeID
    var refusal: MessageRejection
  }

  /// Handles a message from another server. Any thread.
  /// - Parameter traces: the trace contexts that came with its entries.
  package func receive(_ packet: Packet, from node: NodeID, traces: [String] = []) {
    guard eventLoop.inEventLoop else {
      return eventLoop.execute { self.receive(packet, from: node, traces: traces) }
    }
    let before = replica.core.log.lastIndex
    step { replica.receive(packet, from: node, at: $0) }
    if let writeTracer, replica.core.log.lastIndex > before {
      writeTracer.received(through: replica.core.log.lastIndex, traces)
    }
  }

  /// Ends all pending requests, then closes the log. Commands that have started get the outcome "unknown".
  package func stop() async throws(CommitLogError) {
    let done = eventLoop.flatSubmit { [self] in
      let promise = stopped ?? eventLoop.makePromise(of: Void.self)
      stopped = promise
      beginToStop()
      return promise.futureResult
    }
    // The promise never fails.
    try? await done.get()
    let unfinished = try? await eventLoop.submit { Array(self.repairing.values) }.get()
    for task in unfinished ?? [] {
      task.cancel()
      await task.value
    }
    maintenanceThread.stop()
    let failure = replica.diskFailure == nil ? writeFinalCheckpoint() : nil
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
    timer?.cancel()
    stallCheck?.cancel()
    afterPoll.stop()
    for link in links.values { link.close() }
    links.removeAll()
    abandonRequests()
    publish()
    if !replica.isDiskBusy { stopped?.succeed() }
  }

  // MARK: Steps

  /// Passes an event to the replica and carries out the resulting effects.
  func step(_ body: (Instant) -> [ReplicaEffect]) {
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
    eventLoop.assumeIsolated().execute { self.endTurn() }
  }

  private func endTurn() {
    turnIsScheduled = false
    guard !isStopping else { return }
    beginCommands()
    let began = Self.now()
    carryOut(replica.endTurn(at: began))
    lastTurnWasLong = Self.now().since(began) > 5_000_000
    settleDrain()
    publish()
    arm()
  }

  /// Sets the timer for the replica's next deadline, unless it fires earlier already. Most deadlines are postponed
  /// before they are due, so the timer is not moved each time: when it fires, the deadline is checked again.
  private func arm() {
    let due = replica.deadline
    guard due < timerDue, due < .never else { return }
    timer?.cancel()
    timerDue = due
    let deadline = NIODeadline.uptimeNanoseconds(due.nanoseconds)
    timer = eventLoop.assumeIsolated().scheduleTask(deadline: deadline) { self.tick() }
  }

  private func tick() {
    timerDue = .never
    guard !isStopping else { return }
    guard Self.now() >= replica.deadline else { return arm() }
    step { replica.tick(at: $0) }
  }

  /// Cheaper to copy than to build, which looks up generic types.
  private static let blankStatus = RaftStatus()

  func publish() {
    var now = Self.blankStatus
    now.role = replica.core.role
    now.term = replica.core.hard.term
    now.leader = replica.core.leader
    now.members = replica.latest.members
    now.start = replica.applied.start
    now.settings = replica.applied.settings
    now.featureLevel = replica.applied.featureLevel
    now.lastIndex = replica.core.log.lastIndex
    now.commitIndex = replica.core.commit
    now.appliedIndex = replica.applied.tail.nextIndex - 1
    now.committedEnd = replica.committedEnd
    now.diskFullError = replica.diskFullError
    now.isHeldBack = replica.isHeldBack
    now.diskFailure = replica.diskFailure
    now.isDiskStalled = replica.isDiskStalled
    now.awaitsPacks = replica.awaitsPacks
    now.mayBeIncomplete = replica.mayBeIncomplete
    now.isReady = replica.core.role == .leader && replica.core.hasCommittedInTerm
    now.membershipIndex = replica.core.membershipIndex
    for (node, link) in links where link.isConnected && !reachable.contains(node) {
      reachable.insert(node)
    }
    now.reachable = reachable
    now.alarms = alarms()
    if case .cutOffFromLeader(let members) = replica.leaderAbsence {
      now.isCutOffFromLeader = true
      now.members = members
      now.leader = members[0].id
    }
    let isMember = !now.isCutOffFromLeader && now.members.contains { $0.id == id }
    membership.store(isMember, ordering: .relaxed)
    leads.store(now.role == .leader, ordering: .relaxed)
    let before = published.withLock { published in
      let before = published
      published = now
      return before
    }
    if (before.role, before.term, before.leader) != (now.role, now.term, now.leader)
      || before.members != now.members || before.featureLevel != now.featureLevel
      || !before.alarms.elementsEqual(now.alarms, by: { $0.isSame(as: $1) })
    {
      notice(.changed(now))
    }
    if !now.hasSameServers(as: before) { onServersChange() }
    for (number, waiter) in statusWaiters where isStopping || waiter.isReached(now) {
      statusWaiters[number] = nil
      waiter.promise.succeed()
    }
  }
}
