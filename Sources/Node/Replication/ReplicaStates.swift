import ClusterProtocol
import CommitLog
package import LogState
import Maintenance
import Mutants

/// The replicated state, kept twice: as of the last applied entry, and as of the log's end, against which the leader validates
/// requests.
///
/// Invariant: `latest` is `applied` after the entries of `pending` (rules 24, 25).
package struct ReplicaStates {
  package private(set) var applied: ReplicatedState
  package private(set) var latest: ReplicatedState
  /// The entries after the last applied one: headers, and for entries without client records also bodies.
  package private(set) var pending: [PendingEntry]
  /// Grows whenever members, settings, the feature level or the start may have changed in either state.
  private(set) var revision: Int = 0
  /// While this stays the same, `applied` gets only records of the default log, in the same term.
  package private(set) var tablesRevision: Int = 0
  /// The `tablesRevision` at which the states last shared their tables.
  private var sharedRevision: Int = 0

  init(applied: ReplicatedState, pending: [PendingEntry] = []) {
    self.applied = applied
    self.pending = pending
    latest = applied
    for place in pending.indices { self.pending[place].endedLogs = latest.apply(pending[place]) }
  }

  mutating func append(_ entry: PendingEntry) {
    if entry.body.isEmpty { add(entry) } else { add(entry.withDecodedChanges) }
  }

  private mutating func add(_ entry: PendingEntry) {
    pending.append(entry)
    revise(for: entry.header.kind)
    if let ended = latest.apply(entry) { pending[pending.count - 1].endedLogs = ended }
    if Mutant.logStartBeforeCommit.isOn || Mutant.compactsByUncommitted.isOn {
      applied.damageByMutant(latest: latest)
    }
  }

  mutating func truncate(from index: UInt64) {
    revision += 1
    tablesRevision += 1
    pending.removeAll { $0.header.index >= index }
    if !Mutant.offsetsOutliveTruncation.isOn { latest = applied }
    for entry in pending { latest.apply(entry) }
  }

  mutating func replace(with snapshot: ReplicatedState) {
    (applied, latest, pending) = (snapshot, snapshot, [])
    revision += 1
    tablesRevision += 1
  }

  /// Call when readers get other tables although no entry was applied.
  mutating func reviseTables() { tablesRevision += 1 }

  private mutating func revise(for kind: FrameKind) {
    switch kind {
    case .data, .parts, .cursors, .groups: break
    default: revision += 1
    }
  }

  /// Applies committed entries, and adds the effects that report what they have changed.
  mutating func apply(
    through index: UInt64, _ effects: inout [ReplicaEffect],
    onEntry: ((PendingEntry, _ isApplied: Bool) -> Void)? = nil
  ) -> (movesStart: Bool, changesLogs: Bool, changed: [UInt64]) {
    var found = (movesStart: false, changesLogs: false)
    var count = 0
    var changed: [UInt64] = []
    let defaultStart = applied.start.offset
    var oldStarts: [UInt64: UInt64] = [:]
    // Then the named logs end up as they are in `latest`, and their parts need not be applied twice.
    let catchesUp =
      index + 1 >= latest.tail.nextIndex
      && !pending.indices.contains { pending[$0].header.kind == .logs }
      && applied.histories.current == latest.histories.current
    while count < pending.count, pending[count].header.index <= index {
      let kind: FrameKind = pending[count].header.kind
      if kind != .data || !pending[count].body.isEmpty
        || pending[count].header.term != applied.tail.lastTerm
      {
        tablesRevision += 1
        revise(for: kind)
        for part in pending[count].parts where part.log != changed.last { changed.append(part.log) }
        if let ended = pending[count].endedLogs { changed += ended }
      }
      if kind == .logStart { found.movesStart = true }
      if kind == .logs {
        found.changesLogs = true
        noteChangedLogs(by: pending[count], in: &changed, oldStarts: &oldStarts, &effects)
      }
      applied.apply(pending[count], skipsParts: catchesUp)
      onEntry?(pending[count], true)
      count += 1
    }
    pending.removeFirst(count)
    if pending.isEmpty, sharedRevision != tablesRevision {
      applied.shareTables(with: &latest, hasSkippedParts: catchesUp)
      sharedRevision = tablesRevision
    }
    effects.append(.committed(index: index, end: applied.tail.nextOffset))
    if !changed.isEmpty { effects.append(.logsChanged(changed)) }
    if applied.start.offset > defaultStart { oldStarts[0] = defaultStart }
    if !oldStarts.isEmpty { reportCursorLoss(since: oldStarts, &effects) }
    return (found.movesStart, found.changesLogs, changed)
  }

  /// Reports cursors that the starts of logs have just passed. One that was behind already is not reported again.
  /// - Parameter oldStarts: by the id of the log.
  private func reportCursorLoss(since oldStarts: [UInt64: UInt64], _ effects: inout [ReplicaEffect])
  {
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

  /// Adds the ids of the named logs that a `logs` entry changes. Reports those that it deletes, so call this before it is applied.
  /// - Parameter oldStarts: gets the start of each log that the entry truncates, unless it has an earlier one.
  private func noteChangedLogs(
    by entry: PendingEntry, in ids: inout [UInt64], oldStarts: inout [UInt64: UInt64],
    _ effects: inout [ReplicaEffect]
  ) {
    let changes = entry.changes?.changes ?? []
    for change in changes where change.deletes {
      guard let log = applied.logs[id: change.log], !log.isNotes else { continue }
      effects.append(
        .logDeleted(
          log.name, records: log.records,
          hasExpired: log.hasExpired(at: entry.header.logTime)
            || log.isIdle(at: entry.header.logTime)))
    }
    for change in changes where change.start != nil && oldStarts[change.log] == nil {
      oldStarts[change.log] = applied.logs[id: change.log]?.offsets.lowerBound
    }
    ids += changes.map(\.log)
  }
}
