package import CommitLog
package import LogState
import Synchronization

/// The logs that the worker has to look at.
private struct Changes {
  /// With more changes than this, the worker looks at all logs.
  private static var limit: Int { 1 << 18 }

  /// Nil for all.
  var logs: [UInt64]?
  var isReported: Bool = false

  /// Returns whether the worker has been told of earlier ones.
  mutating func add(_ ids: [UInt64]?) -> Bool {
    if let ids, logs?.count ?? 0 < Self.limit {
      for id in ids where logs?.last != id { logs?.append(id) }
    } else {
      logs = nil
    }
    return exchange(&isReported, with: true)
  }
}

/// The indexes of one server's logs. Any thread.
///
/// An index is derived: each server builds its own from applied records, and no checkpoint, backup or bucket has it. So whatever
/// is in doubt is thrown away and built again: a damaged file, the files after a missing one, and those of another history.
/// `TermSearch` uses the indexes, and `IndexWorker` keeps their files in order.
///
/// A log without the setting `index` gets one when a search demands it. That index grows only when it is searched, so writes
/// cost no more. It outlasts a restart only if the log is compacted, since those are the logs that are read by key.
package final class TermIndexes<D: Disk>: Sendable {
  private struct State {
    var indexes: [UInt64: TermIndex<D>] = [:]
    /// The last entry as of which an index was opened or dropped. An older state must not undo that.
    var asOf: UInt64 = 0
  }

  let folder: IndexFolder<D>
  let memory: RowMemory
  let note: @Sendable (String) -> Void
  private let secret: UniqueID
  private let wake: @Sendable () -> Void
  private let state: Mutex<State> = Mutex(State())
  private let changes: Mutex<Changes> = Mutex(Changes())
  /// The entry as of which the files are to have no row of a record that is gone, and the last one for which that was done.
  /// The work is stuck while a log that it needs rests.
  let sweeps: Mutex<(wanted: UInt64, done: UInt64, isStuck: Bool)> = Mutex((0, 0, false))
  /// By the id of the log, as of its last turn.
  let knownDelays: Mutex<[UInt64: IndexDelay]> = Mutex([:])
  /// By log, the files from before the start that no index has loaded; nil until they are listed. Held while an index is
  /// opened or dropped, which waits for the disk.
  private let stored: Mutex<[UInt64: [IndexFileName]]?> = Mutex(nil)

  /// - Parameters:
  ///   - secret: for the hashes of new indexes.
  ///   - note: gets a line for the server's log.
  ///   - wake: is called when the worker has something to do.
  package init(
    in folder: String, on disk: D, limits: IndexLimits, secret: UniqueID,
    note: @escaping @Sendable (String) -> Void, wake: @escaping @Sendable () -> Void
  ) {
    (self.folder, memory) = (IndexFolder(folder, on: disk), RowMemory(limits))
    (self.secret, self.note, self.wake) = (secret, note, wake)
  }

  /// Has the worker look at the logs with these ids; nil: at all. Cheap, because each commit calls it.
  package func noteChanges(of logs: [UInt64]?) {
    if !changes.withLock({ $0.add(logs) }) { wake() }
  }

  /// Has the worker drop the rows of all records that are gone as of this applied entry, since a row tells whether a key was there.
  /// Returns the entry as of which that is done.
  package func sweep(asOf entry: UInt64) -> (done: UInt64, isStuck: Bool) {
    let (done, isStuck): (UInt64, Bool) = sweeps.withLock { sweeps in
      sweeps.wanted = entry
      return (sweeps.done <= entry ? sweeps.done : 0, sweeps.isStuck)
    }
    if done < entry { noteChanges(of: []) }
    return (done, isStuck)
  }

  /// Nil stands for all logs, as at the first call.
  func takeChanges() -> [UInt64]? {
    changes.withLock { exchange(&$0, with: Changes(logs: [])).logs }
  }

  /// The open indexes, by the ids of their logs.
  var all: [UInt64: TermIndex<D>] { state.withLock { $0.indexes } }

  /// The log's index; nil if opening it would block, or if `log` is an outdated state.
  /// - Parameter demandedEnd: for an index that is opened now. As in `TermIndex`.
  func index(of log: AppliedLog, demandedEnd: UInt64 = 0, reach: Reach) throws(CommitLogError)
    -> TermIndex<D>?
  {
    func current() -> TermIndex<D>? {
      state.withLock { $0.indexes[log.id] }.flatMap { $0.history == log.history ? $0 : nil }
    }
    if let known = current() { return known }
    guard reach != .memory else { return nil }
    return try stored.withLock { (stored) throws(CommitLogError) -> TermIndex<D>? in
      if let known = current() { return known }
      guard log.entry >= state.withLock({ $0.asOf }) else { return nil }
      try list(&stored)
      let files: [IndexFile<D>] = try load(stored?[log.id] ?? [], of: log)
      stored?[log.id] = nil
      let index: TermIndex<D> = TermIndex(
        of: log, files, hasher: files.first?.summary.hasher ?? TermHasher(secret: secret),
        memory: memory)
      index.demandedEnd.store(log.isIndexed ? 0 : max(demandedEnd, index.end), ordering: .relaxed)
      set(index, of: log.id, asOf: log.entry)
      noteChanges(of: [log.id])
      return index
    }
  }

  /// The logs with files from before the start that no index has loaded.
  func logsWithStoredFiles() throws(CommitLogError) -> [UInt64] {
    try stored.withLock { (stored) throws(CommitLogError) -> [UInt64] in
      try list(&stored)
      return Array((stored ?? [:]).keys)
    }
  }

  /// Whether the log has an index on demand. If it is compacted, files from before the start count as one.
  package func isDemanded(_ log: UInt64, compacts: Bool = false) -> Bool {
    if compacts, stored.withLock({ $0?[log] != nil }) { return true }
    return all[log]?.demandedEnd.load(ordering: .relaxed) ?? 0 > 0
  }

  /// How many records of an indexed log wait for an index that is at work; 0 if it keeps up, or cannot go on.
  package func backlog(of log: NamedLog) -> UInt64 {
    guard knownDelays.withLock({ $0[log.id] }) == .behind, let end = all[log.id]?.end else {
      return 0
    }
    return log.removed.keptCount(in: log.offsets.clamped(to: end..<UInt64.max))
  }

  /// Forgets the index of a log that is deleted or not indexed as of `entry`, and retires its files.
  func drop(_ log: UInt64, asOf entry: UInt64) {
    stored.withLock { stored in
      guard entry >= state.withLock({ $0.asOf }) else { return noteChanges(of: [log]) }
      folder.retire(stored?.removeValue(forKey: log) ?? [])
      set(nil, of: log, asOf: entry)
    }
  }

  /// Has an index build the rows of an unreadable file again. Returns false if the file may be read later.
  func repair(_ failure: IndexFile<D>.Failure, in index: TermIndex<D>) -> Bool {
    guard !failure.error.isRetryable else { return false }
    rebuild(index, from: failure.file, because: failure.error.cause)
    return true
  }

  /// The indexes that cannot keep up, by the id of the log.
  package var delays: [UInt64: IndexDelay] { knownDelays.withLock { $0 } }

  /// Gives up a file and all later ones. The index then reads their records again.
  func rebuild(_ index: TermIndex<D>, from file: IndexFile<D>, because cause: String) {
    let lost: [IndexFile<D>] = index.cut(before: file)
    guard !lost.isEmpty else { return }
    noteRebuild(of: file.name, because: cause)
    folder.retire(lost.map(\.name))
    noteChanges(of: [index.log])
  }

  private func noteRebuild(of name: IndexFileName, because cause: String) {
    note("\(folder.path(of: name)): \(cause); the index is rebuilt from the records")
  }

  private func list(_ stored: inout [UInt64: [IndexFileName]]?) throws(CommitLogError) {
    if stored == nil { stored = Dictionary(grouping: try folder.list(), by: \.log) }
  }

  private func set(_ index: TermIndex<D>?, of log: UInt64, asOf entry: UInt64) {
    let old: TermIndex<D>? = state.withLock { state in
      state.asOf = entry
      return exchange(&state.indexes[log], with: index)
    }
    folder.retire(old?.files.map(\.name) ?? [])
  }

  /// The files that cover the log from offset 0 on without a gap. The others are retired. After a crash, a merged file may
  /// stand beside those that it replaces.
  private func load(_ names: [IndexFileName], of log: AppliedLog) throws(CommitLogError)
    -> [IndexFile<D>]
  {
    var found: [IndexFile<D>] = []
    for name in names {
      do throws(CommitLogError) {
        found.append(try folder.load(name))
      } catch {
        guard !error.isRetryable else { throw error }
        noteRebuild(of: name, because: error.cause)
      }
    }
    found.sort {
      ($0.offsets.lowerBound, $1.offsets.upperBound, $1.name.number)
        < ($1.offsets.lowerBound, $0.offsets.upperBound, $0.name.number)
    }
    var chain: [IndexFile<D>] = []
    for file in found where file.summary.log == log.id && file.summary.history == log.history {
      guard file.offsets.lowerBound == chain.last?.offsets.upperBound ?? 0,
        file.summary.hasher == (chain.first ?? file).summary.hasher
      else { continue }
      chain.append(file)
    }
    let kept: Set<IndexFileName> = Set(chain.map(\.name))
    folder.retire(names.filter { !kept.contains($0) })
    return chain
  }
}
