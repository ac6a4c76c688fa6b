import CommitLog
import Maintenance
package import Raft

/// Passes jobs to the disk thread, one list at a time, and handles the results.
extension Replica {
  @inline(__always)
  func startDisk() {
    if let jobs = diskQueue.takeReady(at: now) { effects.append(.disk(jobs)) }
  }

  /// Handles the disk thread's results for the jobs of an effect `disk`.
  package func done(_ turn: DiskTurn, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      let wasStalled = diskQueue.isStalled
      diskQueue.done(turn)
      if wasStalled { perform(core.handle(.diskStalled(false), at: self.now)) }
      for case .failed(let error) in turn.results where diskQueue.fail(error) {
        // This effect comes before the answers to clients, so that the server's status then shows the failure
        // already.
        effects.append(.diskFailed(error))
      }
      for result in turn.results { done(result) }
      if space.ledger.note(reserveUses: engine.reserve.counts) { maintenance.retainNow(self.now) }
      guard !turn.left.isEmpty else { return }
      guard core.canWithdraw else { return diskQueue.retryLater(at: self.now) }
      // This server is the only member, so no other has the entries. It withdraws them, and the clients may retry.
      diskQueue.dropEntries()
      withdraw()
    }
  }

  /// Stops this replica as a failed write does: if its log has failed outside the disk thread, or after entries of a later
  /// version, which it cannot apply and must not acknowledge.
  func fence(_ error: CommitLogError) {
    guard diskQueue.fail(error) else { return }
    effects.append(.diskFailed(error))
    perform(core.handle(.diskFailed, at: now))
  }

  /// Handles the result of one disk job. Results arrive in the order of their jobs. Only saves of term and vote may
  /// overtake other jobs, if the disk is full.
  private func done(_ result: DiskResult) {
    switch result {
    case .saved: perform(core.handle(.hardStateSaved, at: now))
    case .truncated, .confirmed, .raised, .full: break
    case .installed(let state, let bytes): installed(state, bytes: bytes)
    case .notInstalled: perform(core.handle(.snapshotFailed, at: now))
    case .needsSpace(let position):
      perform(core.handle(.snapshotFailed, at: now))
      snapshotReceiver.refuse(position)
    case .needsPacks(let snapshot):
      perform(core.handle(.snapshotFailed, at: now))
      snapshotReceiver.postpone(snapshot, at: now)
      maintenance.packNow(now)
    case .written(let ticket, _):
      perform(core.handle(.written(ticket: ticket), at: now))
      pace?.stored(through: core.durable, on: id, at: now)
      // The written entries can now be read from disk, for followers that need them.
      for node in core.waitingFollowers { sender.schedule(node) }
    case .failed: perform(core.handle(.diskFailed, at: now))
    }
  }
}
