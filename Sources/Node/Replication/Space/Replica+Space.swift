import ClusterProtocol
import CommitLog
import LogState
package import Maintenance
import Mutants
package import Raft

/// Routes the events about disk space (rule 39) to `SpaceControl`.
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

  /// What this server may still store.
  @inline(__always) package var room: Room { diskQueue.isBlocked ? .nothing : space.ledger.room }

  /// On the leader: the room for commands that a follower has reported.
  package func room(of node: NodeID) -> UInt64 { space.cluster.room(of: node) }

  func note(_ report: SpaceReport, from node: NodeID) {
    space.heard(report, from: node, uncommitted: appends.bytes(after: committedIndex), at: now)
    chargeSnapshot(to: node)
    updateClusterSpace()
  }

  /// A follower's report does not include the snapshot that it is getting. The entries after that must leave its reserve alone.
  func chargeSnapshot(to node: NodeID) {
    guard let snapshot = snapshotInProgress(to: node) else { return }
    space.cluster.sent(Int(snapshot.cost), to: node)
  }

  func updateClusterSpace() {
    guard space.update(core.membership, isExhausted: isExhausted, at: now) else { return }
    if core.role == .leader { maintenance.retainNow(now) }
  }

  /// The largest of the next writes of appends and coordinators.
  var waitingBytes: UInt64 {
    guard work.hasRequests else { return appends.nextBytes }
    return coordinators.reduce(appends.nextBytes) { max($0, $1.nextBytes) }
  }

  /// As in `SpaceLedger`.
  package var window: UInt64 { space.ledger.window }

  /// Asks the ledger, and admits nothing.
  package func answer(to request: SpaceRequest, besides earlier: UInt64) -> SpaceAnswer {
    guard !diskQueue.isBlocked else { return .no }
    // Plain appends keep to the window by themselves. If they counted here, they could hold up a large commit for ever.
    return space.ledger.answer(
      to: request, besides: earlier,
      uncommitted: states.pending.reduce(0) {
        $1.body.isEmpty ? $0 : $0 + UInt64($1.header.frameBytes)
      }
    ) { core.hasCommitted($0) }
  }

  var admitsNextWrite: Bool {
    !diskQueue.isBlocked && space.ledger.admits(records: appends.nextBytes)
  }

  /// As in `SpaceLedger`, if this leader can commit the end of holds.
  var awaitsRelease: Bool {
    space.ledger.awaitsRelease && !diskQueue.isBlocked && !lacksMajorityWithSpace
  }

  var nextWriteWaits: Bool {
    space.ledger.delays(records: appends.nextBytes, uncommitted: unstoredBytes) {
      core.hasCommitted($0)
    }
  }

  /// For a command that cannot wait. A producer gets its id on a full disk, so that its first write tells it why it fails.
  func requireRoom() throws(CommandRefusal) {
    let answer: SpaceAnswer = answer(to: SpaceRequest(.advance))
    // A new leader takes all voters to lag.
    guard answer == .now || answer == .later && !core.hasCommittedInTerm else { throw .diskFull }
  }

  /// Whether consumers can move on. Their timers stand still while they cannot.
  package var takesCommands: Bool {
    core.canPropose && answer(to: SpaceRequest(.advance)) == .now && !lacksMajorityWithSpace
  }

  /// Called at the end of each turn.
  func checkSpace() {
    core.isFull = room.records == 0
    checkFullDisk()
    if let asked = space.ledger.askForStateSize(
      applied: committedIndex, pending: { states.pending }, at: now)
    {
      disk.meter.measureNext(applied, growth: asked.growth)
      if asked.isUrgent { maintenance.retainNow(now) }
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
