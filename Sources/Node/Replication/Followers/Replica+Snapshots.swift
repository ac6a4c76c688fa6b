import ClusterProtocol
import LogState
import DiskPlanner
package import Maintenance
package import Raft
package import CommitLog

/// Routes the events about snapshots (rule 21) to `SnapshotSender` and `SnapshotReceiver`.
extension Replica {
  // MARK: The leader

  func sendSnapshot(to node: NodeID, _ session: UInt64, from start: UInt64) {
    snapshotSender.keep { core.isSendingSnapshot(to: $0, session: $1) }
    effects += snapshotSender.send(
      to: node, session: session, from: start, term: core.hard.term)
  }

  func snapshotInProgress(to node: NodeID) -> StateSnapshot? {
    core.snapshotSession(of: node).flatMap { snapshotSender.snapshot(for: node, session: $0) }
  }

  /// For `ReplicaDisk.readSnapshot`.
  package var livenessIfPacking: Liveness? {
    let facts: ReplicaFacts = facts(at: now)
    return facts.mayFetch ? facts.liveness : nil
  }

  /// The first entry that is kept for a follower which has answered lately.
  func firstNeededByFollowers(at now: Instant) -> UInt64 {
    let served: [FollowerStatus] = core.followers.filter {
      now.since($0.lastHeard) < settings.raft.electionTimeout.lowerBound
        && !needsAnotherSnapshot($0.node)
    }
    return served.map { $0.match + 1 }.min() ?? .max
  }

  /// Whether a follower lacks the room for its snapshot, or the entry after that has been removed. No segments are kept for it then:
  /// they would stay at their limit, so that one new segment would make its next snapshot too old as well.
  private func needsAnotherSnapshot(_ node: NodeID) -> Bool {
    snapshotInProgress(to: node).map {
      $0.position.index + 1 < engine.firstIndex || $0.cost > room(of: node)
    } ?? false
  }

  /// Handles the result of the effect `readSnapshot`.
  package func read(
    _ result: Result<StateSnapshot, CommitLogError>, for node: NodeID, at now: Instant
  ) -> [ReplicaEffect] {
    within(now) {
      switch result {
      case .success(let snapshot):
        let session = core.snapshotSession(of: node)
        snapshotSender.read(snapshot, for: node, session: session)
        chargeSnapshot(to: node)
        if let session { sendSnapshot(to: node, session, from: 0) }
      case .failure(let error):
        snapshotSender.readFailed()
        effects.append(.damaged(error))
      }
    }
  }

  // MARK: The follower

  func perform(_ step: SnapshotReceiver.Step) {
    switch step {
    case .ignore: break
    case .acknowledge(let session, let received):
      perform(core.handle(.snapshotChunkStored(session: session, received: received), at: now))
    case .install(let snapshot):
      perform(core.handle(.installing, at: now))
      diskQueue.add(.install(snapshot))
    }
  }

  /// Drops a postponed snapshot that the log has overtaken, so that no more packs are fetched for it.
  func forgetNeedlessSnapshot() {
    guard let position = snapshotReceiver.postponedPosition, !core.needsSnapshot(position),
      diskFailure?.isOfLaterVersion != false
    else { return }
    snapshotReceiver.forget()
  }

  /// Installs a postponed snapshot if its packs are here.
  func continueSnapshot() {
    guard let position = snapshotReceiver.postponedPosition, core.needsSnapshot(position) else {
      return
    }
    let mayInstall =
      disk.maintenance.coverage.admitsSnapshot(through: position.index) && core.mayInstallSnapshot
    let lacksSpace: Bool = maintenance.packing.awaitsSpace && now >= snapshotReceiver.keptUntil
    perform(snapshotReceiver.resume(mayInstall: mayInstall, lacksSpace: lacksSpace))
    if !mayInstall { maintenance.retryPacking(after: now) }
  }

  func installed(_ state: ReplicatedState, bytes: UInt64) {
    snapshotReceiver.forget()
    packSoon()
    states.replace(with: state)
    unwritten.applied(through: committedIndex)
    space.ledger.stateReplaced(bytes: bytes, logs: state.logs.count)
    let position = state.position
    let membership = MembersEntry(state.members).membership
    let entry = StoredMembership(index: position.index, membership: membership)
    perform(core.handle(.snapshotInstalled(position, entry), at: now))
    ahead.applied(through: position.index)
    maintain(.logOpened)
    effects.append(.committed(index: position.index, end: state.tail.nextOffset))
    effects.append(.logsChanged(nil))
    answerReads()
    effects.append(.snapshotInstalled(index: position.index, start: engine.offsets.lowerBound))
  }
}
