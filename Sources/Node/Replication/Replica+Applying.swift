import ClusterProtocol
import LogState
import Maintenance
import Raft
import CommitLog

extension Replica {
  /// Applies new, uncommitted entries to `latest`, the state at the log's end.
  func extend(_ entries: [PendingEntry]) {
    for entry in entries {
      states.append(entry)
      if space.ledger.add(entry, logs: latest.logs.count) { maintenance.retainNow(now) }
      // The data folder's feature level must be raised before the entry is written.
      if entry.header.kind == .level { diskQueue.add(.raiseLevel(latest.featureLevel)) }
      onEntry?(entry, false)
    }
  }

  func truncate(from index: UInt64) {
    states.truncate(from: index)
    diskQueue.add(.truncate(from: index))
  }

  /// Removes the entries that did not fit on the full disk. Only for a cluster's only member (`core.canWithdraw`).
  func withdraw() {
    let index = core.durable + 1
    guard index <= core.log.lastIndex else { return }
    perform(core.handle(.withdrawn(from: index), at: now))
    forgetEntries(from: index)
    effects += waiters.withdrawn(from: index)
    maintenance.stopCompaction()
    stopCoordinators()
    effects.append(.withdrawn(from: index))
    withdrawAppends(from: index)
  }

  /// Undoes `extend` for entries that will not be written.
  func forgetEntries(from index: UInt64) {
    for entry in states.pending where entry.header.index >= index { space.ledger.withdraw(entry) }
    states.truncate(from: index)
    diskQueue.unblock()
    recentTerms.forget()
    recentTerms.removals.forget()
  }

  func apply(through index: UInt64) {
    let before = committedIndex
    let found = states.apply(through: index, &effects, onEntry: onEntry)
    if found.movesStart || found.changesLogs && room.records == 0 { maintenance.retainNow(now) }
    ahead.applied(through: index)
    unwritten.applied(through: index)
    if found.changesLogs, maintenance.isNew(manifest: applied.bucket.manifest) {
      maintain(.manifestChanged)
    }
    appends.committed(after: before, through: index, at: now)
    if !waiters.isEmpty { effects += waiters.committed(through: index) }
    answerReads()
    if found.changesLogs || hasQueues { tellCoordinators(ofChanged: found.changed) }
  }

  // MARK: Linearizable reads

  /// Whether a read still waits although its entry is applied. This would be a bug; the simulator checks it.
  package var hasOverdueRead: Bool { reads.hasRead(through: committedIndex) }

  func readReady(_ id: UInt64, _ index: UInt64) {
    if index <= committedIndex {
      effects.append(.read(id: id, end: committedEnd))
    } else if !reads.add(id, index: index, at: now) {
      effects.append(.read(id: id, end: nil))
    }
  }

  func answerReads() {
    for id in reads.takeApplied(through: committedIndex) {
      effects.append(.read(id: id, end: committedEnd))
    }
  }
}
