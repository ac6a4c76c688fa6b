import ClusterProtocol
import CommitLog
import LogState
import Raft

/// Connects the `GroupCoordinator` to Raft and the disk.
extension Replica {
  /// Queues a request, unless it is a heartbeat that can be answered at once.
  func begin(_ request: GroupRequest, id: UInt64) throws(CommandRefusal) {
    guard core.role == .leader else { throw .raft(.notLeader(core.leader)) }
    if let outcome = coordinator.hear(request, applied.groups, at: now), core.hasCommittedInTerm {
      return effects.append(.resolved(id: id, .group(outcome)))
    }
    try requireWritable()
    guard latest.featureLevel >= request.featureLevel else { throw .featureLevel }
    if Command.group(request).needsRoom, !leavesAttempt(request) { try requireRoom() }
    coordinator.add(request, id: id)
  }

  /// Such a request may use the reserve. Otherwise the session would expire, which counts against the record.
  private func leavesAttempt(_ request: GroupRequest) -> Bool {
    guard case .leave(let member) = request.action, let group = latest.groups[request.name] else {
      return false
    }
    return group.slots.contains { $0.owner == member && $0.isAttempting }
  }

  /// Time at which `writeGroups` has something to do.
  var groupsDue: Instant {
    diskQueue.isBusy ? .never : coordinator.hasRequests && !groupWriteWaits ? now : coordinator.due
  }

  /// Appends the entries for expired timers and queued requests, when the disk can write them.
  func writeGroups() {
    guard coordinator.hasRequests || coordinator.due != .never || !latest.groups.isEmpty else {
      return
    }
    // Without room no member can commit, and the reserve is for deletions.
    if core.canPropose, space.admitsCommand(own: room, core) {
      coordinator.start(
        latest.groups, at: now, time: max(time(at: now) ?? 0, latest.tail.lastLogTime))
      coordinator.noticeRemovals(in: latest, at: now)
    } else {
      coordinator.stop()
    }
    guard mayWriteQueue(orRefuse: { coordinator.takeAll() }), groupsDue <= now else { return }
    let frames = diskQueue.emptyBatch()
    let (entries, outcomes) = buildGroupEntries(in: frames)
    extend(entries)
    submit(frames)
    answerWhenCommitted(outcomes)
  }

  private var groupWriteWaits: Bool {
    let bytes = coordinator.nextBytes
    guard bytes > 0, space.admits(records: bytes, own: room) else { return false }
    // Plain appends keep to the window by themselves. If they counted here, they could hold up a large commit for ever.
    let uncommitted = states.pending.reduce(0) { $1.body.isEmpty ? $0 : $0 + $1.header.frameBytes }
    return space.delays(records: bytes, uncommitted: UInt64(uncommitted)) { core.hasCommitted($0) }
  }

  /// The writer ends here: with its references to the tables, `extend` would copy them.
  @inline(never)
  private func buildGroupEntries(
    in frames: FrameBatch
  ) -> ([PendingEntry], [(id: UInt64, outcome: CommandOutcome)]) {
    var writer = GroupWriter(entryBuilder(frames), after: latest, limits: settings.groupLimits)
    coordinator.checkTimers(&writer, at: now)
    let outcomes =
      groupWriteWaits
      ? []
      : coordinator.write(
        &writer, maxBytes: space.window, admits: { space.admits(records: $0, own: room) }, at: now)
    return (writer.finish(provingLeadership: !outcomes.isEmpty), outcomes)
  }
}
