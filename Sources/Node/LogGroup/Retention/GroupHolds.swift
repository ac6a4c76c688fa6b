import ClusterProtocol
package import CommitLog
package import LogState
import Synchronization

/// Where the groups with several logs stand. Retention treats each like a cursor on all of its logs.
final class GroupHolds: Sendable {
  /// The entry of the lowest position, by the names and the prefixes in the sources.
  private struct Entries {
    var names: [String: UInt64] = [:]
    var prefixes: [String: UInt64] = [:]
    var prefixLengths: Set<Int> = []
  }

  private let groups: GroupTable
  private let earlier: GroupTable?
  /// Made at the first use, and so not on Raft's loop: sources can have a million names.
  private let entries: Mutex<Entries?> = Mutex(nil)

  /// - Parameter earlier: leaves out the groups that hold no more than they did then.
  init(_ groups: GroupTable, since earlier: GroupHolds? = nil) {
    self.groups = groups
    self.earlier = earlier?.groups
  }

  var isEmpty: Bool { !groups.all.contains { $0.source.log == nil } }

  /// The first entry of which a group still needs a log's records; `.max` if none reads the log.
  func firstEntry(of log: String) -> UInt64 {
    let found: Entries = entries.withLock {
      let made: Entries = $0 ?? makeEntries()
      $0 = made
      return made
    }
    return found.prefixLengths.reduce(found.names[log] ?? .max) {
      min($0, found.prefixes[String(log.prefix($1))] ?? .max)
    }
  }

  private func makeEntries() -> Entries {
    var made: Entries = Entries()
    for group in groups.all where group.source.log == nil {
      if let old = earlier?[group.name], group.hasOnlyAdvanced(since: old) { continue }
      let index = GroupPosition.index(group.lowestPosition)
      for name in group.source.names { made.names[name] = min(index, made.names[name] ?? .max) }
      for prefix in group.source.prefixes {
        made.prefixes[prefix] = min(index, made.prefixes[prefix] ?? .max)
        made.prefixLengths.insert(prefix.count)
      }
    }
    return made
  }
}

extension ConsumerGroup {
  func hasOnlyAdvanced(since old: ConsumerGroup) -> Bool {
    id == old.id && lowestPosition >= old.lowestPosition
  }
}

extension ReplicatedState {
  /// The offset of the first record that a cursor or a group of one log has not passed, or that waits as a dead letter; by the id of the log.
  var firstNeeded: [UInt64: UInt64] {
    var needed = cursors.firstNeeded
    for id in cursors.laterPartitions(in: logs) { needed[id] = 0 }
    for group in groups.all {
      if let log = group.source.log { needed[log] = min(group.lowestPosition, needed[log] ?? .max) }
      let waiting: [LetterRun] = group.letters.live {
        $0 == 0 ? start.offset : logs[id: $0]?.offsets.lowerBound
      }
      for run in group.letters.queue + waiting {
        needed[run.log] = min(run.offsets.lowerBound, needed[run.log] ?? .max)
      }
    }
    return needed
  }
}

extension ReplicaDisk {
  /// The run with the holds of groups with several logs, as offsets. May wait for the disk.
  func addingGroupHolds(to run: RetentionRun) -> RetentionRun {
    guard !run.basis.groups.isEmpty else { return run }
    let original: RetentionRun = run
    var run = run
    func add(_ log: NamedLog?) {
      _ = try? visit(log?.id ?? 0, in: original) { () throws(CommitLogError) -> Bool? in
        addGroupHold(on: log, to: &run)
        return true
      }
    }
    let ofServer = engine.options.retention
    for log in ofServer.bytes > 0 || ofServer.age > 0 ? Array(run.logs.all) : run.logs.limited
    where log.settings.retainsForCursors(orElse: run.retainsForCursors) {
      add(log)
    }
    if run.settings.retainsForCursors(orElse: run.retainsForCursors) {
      add(nil)
      let maxBytes = run.maxBytesForCursors
      run.hold = run.firstNeeded[0].map { RetentionHold(offset: $0, maxBytes: maxBytes) }
    }
    return run
  }

  /// - Parameter log: nil for the default log.
  /// - Returns: why the hold cannot be looked up. It then covers the whole log.
  @discardableResult
  func addGroupHold(on log: NamedLog?, to run: inout RetentionRun) -> CommitLogError? {
    let index = run.basis.groups.firstEntry(of: log?.name ?? GroupSource.defaultLog)
    guard index != .max else { return nil }
    let offsets = log?.offsets ?? min(run.start.offset, run.end)..<run.end
    let id: UInt64 = log?.id ?? 0
    do throws(CommitLogError) {
      let offset: UInt64 = try firstHeld(of: log, in: offsets, fromEntry: index)
      run.firstNeeded[id] = min(offset, run.firstNeeded[id] ?? .max)
      return nil
    } catch {
      run.firstNeeded[id] = 0
      return error
    }
  }

  /// Committed records keep their entries, so a log is searched only when its groups have moved.
  private func firstHeld(of log: NamedLog?, in offsets: Range<UInt64>, fromEntry index: UInt64)
    throws(CommitLogError) -> UInt64
  {
    let id = log?.id ?? 0
    if let known = groupHolds.withLock({ $0[id] }), known.index == index {
      return max(offsets.lowerBound, known.offset)
    }
    let offset: UInt64 = try LogReader(engine).firstOffset(
      ofNamed: log, in: offsets, fromEntry: index)
    // The search passes records that this server still lacks.
    guard
      log?.start.index ?? .max >= engine.firstKeptIndex
        || log?.removed.contains(offsets.lowerBound) == true && engine.lastPacked > 0,
      log != nil || engine.offsets.lowerBound <= offsets.lowerBound
    else { return offset }
    groupHolds.withLock {
      if $0.count > 2 * LogTable.limit { $0 = [:] }
      $0[id] = (index, offset)
    }
    return offset
  }
}

extension LogReader {
  /// The first of a log's `offsets` that is in the entry `index` or a later one, or else their end. May wait for the disk.
  /// - Parameter log: nil for the default log.
  package func firstOffset(
    ofNamed log: NamedLog?, in offsets: Range<UInt64>, fromEntry index: UInt64
  ) throws(CommitLogError) -> UInt64 {
    if let log, offsets.isEmpty || index <= log.start.index { return offsets.lowerBound }
    return try firstOffset(
      of: log?.parts ?? .default, in: offsets, fromEntry: index)
  }
}
