import ClusterProtocol
import Maintenance
import Replication
import LogState
import Raft
import CommitLog
import NIOCore
import RPC
import Serving
import Synchronization

extension ReplicaRunner {
  func carryOut(_ effects: consuming [ReplicaEffect]) {
    var effects: [ReplicaEffect] = consume effects
    guard !effects.isEmpty else { return }
    let version: Int = logsVersion
    // Followers learn of a commit before clients do. But a forwarded answer has one more hop to go, so it leaves first.
    if effects.count > 1, effects.contains(where: \.isForwardedAnswer) {
      let notices: [ReplicaEffect] = effects.filter(\.isCommitNotice)
      effects.removeAll(where: \.isCommitNotice)
      effects += notices
    }
    // A `for` loop would copy each effect.
    effects.withUnsafeMutableBufferPointer { $0.reverse() }
    while !effects.isEmpty { carryOut(effects.removeLast()) }
    replica.reuse(&effects)
    if logsVersion != version { onCommit() }
  }

  private func carryOut(_ effect: consuming ReplicaEffect) {
    switch consume effect {
    case .send(var packet, let node):
      if case .heartbeatResponse = packet.message, awaitsRevocations.load(ordering: .acquiring) {
        packet.fitness = packet.fitness.with(.catchingUp)
      }
      links[node]?.send(packet, traces: writeTracer?.contexts(for: packet.message, to: node) ?? [])
    case .disk(let jobs):
      // An answer needs half of the followers, which have the longer way, and this disk. The others come last.
      let isLeader: Bool = replica.core.role == .leader
      if isLeader { links.flushEntriesToHalf() }
      handOver.jobs = jobs
      diskThread.run { self.performJobs() }
      if isLeader { links.flushEntries() }
    case .readSnapshot(let node, let session): readSnapshot(for: node, session)
    case .readEntries(let read): perform(read)
    case .readForCoordinator(let read):
      eventLoop.assumeIsolated().execute { self.perform(read, reach: .memory) }
    case .proposed(let batch, let index):
      writeTracer?.proposed(
        batch, through: index, to: replica.latest.members.filter { $0.id != id })
    case .answer(let batch, let term):
      writeTracer?.answered(batch)
      if replica.hasUnwrittenAnswers { answered.publish(replica, isStopping: isStopping) }
      if let last = batch.lastForwardedOffset { forwarded.acknowledged(through: last) }
      if batch.lastLog != nil, batch.hasForwarded { forwarded.acknowledgedNamed() }
      batch.giveBack(term: term)
    case .forward(let message, let number, let leader): forward(message, number, to: leader)
    case .probe(let node): probe(node)
    case .resolved(let id, let outcome): requests.resolve(command: id, outcome)
    case .parked(let id):
      requests.park(command: id)
      endTurnSoon()
    case .committed(_, let end): committed(end: end)
    case .logsChanged(let logs):
      let table = replica.states.applied.logs
      expiringLogs.note(logs) { table.expiresWhenIdle($0) }
      onLogsChange(logs)
    case .logDeleted(let name, let records, let hasExpired):
      notice(.logDeleted(name, records: records, hasExpired: hasExpired))
    case .cursorLoss(let loss): notice(.cursorLoss(loss))
    case .warning(let text, let fields): notice(.warning(text, fields: fields))
    case .read(let id, let end):
      let limit: Int = replica.settings.raft.pendingReads
      if end == nil, requests.shouldReportReads(over: limit) { notice(.tooManyReads(limit: limit)) }
      requests.resolve(read: id, end: end)
    case .roleChanged, .withdrawn: break
    case .membershipChanged: connect()
    case .snapshotNeeded(let node): notice(.needsSnapshot(node))
    case .snapshotInstalled(let index, let start):
      notice(.snapshotInstalled(index: index, start: start))
    case .damaged(let error): noteDamage(error)
    case .diskFailed: publish()
    case .refused(let refusal, let node):
      if links.shouldReport(refusal, from: node) { notice(.refused(node, refusal)) }
    case .maintain(let job): run(job)
    case .maintained(let news): notice(.maintained(news))
    case .askForState(let request, let node): askForState(request, from: node)
    case .askForLeader(let others): askForLeader(others)
    case .leaderAbsence(let new, let old): reportLeaderAbsence(new, before: old)
    }
  }

  private func run(_ job: MaintenanceJob) {
    switch job {
    case .retention(let run): applyRetention(run)
    case .packing(let run): pack(run)
    case .compaction(let run): compact(run)
    case .bucket(let job): bucket?.read(job)
    case .fetch(let indexes, let node): fetch(indexes, from: node)
    }
  }

  /// Opens connections (links) to all other members.
  func connect() {
    guard !isStopping else { return }
    links.connect(
      to: replica.latest.members.filter { $0.id != id }, at: Self.now(), open: link(to:_:))
  }

  private func link(to node: NodeID, _ address: PeerAddress) -> PeerLink {
    let hello = PeerHello(
      cluster: identity.clusterID, log: identity.logInstanceID, from: id, to: node,
      address: settings.address, incarnation: replica.core.incarnation)
    return PeerLink(hello, at: address, tls: tlsInUse, on: eventLoop) {
      [running] isBulk, reason in
      guard let self = running.runner, !self.isStopping else { return }
      if let reason { self.notice(.linkLost(node, reason: reason)) }
      guard isBulk else { return }
      self.step { self.replica.handle(.disconnected(node), at: $0) }
    }
  }
}

extension ReplicaEffect {
  fileprivate var isForwardedAnswer: Bool {
    if case .answer(let batch, _) = self { batch.isFromOtherServer } else { false }
  }

  fileprivate var isCommitNotice: Bool {
    guard case .send(let packet, _) = self, case .heartbeat(let heartbeat) = packet.message else {
      return false
    }
    return heartbeat.round == 0
  }
}

// MARK: - Servers whose process has ended

extension ReplicaRunner {
  /// Handles the start or end of a stream from another server. Any thread.
  func note(_ event: LinkEvent, of node: NodeID) {
    guard eventLoop.inEventLoop else { return eventLoop.execute { self.note(event, of: node) } }
    step { replica.note(event, of: node, at: $0) }
  }

  /// Tries to connect to a server that has closed its connections, to find out whether its process has ended.
  private func probe(_ node: NodeID, attempts: Int = 3) {
    guard let address = links[node]?.address else { return }
    PortProbe.isRefused(address.host, address.port, on: eventLoop).assumeIsolated().whenSuccess {
      isRefused in
      guard !self.isStopping else { return }
      if isRefused, !self.links.isConnected(node) {
        self.step { self.replica.note(.refused, of: node, at: $0) }
      } else if attempts > 1 {
        // The process may be about to end.
        self.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(10)) {
          if self.replica.core.leader == node { self.probe(node, attempts: attempts - 1) }
        }
      }
    }
  }
}

// MARK: - The disk

extension ReplicaRunner {
  /// Runs on the disk thread.
  private func performJobs() {
    let began: Instant = Self.now()
    handOver.results = replica.disk.perform(handOver.jobs)
    let ended: Instant = Self.now()
    handOver.time = began.nanoseconds..<ended.nanoseconds
    // The event loop can reuse a batch only if nothing else refers to it.
    let hasWritten: Bool = exchange(&handOver.jobs, with: []).contains(where: \.isWrite)
    if hasWritten { settings.onAppend(ended.since(began)) }
    eventLoop.execute { self.tickQueue.runAdded { self.diskDone() } }
  }

  private func diskDone() {
    let time: Range<UInt64> = handOver.time
    if isStopping {
      stopped?.succeed()
    } else if let results = handOver.results.take() {
      step { replica.done(results, at: $0) }
      writeTracer?.synced(through: replica.core.durable, during: time)
    }
  }

  private func perform(_ read: EntryRead) {
    readerThread.run { [engine = log.engine, eventLoop, self] in
      let outcome: EntryRead.Outcome = read.perform(engine)
      eventLoop.execute { self.step { self.replica.finish(read, outcome, at: $0) } }
    }
  }

  private func readSnapshot(for node: NodeID, _ session: UInt64) {
    let room: UInt64 = replica.room(of: node)
    let liveness = replica.livenessIfPacking
    maintenanceThread.run { [disk = replica.disk, eventLoop, self] in
      let result = UncheckedBox(disk.readSnapshot(session: session, liveness, room: room))
      eventLoop.execute { self.step { self.replica.read(result.value, for: node, at: $0) } }
    }
  }

  /// Closes links to removed members, reopens broken links to the others, and publishes which servers are reachable.
  /// Also checks the clock. Called every 250 ms.
  func maintainLinks() {
    if links.expire(at: Self.now()) { connect() }
    links.keepOpen()
    checkClock()
    if maintenanceControl?.exchange(with: replica) == true { endTurnSoon() }
    publish()
  }
}
