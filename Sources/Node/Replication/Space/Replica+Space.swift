import ClusterProtocol
import CommitLog
package import LogState
package import Maintenance
import Mutants
package import Raft

/// Routes the events about disk space (rule 39) to `SpaceControl` and `StateAhead`.
extension Replica {
  /// Fills the reserve and measures the disk. Call before the first event.
  package func prepareSpace() {
    for entry in states.pending { space.ledger.add(stored: entry, logs: latest.logs.count) }
    disk.meter.refillReserve()
    measured(disk.meter.measure())
  }

  /// Takes the result of `SpaceMeter.measure`, which follows each run of retention and of packing.
  package func measured(_ measurement: SpaceMeasurement?) { space.ledger.measured(measurement) }

  package var ledger: SpaceLedger { space.ledger }
  /// As in `ledger`, which is slow to copy.
  package var spaceLevel: FreeSpace.Level { space.ledger.level }

  /// Whether the reserve may be sized for the leader's state, and not for this server's.
  package var plansAhead: Bool { space.plannedAhead != nil }

  /// What this server may still store.
  @inline(__always) package var room: Room { diskQueue.isBlocked ? .nothing : space.ledger.room }

  /// The newest committed users and rules that this server knows. So a revocation reaches a follower that has no room for it.
  package var access: AccessTable { ahead.state?.access ?? states.applied.access }

  /// As in `access`, which is slow to copy.
  package var accessRevision: UInt64 {
    ahead.index == nil ? states.applied.access.revision : access.revision
  }

  /// Whether the leader may be holding back entries from this server.
  package var isHeldBack: Bool { room.commands == 0 && core.role != .leader }

  /// Whether this server needs a snapshot for which its disk was too full.
  package var snapshotAwaitsSpace: Bool {
    snapshotReceiver.refusedPosition.map { core.needsSnapshot($0) } ?? false
  }

  /// On the leader: the room for commands that a follower has reported.
  package func room(of node: NodeID) -> UInt64 { space.cluster.room(of: node) }

  var spaceReport: SpaceReport {
    space.report(isBlocked: diskQueue.isBlocked, isExhausted: isExhausted)
  }

  private var isExhausted: Bool { room.records == 0 && maintenance.isExhausted(facts(at: now)) }

  func note(_ report: SpaceReport?, from node: NodeID) {
    space.heard(report, from: node, uncommitted: appends.bytes(after: committedIndex), at: now)
    chargeSnapshot(to: node)
    updateClusterSpace()
  }

  /// A follower's report does not include the snapshot that it is getting. The entries after that must leave its reserve alone.
  func chargeSnapshot(to node: NodeID) {
    guard let snapshot = snapshotInProgress(to: node) else { return }
    space.cluster.sent(Int(snapshot.cost), to: node)
  }

  func updateClusterSpace() { space.update(core.membership, isExhausted: isExhausted, at: now) }

  /// The largest of the next writes of appends and coordinators.
  private var waitingBytes: UInt64 {
    guard work.hasRequests else { return appends.nextBytes }
    return coordinators.reduce(appends.nextBytes) { max($0, $1.nextBytes) }
  }

  /// As in `SpaceLedger`.
  package var window: UInt64 { space.ledger.window }

  /// How many bytes of commands this disk takes, and those of a majority.
  package var commandRoom: UInt64 {
    min(room.commands, space.cluster.commandRoom(appended: space.ledger.appended))
  }

  /// As `SpacePlan.allowance`; 0 if the disk reports no size.
  package var commandAllowance: UInt64 { space.ledger.allowance }

  package func admits(records bytes: UInt64) -> Bool {
    space.ledger.admits(records: bytes, own: room)
  }

  /// Whether a coordinator's records have room, but must wait for earlier ones.
  package func delays(records bytes: UInt64) -> Bool {
    guard bytes > 0, admits(records: bytes) else { return false }
    // Plain appends keep to the window by themselves. If they counted here, they could hold up a large commit for ever.
    let pending: Int = states.pending.reduce(0) { $1.body.isEmpty ? $0 : $0 + $1.header.frameBytes }
    return space.ledger.delays(records: bytes, uncommitted: UInt64(pending)) {
      core.hasCommitted($0)
    }
  }

  var admitsNextWrite: Bool { admits(records: appends.nextBytes) }

  var nextWriteWaits: Bool {
    space.ledger.delays(records: appends.nextBytes, uncommitted: unstoredBytes) {
      core.hasCommitted($0)
    }
  }

  /// Throws unless there is room for a command that frees nothing.
  package func requireRoom() throws(CommandRefusal) {
    guard space.ledger.admitsCommand(own: room, core) else { throw .diskFull }
  }

  /// Whether neither `requireWritable` nor `requireRoom` throws.
  package var takesCommands: Bool { core.canPropose && space.ledger.admitsCommand(own: room, core) }

  /// As in `SpaceLedger`. For requests whose share of the replicated state is multiplied by partitions or members.
  package func admit(state bytes: UInt64, expires: Bool) -> Bool {
    guard bytes > 0 else { return true }
    if !coordinators.contains(where: { $0.addsState }) { space.ledger.queuesEmptied() }
    let own: Room = room
    return space.ledger.admit(state: bytes, expires: expires, own: own)
  }

  func maySend(to node: NodeID) -> Bool {
    space.cluster.maySend(to: node, isCommitSlow: isCommitSlow)
  }

  var isCommitSlow: Bool {
    space.isCommitSlow(pending: states.pending, waited: commitWatch.waited(at: now))
  }

  // MARK: A full disk

  /// Called at the end of each turn.
  func checkSpace() {
    core.isFull = room.records == 0
    if diskQueue.isBlocked { dropNeedlessWrites() }
    // Cleaning comes first: it needs the reserve for this server's own state.
    if case let index = ahead.index, index != space.plannedAhead,
      index == nil || maintenance.packing.awaitsSpace || maintenance.isExhausted(facts(at: now))
    {
      space.plannedAhead = index
      disk.meter.planAhead(for: ahead.state)
    }
    if let asked = space.ledger.askForStateSize(
      applied: committedIndex, pending: { states.pending }, at: now)
    {
      disk.meter.measureNext(applied, growth: asked.growth)
      if asked.isUrgent { maintenance.retainNow(now) }
    }
    if core.role == .leader {
      if !room.takes(records: waitingBytes) { handOver() }
    } else if room.commands == 0 || maintenance.packing.awaitsSpace || snapshotAwaitsSpace {
      askForDeletions()
    }
  }

  /// Drops entries that wait for space once the others have committed them. They would take all that cleaning frees, the
  /// reserve's share too, and keep a snapshot waiting.
  private func dropNeedlessWrites() {
    guard ahead.index ?? 0 >= core.log.lastIndex, core.canForgetUnwritten, diskQueue.mayDropEntries,
      let last = space.ledger.last, last.free < last.plan.full
    else { return }
    diskQueue.dropEntries()
    diskQueue.forgetError()
    perform(core.handle(.writesDropped, at: now))
    forgetEntries(from: core.durable + 1)
  }

  private func handOver() {
    guard core.canPropose else { return }
    guard !Mutant.fullLeaderStays.isOn || !diskQueue.isBlocked else { return }
    // It could not serve what it has acknowledged.
    let isStuck: Bool = diskQueue.isBlocked && hasUnwrittenAnswers
    let step: SpaceControl.HandOver? =
      isStuck
      ? .stepDown
      : space.handOver(
        nextBytes: waitingBytes, isBlocked: diskQueue.isBlocked, isExhausted: isExhausted, at: now,
        hasCaughtUp: mayTakeOver)
    switch step {
    case nil: break
    case .stepDown:
      for isStalled in [true, diskQueue.isStalled] {
        perform(core.handle(.diskStalled(isStalled), at: now))
      }
    case .transfer(let successor): perform(core.handle(.transfer(to: successor), at: now))
    }
  }

  private func askForDeletions() {
    guard let leader = core.leader, !Mutant.fullFollowerWaits.isOn, ahead.ask(at: now) else {
      return
    }
    let known = max(committedIndex, ahead.index ?? 0)
    effects.append(
      .askForState(
        StateRequest(engine.identity, firstIndex: known + 1, lastIndex: .max), from: leader))
  }

  /// Handles the answer to the effect `askForState`; nil if there is none.
  package func learned(_ state: ReplicatedState?, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      ahead.answered(state, pause: settings.raft.electionTimeout.lowerBound, at: self.now)
      ahead.applied(through: committedIndex)
      if state != nil { maintenance.retainNow(self.now) }
    }
  }
}

extension Message {
  var hasSpaceReport: Bool {
    switch self {
    case .heartbeatResponse, .voteResponse: true
    default: false
    }
  }
}
