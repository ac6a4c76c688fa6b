import ClusterProtocol
import LogState
import Raft
import CommitLog

extension Replica {
  /// Applies new, uncommitted entries to `latest`, the state at the log's end.
  func extend(_ entries: [PendingEntry]) {
    for entry in entries {
      latest.apply(entry, core.mutant)
      pending.append(entry)
      if budget.add(UInt64(entry.header.frameBytes)) { retention.due = now }
      // The data folder's feature level must be raised before the entry is written.
      if entry.header.kind == .level { diskQueue.jobs.append(.raiseLevel(latest.featureLevel)) }
      onEntry?(entry, false)
    }
    if core.mutant == .logStartBeforeCommit { applied.start = latest.start }
  }

  func truncate(from index: UInt64) {
    pending.removeAll { $0.header.index >= index }
    if core.mutant != .offsetsOutliveTruncation { latest = applied }
    for entry in pending { latest.apply(entry, core.mutant) }
    diskQueue.jobs.append(.truncate(from: index))
  }

  /// Removes the entries that did not fit on the full disk. Only for a cluster's only member (`core.canWithdraw`).
  func withdraw() {
    let index = core.durable + 1
    guard index <= core.log.lastIndex else { return }
    perform(core.handle(.withdrawn(from: index), at: now))
    for entry in pending where entry.header.index >= index {
      budget.withdraw(UInt64(entry.header.frameBytes))
    }
    pending.removeAll { $0.header.index >= index }
    latest = applied
    for entry in pending { latest.apply(entry) }
    resolveWaiters(index...) { _ in .refused(.diskFull) }
    diskQueue.isBlocked = false
    effects.append(.withdrawn(from: index))
    withdrawAppends(from: index)
  }

  func apply(through index: UInt64) {
    let before = committedIndex
    var count = 0
    var changed: [UInt64] = []
    let defaultStart = applied.start.offset
    var oldStarts: [UInt64: UInt64] = [:]
    // Then the named logs end up as they are in `latest`, and their parts need not be applied twice.
    let catchesUp =
      index + 1 >= latest.tail.nextIndex && !pending.contains { $0.header.kind == .logs }
      && applied.histories.current == latest.histories.current
    while count < pending.count, pending[count].header.index <= index {
      noteChangedLogs(by: pending[count], in: &changed, oldStarts: &oldStarts)
      applied.apply(pending[count], core.mutant, skipsParts: catchesUp)
      onEntry?(pending[count], true)
      if pending[count].header.kind == .logStart { retention.due = now }
      if pending[count].header.kind == .logs, room.records == 0 { retention.due = now }
      count += 1
    }
    pending.removeFirst(count)
    ahead.applied(through: index)
    // Equal tables share their memory.
    if catchesUp {
      applied.logs = latest.logs
      applied.deletions = latest.deletions
    } else if pending.isEmpty {
      latest.logs = applied.logs
    }
    effects.append(.committed(index: index, end: applied.tail.nextOffset))
    if !changed.isEmpty { effects.append(.logsChanged(changed)) }
    if applied.start.offset > defaultStart { oldStarts[0] = defaultStart }
    if !oldStarts.isEmpty { reportCursorLoss(since: oldStarts) }
    appends.committed(after: before, through: index, at: now)
    resolveWaiters(...index) { $0.outcome }
    answerReads()
  }

  /// Reports cursors that the starts of logs have just passed. One that was behind already is not reported again.
  /// - Parameter oldStarts: by the id of the log.
  private func reportCursorLoss(since oldStarts: [UInt64: UInt64]) {
    var deleted: [UInt64: Range<UInt64>] = [:]
    for (id, old) in oldStarts {
      let start = id == 0 ? applied.start.offset : applied.logs[id: id]?.offsets.lowerBound
      if let start, start > old { deleted[id] = old..<start }
    }
    let passed = applied.cursors.within(deleted)
    guard let first = passed.min(by: { ($0.log, $0.name) < ($1.log, $1.name) }),
      let start = deleted[first.log]?.upperBound
    else { return }
    let loss = CursorLoss(
      log: first.log == 0 ? nil : applied.logs[id: first.log]?.name, cursor: first.name,
      records: start - first.nextOffset, cursors: passed.count)
    effects.append(.cursorLoss(loss))
  }
}
