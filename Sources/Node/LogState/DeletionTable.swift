package import ClusterProtocol

/// When logs and their records were deleted. Part of the replicated state. Consumers of several logs learn from it what
/// they have missed, also after the entries have left the disk.
package struct DeletionTable: Sendable {
  /// Number of deleted logs whose names are kept at least. At twice as many, the older half is forgotten.
  static let keptLogs = 2_048
  /// Of one log.
  private static let maxMissed: Int = 16

  private struct Trim: Keyed {
    /// The log's id; 0 for the default log.
    let key: UInt64
    var index: UInt64
    /// See `LogChange.deletedEnd`.
    var end: UInt64
  }

  /// In the order of their deletion.
  private var logs: [DeletedLog] = []
  /// The highest `index` and `lastIndex` of the logs that have left `logs`.
  package private(set) var forgotten = DeletedLog()
  /// The same for the sources of the groups that existed then, by their ids.
  private var forgottenOfGroups: [UInt64: DeletedLog] = [:]
  private var trims = SortedTree<Trim>()
  /// The names in `logs`.
  package private(set) var names: Set<String> = []
  /// The ids of the logs that were created with one of `names`.
  package private(set) var successors: Set<UInt64> = []
  /// Invariant: those of one log are in the order of their entries, and their ends descend. A reader that is behind an earlier
  /// change is also behind a later one with a higher end, which replaces it.
  package private(set) var missed: [MissedChange] = []

  package init() {}

  init(_ saved: Deletions?) {
    guard let saved else { return }
    logs = saved.logs
    missed = saved.missed
    names = Set(logs.map(\.name))
    successors = Set(saved.successors)
    forgotten = saved.forgotten ?? DeletedLog()
    for place in stride(from: 0, to: saved.trims.count - 1, by: 2) {
      let end = saved.trimEnds.dropFirst(place / 2).first ?? 0
      noteTrim(of: saved.trims[place], in: saved.trims[place + 1], end: end)
    }
    for summary in saved.forgottenOfGroups { forgottenOfGroups[summary.id] = summary }
  }

  /// The table in a checkpoint; nil if it is empty.
  var saved: Deletions? {
    guard !logs.isEmpty || trims.count > 0 || !missed.isEmpty else { return nil }
    var saved = Deletions()
    saved.logs = logs
    saved.missed = missed
    saved.successors = successors.sorted()
    saved.forgotten = forgotten
    saved.forgottenOfGroups = forgottenOfGroups.values.sorted { $0.id < $1.id }
    trims.scan {
      saved.trims.append($0.pointee.key)
      saved.trims.append($0.pointee.index)
      saved.trimEnds.append($0.pointee.end)
    }
    return saved
  }

  package func logs(deletedAfter index: UInt64) -> ArraySlice<DeletedLog> {
    logs.dropFirst(logs.lastIndex { $0.index <= index }.map { $0 + 1 } ?? 0)
  }

  /// The ids of the logs whose start has moved after the entry `index`.
  package func logs(trimmedAfter index: UInt64) -> [UInt64] {
    var ids: [UInt64] = []
    trims.scan { if $0.pointee.index > index { ids.append($0.pointee.key) } }
    return ids
  }

  /// The `GroupPosition` after the last deleted record of an existing log; nil if it is not known.
  package func deletedEnd(of id: UInt64) -> UInt64? {
    trims[id].flatMap { $0.end == 0 ? nil : $0.end }
  }

  /// The entry that has last moved a log's start, if `deletedEnd` is not known; otherwise nil.
  package func trimWithoutEnd(of id: UInt64) -> UInt64? {
    trims[id].flatMap { $0.end == 0 ? $0.index : nil }
  }

  /// Stands for the deleted logs of a group's source whose names are forgotten.
  package func forgotten(ofGroup id: UInt64) -> DeletedLog { forgottenOfGroups[id] ?? forgotten }

  /// - Parameter table: the logs before the change.
  mutating func note(
    _ change: LogChange, of table: LogTable, _ groups: GroupTable, in index: UInt64
  ) {
    if !change.name.isEmpty, names.contains(change.name) { successors.insert(change.log) }
    guard change.deletes || change.start != nil, let log = table[id: change.log],
      !log.belongsToQueue
    else { return }
    if change.deletes {
      noteDeletion(of: log, in: index)
      if logs.count >= 2 * Self.keptLogs { forgetOlderHalf(groups) }
    } else if let start = change.start,
      log.start(deletingBefore: start.offset) > log.offsets.lowerBound
    {
      noteTrim(of: log.id, in: index, end: change.deletedEnd)
    }
  }

  mutating func note(_ change: MissedChange) {
    var new: MissedChange = change
    let isCrowded: Bool = missed.count { $0.log == new.log } >= Self.maxMissed
    // To make room, the last one gives its end to the new one. Then too many readers are told, not too few.
    if isCrowded, let last = missed.last(where: { $0.log == new.log }), last.end > new.end {
      new.end = last.end
      new.position = last.position
    }
    for old in missed where old.log == new.log && old.end <= new.end {
      new.since = max(new.since, old.since)
    }
    missed.removeAll { $0.log == new.log && $0.end <= new.end }
    missed.append(new)
  }

  mutating func noteTrim(of id: UInt64, in index: UInt64, end: UInt64) {
    trims.insert(Trim(key: id, index: index, end: end))
    trims.change(id) { ($0.index, $0.end) = (index, end) }
  }

  /// Takes the `deletedEnd` that the last move of a log's start has lacked. Needs `FeatureLevel.lateDeletedEnds`.
  mutating func completeTrim(of id: UInt64, end: UInt64) {
    guard end > 0, trimWithoutEnd(of: id) != nil else { return }
    trims.change(id) { $0.end = end }
  }

  private mutating func noteDeletion(of log: NamedLog, in index: UInt64) {
    trims.remove(log.id)
    if !missed.isEmpty { missed.removeAll { $0.log == log.id } }
    successors.remove(log.id)
    names.insert(log.name)
    var deleted: DeletedLog = log.keptEnd
    (deleted.id, deleted.name, deleted.index) = (log.id, log.name, index)
    logs.append(deleted)
  }

  private mutating func forgetOlderHalf(_ groups: GroupTable) {
    summarize(logs.prefix(Self.keptLogs), for: groups.all.filter { $0.source.log == nil })
    for old in logs.prefix(Self.keptLogs) {
      forgotten.index = old.index
      forgotten.lastIndex = max(forgotten.lastIndex, old.lastIndex)
    }
    logs.removeFirst(Self.keptLogs)
    names = Set(logs.map(\.name))
  }

  private mutating func summarize(_ old: ArraySlice<DeletedLog>, for groups: [ConsumerGroup]) {
    let lengths = Set(groups.flatMap { $0.source.prefixes.map(\.utf8.count) })
    var byPattern: [String: DeletedLog] = [:]
    for log in old where !groups.isEmpty {
      for pattern in [log.name] + lengths.map({ "\(log.name.prefix($0))*" }) {
        byPattern[pattern, default: DeletedLog()].include(log)
      }
    }
    var summaries: [UInt64: DeletedLog] = [:]
    for group in groups {
      var summary = DeletedLog()
      summary.id = group.id
      let patterns = Array(group.source.names) + group.source.prefixes.map { $0 + "*" }
      let all = [forgotten(ofGroup: group.id)] + patterns.compactMap { byPattern[$0] }
      for log in all where log.index > group.startedAsOf { summary.include(log) }
      summaries[group.id] = summary
    }
    forgottenOfGroups = summaries
  }
}

extension DeletedLog {
  /// The `GroupPosition` after the last record, or else after its entry.
  package var end: UInt64 {
    GroupPosition.of(index: lastRecord == 0 ? lastIndex + 1 : lastIndex, record: lastRecord)
  }

  fileprivate mutating func include(_ other: DeletedLog) {
    index = max(index, other.index)
    if other.end > end { (lastIndex, lastRecord) = (other.lastIndex, other.lastRecord) }
  }
}
