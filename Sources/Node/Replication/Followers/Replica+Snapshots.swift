import ClusterProtocol
import LogState
import DiskPlanner
package import Raft
package import CommitLog

/// Routes the events about snapshots (rule 21) to `SnapshotSender` and `SnapshotReceiver`.
extension Replica {
  // MARK: The leader

  func sendSnapshot(to node: NodeID, _ session: UInt64, from start: UInt64) {
    snapshotSender.keep { core.isSendingSnapshot(to: $0, session: $1) }
    effects += snapshotSender.send(
      to: node, session: session, from: start, term: core.hard.term,
      isUrgent: core.membership.isVoter(node) && isCommitSlow)
  }

  func snapshotInProgress(to node: NodeID) -> StateSnapshot? {
    core.snapshotSession(of: node).flatMap { snapshotSender.snapshot(for: node, session: $0) }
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

  /// Installs a postponed snapshot if its packs are here.
  func continueSnapshot() {
    guard let position = snapshotReceiver.postponedPosition, core.needsSnapshot(position) else {
      return
    }
    let mayInstall =
      disk.coverage.admitsSnapshot(through: position.index) && core.mayInstallSnapshot
    let lacksSpace: Bool = packing.awaitsSpace && now >= snapshotReceiver.keptUntil
    perform(snapshotReceiver.resume(mayInstall: mayInstall, lacksSpace: lacksSpace))
    if !mayInstall { packing.retry(after: now) }
  }

  func installed(_ state: ReplicatedState) {
    snapshotReceiver.forget()
    packSoon()
    states.replace(with: state)
    unwritten.applied(through: committedIndex)
    space.budget.stateReplaced(logs: state.logs.count)
    let position = state.position
    let membership = MembersEntry(state.members).membership
    let entry = StoredMembership(index: position.index, membership: membership)
    perform(core.handle(.snapshotInstalled(position, entry), at: now))
    ahead.applied(through: position.index)
    checkMissingRecords()
    effects.append(.committed(index: position.index, end: state.tail.nextOffset))
    effects.append(.logsChanged(nil))
    answerReads()
    effects.append(.snapshotInstalled(index: position.index, start: engine.offsets.lowerBound))
  }
}
