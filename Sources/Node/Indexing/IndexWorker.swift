import Synchronization
package import CommitLog
import LogState

/// Does the work on indexes that no search waits for, in bounded steps. It belongs to one thread, and knows no clock.
///
/// Logs that have changed take turns. In its turn, a log's index reads the next records, and then saves a closed table, or
/// else goes on with a merge. A log whose turn fails, or lacks space, rests until `retry`.
///
/// A new file may take half of the free space above the margin, and a merge is given up when none is left. So the index never
/// takes what deletions need. On a full disk, tables stay in memory up to their limit; beyond that, searches scan. A file
/// that a sweep cannot rewrite for lack of space is deleted, and its rows are built again.
package final class IndexWorker<D: Disk> {
  package enum Outcome: Sendable, Equatable {
    case worked
    case idle
    /// There is nothing to do before `retry`.
    case resting
  }

  private enum Turn { case done, again, rest }

  private static var rowsPerStep: Int { 64 << 10 }
  /// What a row takes in a file, at most about.
  private static var bytesPerRow: UInt64 { 40 }

  private let indexes: TermIndexes<D>
  private let margin: (DiskSpace) -> UInt64
  private let onDamage: (CommitLogError) -> Void
  /// The log's last entry at the start. An earlier state may not know yet that a log with stored files is indexed.
  private let lastEntryAtStart: UInt64
  /// The logs that have stored files, while they wait for that entry; nil until the folder is listed.
  private var undecided: Set<UInt64>?
  private var queue: ArraySlice<UInt64> = []
  /// Invariant: the logs in `queue` and in `resting`.
  private var due: Set<UInt64> = []
  private var resting: [UInt64] = []
  /// By log. A large merge pauses for smaller ones of later files, which are last here.
  private var merges: [UInt64: [FileMerge<D>]] = [:]
  /// The logs whose last turn has failed. A failure is reported once.
  private var failing: Set<UInt64> = []
  /// Whether a file did not fit in the current turn.
  private var lacksSpace: Bool = false
  /// The sweep in progress: its entry, the state at its start, and those whose files may still have rows of gone records.
  private var sweep: (entry: UInt64, state: AppliedState, left: Set<UInt64>)?

  /// - Parameters:
  ///   - margin: the free space that indexes must leave.
  ///   - onDamage: gets the error if records cannot be read.
  package init(
    _ indexes: TermIndexes<D>, lastEntryAtStart: UInt64, margin: @escaping (DiskSpace) -> UInt64,
    onDamage: @escaping (CommitLogError) -> Void
  ) {
    (self.indexes, self.lastEntryAtStart) = (indexes, lastEntryAtStart)
    (self.margin, self.onDamage) = (margin, onDamage)
  }

  package func retry() { queue += exchange(&resting, with: []) }

  /// Removes the drafts of unfinished merges.
  package func stop() { for log in merges.keys.sorted() { abandonMerges(of: log) } }

  /// - Parameter state: returns the applied state. It must include the changes that were noted before the call.
  @_specialize(where D == LinuxDisk)
  package func step(
    _ reader: LogReader<D>, _ state: () -> AppliedState
  ) -> Outcome {
    do throws(CommitLogError) {
      if undecided == nil { undecided = Set(try indexes.logsWithStoredFiles()) }
      try indexes.folder.removeObsolete()
      try finishSweep()
    } catch {
      report(error, of: .max)
      return .resting
    }
    let changed: [UInt64]? = indexes.takeChanges()
    let applied: AppliedState = state()
    enqueue(changed, in: applied.logs, asOf: applied.entry)
    beginSweep(in: applied)
    closeTablesIfScarce()
    guard let id = queue.popFirst() else {
      return sweep?.left.isEmpty == true ? .worked : resting.isEmpty ? .idle : .resting
    }
    var turn: Turn = .done
    lacksSpace = false
    if let log = applied[id],
      log.isIndexed || indexes.isDemanded(id, compacts: applied.logs[id: id]?.compacts == true)
    {
      turn = work(on: log, reader)
    } else {
      abandonMerges(of: id)
      failing.remove(id)
      indexes.drop(id, asOf: applied.entry)
    }
    noteDelay(of: id, in: applied.logs, after: turn)
    if sweep?.left.contains(id) == true, isSwept(id, after: turn) { sweep?.left.remove(id) }
    switch turn {
    case .done: due.remove(id)
    case .again: queue.append(id)
    case .rest: resting.append(id)
    }
    if let left = sweep?.left {
      let isStuck: Bool = resting.contains(where: left.contains)
      indexes.sweeps.withLock { $0.isStuck = isStuck }
    }
    return .worked
  }

  private func noteDelay(of id: UInt64, in logs: LogTable, after turn: Turn) {
    var delay: IndexDelay?
    if turn != .done, let log = logs[id: id], log.isIndexed || turn == .rest {
      let end: UInt64 = min(indexes.all[id]?.end ?? 0, log.offsets.upperBound)
      let unread: UInt64 = log.removed.keptCount(in: log.offsets.clamped(to: end..<UInt64.max))
      if turn == .rest || unread > indexes.memory.limits.tableRows { delay = .behind }
      if failing.contains(id), turn == .rest { delay = .failed }
      if lacksSpace { delay = .lacksSpace }
    }
    indexes.knownDelays.withLock { [delay] in $0[id] = delay }
  }

  // MARK: Choosing a log

  private func enqueue(_ changed: [UInt64]?, in logs: LogTable, asOf entry: UInt64) {
    var ids: Set<UInt64> = []
    if changed?.isEmpty != true {
      let open: [UInt64: TermIndex<D>] = indexes.all
      let all: [UInt64] = changed ?? logs.all.map(\.id) + open.keys
      ids = Set(all.filter { logs.isIndexed($0) || open[$0] != nil })
    }
    if entry >= lastEntryAtStart, let stored = undecided, !stored.isEmpty {
      ids.formUnion(stored)
      undecided = []
    }
    enqueue(ids.sorted())
  }

  private func enqueue(_ ids: [UInt64]) {
    for id in ids where due.insert(id).inserted { queue.append(id) }
  }

  /// Has the tables saved that hold at least half of the open rows.
  private func closeTablesIfScarce() {
    let rows: Int = indexes.memory.openRows
    guard rows > indexes.memory.limits.allRows / 2 else { return }
    let open: [UInt64: TermIndex<D>] = indexes.all
    enqueue(open.filter { $0.value.closeTable(ofAtLeast: rows / open.count / 2) }.keys.sorted())
  }

  // MARK: Sweeping

  private func beginSweep(in state: AppliedState) {
    guard sweep == nil, undecided?.isEmpty == true,
      case let (wanted, done, _) = indexes.sweeps.withLock({ $0 }),
      wanted != done, wanted <= state.entry, let stored = try? indexes.logsWithStoredFiles()
    else { return }
    // A merge goes by the state at its start.
    stop()
    let ids: Set<UInt64> = Set(stored).union(indexes.all.keys)
    sweep = (wanted, state, ids)
    enqueue(ids.sorted())
  }

  /// Call when the obsolete files are removed.
  private func finishSweep() throws(CommitLogError) {
    guard let (entry, _, left) = sweep, left.isEmpty else { return }
    try indexes.folder.sync()
    indexes.sweeps.withLock { $0.done = entry }
    sweep = nil
  }

  private func isSwept(_ id: UInt64, after turn: Turn) -> Bool {
    guard let index = indexes.all[id] else { return turn == .done }
    return !index.files.contains { isUnswept($0, of: id) }
  }

  private func isUnswept(_ file: IndexFile<D>, of id: UInt64) -> Bool {
    guard let log = sweep?.state[id] else { return false }
    return log.remaining(of: file.offsets) < file.summary.records
  }

  // MARK: A log's turn

  private func work(on log: AppliedLog, _ reader: LogReader<D>) -> Turn {
    do throws(CommitLogError) {
      guard let index = try indexes.index(of: log, reach: .disk) else { return .again }
      let growth: Turn = grow(index, in: log, reader)
      let files: Turn =
        if let table = index.oldestClosedTable {
          try save(table, of: index, log)
        } else {
          try merge(index, log)
        }
      if growth == .again || files == .again { return .again }
      guard growth == .done, files == .done else { return .rest }
      failing.remove(log.id)
      return .done
    } catch {
      report(error, of: log.id)
      return .rest
    }
  }

  private func grow(_ index: TermIndex<D>, in log: AppliedLog, _ reader: LogReader<D>) -> Turn {
    if log.isIndexed { index.demandedEnd.store(0, ordering: .relaxed) }
    let end: UInt64 = min(
      log.offsets.upperBound, log.isIndexed ? .max : index.demandedEnd.load(ordering: .relaxed))
    guard index.end < end else { return .done }
    guard !indexes.memory.isExhausted else { return .rest }
    do throws(CommitLogError) {
      try index.advance(in: log, reader, reach: reader.reach)
      return index.end < end ? .again : .done
    } catch {
      // Retention may have overtaken the state of this step.
      if case .offsetTruncated = error { return .rest }
      onDamage(error)
      report(error, of: log.id)
      return .rest
    }
  }

  private func save(_ table: RowTable, of index: TermIndex<D>, _ log: AppliedLog)
    throws(CommitLogError) -> Turn
  {
    guard UInt64(table.count) * Self.bytesPerRow <= spaceForFile() else {
      lacksSpace = true
      // A merge may free space.
      return try merge(index, log) == .again ? .again : .rest
    }
    let writer: IndexFileWriter<D> = try IndexFileWriter(
      summary(of: table.offsets, index, log), in: indexes.folder)
    do throws(CommitLogError) {
      for row in table.sorted() where !log.isGone(row.offset) { try writer.add(row) }
      let file: IndexFile<D> = try writer.finish()
      if !isCurrent(index) || !index.replaceOldestTable(by: file) {
        indexes.folder.retire([file.name])
      }
      return .again
    } catch {
      writer.abandon()
      throw error
    }
  }

  private func merge(_ index: TermIndex<D>, _ log: AppliedLog) throws(CommitLogError) -> Turn {
    let choice: MergePolicy.Choice = try beginMerge(index, log)
    guard let merge = merges[log.id]?.last else {
      guard choice == .needsSpace else { return .done }
      if let file = index.files.first(where: { isUnswept($0, of: log.id) }) {
        indexes.rebuild(index, from: file, because: "a sweep lacks the space to rewrite it")
        return .again
      }
      lacksSpace = true
      return .rest
    }
    do throws(FileMerge<D>.Failure) {
      guard let file = try merge.step(rows: Self.rowsPerStep) else {
        guard spaceForFile() == 0 else { return .again }
        abandonMerges(of: log.id)
        lacksSpace = true
        return .rest
      }
      merges[log.id]?.removeLast()
      if merges[log.id]?.isEmpty == true { merges[log.id] = nil }
      let isUsed: Bool = isCurrent(index) && index.replace(merge.files, by: file)
      indexes.folder.retire(isUsed ? merge.files.map(\.name) : [file.name])
      return .again
    } catch {
      abandonMerges(of: log.id)
      switch error {
      case .input(let failure):
        guard indexes.repair(failure, in: index) else { throw failure.error }
        return .again
      case .output(let cause): throw cause
      }
    }
  }

  /// Looks only at the files after those of running merges.
  private func beginMerge(_ index: TermIndex<D>, _ log: AppliedLog) throws(CommitLogError)
    -> MergePolicy.Choice
  {
    let busyEnd: UInt64 = merges[log.id]?.last?.files.last?.offsets.upperBound ?? 0
    let free: [IndexFile<D>] = index.files.filter { $0.offsets.lowerBound >= busyEnd }
    let sizes: [MergePolicy.File] = free.map {
      MergePolicy.File(
        rows: $0.summary.rows, bytes: $0.summary.fileBytes, records: $0.summary.records,
        remaining: log.remaining(of: $0.offsets), isUnswept: isUnswept($0, of: log.id))
    }
    let choice: MergePolicy.Choice = MergePolicy.choose(among: sizes, space: spaceForFile)
    guard case .merge(let places) = choice else { return choice }
    let offsets: Range<UInt64> =
      free[places.lowerBound].offsets.lowerBound..<free[places.upperBound - 1].offsets.upperBound
    let merge: FileMerge<D> = try FileMerge(
      Array(free[places]), to: summary(of: offsets, index, log), of: log, in: indexes.folder)
    merges[log.id, default: []].append(merge)
    return choice
  }

  private func abandonMerges(of log: UInt64) {
    for merge in merges.removeValue(forKey: log) ?? [] { merge.abandon() }
  }

  private func summary(of offsets: Range<UInt64>, _ index: TermIndex<D>, _ log: AppliedLog)
    -> IndexSummary
  {
    IndexSummary(
      log: log.id, history: index.history, hasher: index.hasher, offsets: offsets,
      records: log.remaining(of: offsets))
  }

  /// A search with a newer state may have replaced the index by that of a new history.
  private func isCurrent(_ index: TermIndex<D>) -> Bool { indexes.all[index.log] === index }

  private func spaceForFile() -> UInt64 {
    let space: DiskSpace = indexes.folder.space
    return space.total == 0 ? .max : (space.free - min(space.free, margin(space))) / 2
  }

  /// - Parameter log: `.max` for a failure of the folder.
  private func report(_ error: CommitLogError, of log: UInt64) {
    guard failing.insert(log).inserted else { return }
    indexes.note("an index has to wait, so reads by key or tag may be slow: \(error)")
  }
}
