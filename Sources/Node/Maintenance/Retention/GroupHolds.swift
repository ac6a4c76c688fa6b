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
  private let activeSince: UInt64
  /// Made at the first use, and so not on Raft's loop: sources can have a million names.
  private let entries: Mutex<Entries?> = Mutex(nil)

  /// - Parameter earlier: leaves out the groups that hold no more than they did then.
  /// - Parameter activeSince: leaves out the groups that have last moved before this log time.
  init(_ groups: GroupTable, since earlier: GroupHolds? = nil, activeSince: UInt64 = 0) {
    (self.groups, self.earlier, self.activeSince) = (groups, earlier?.groups, activeSince)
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
    for group in groups.all where group.source.log == nil && group.updated >= activeSince {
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

  /// Adds this group to `ReplicatedState.firstNeeded`.
  func addNeeds(to needed: inout [UInt64: UInt64], start: LogStart, logs: LogTable) {
    if let log = source.log { needed[log] = min(lowestPosition, needed[log] ?? .max) }
    let waiting: [LetterRun] = letters.live {
      $0 == 0 ? start.offset : logs[id: $0]?.offsets.lowerBound
    }
    for run in letters.queue + waiting {
      let removed: DeletionVector = logs[id: run.log]?.removed ?? DeletionVector()
      let first: UInt64 = removed.firstKept(from: run.offsets.lowerBound)
      if run.offsets.contains(first) { needed[run.log] = min(first, needed[run.log] ?? .max) }
    }
  }
}

extension ReplicatedState {
  /// The offset of the first record that a cursor or a group of one log has not passed, or that waits as a dead letter; by the id of the log.
  var firstNeeded: [UInt64: UInt64] {
    var needed = cursors.firstNeeded
    for id in cursors.laterPartitions(in: logs) { needed[id] = 0 }
    for group in groups.all { group.addNeeds(to: &needed, start: start, logs: logs) }
    return needed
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
