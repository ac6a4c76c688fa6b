import ClusterProtocol
package import CommitLog
package import LogState

/// Tells live records from dead ones, as of one committed entry.
package struct Liveness: Sendable {
  /// The last entry that this server has applied.
  package let index: UInt64
  /// The entry as of which the other fields are: `index`, or that of a `StateAhead`.
  let asOfIndex: UInt64
  /// All servers remove the entries up to this one.
  let lastRemovable: UInt64
  package let logs: LogTable
  /// The default log's offsets.
  let offsets: Range<UInt64>
  /// The later one of the cluster time and this machine's clock, in nanoseconds since 1970; nil if the first is unknown.
  package let now: UInt64?

  /// Whether `logs` lead to parts that are not on this disk yet.
  var isAhead: Bool { asOfIndex > index }

  /// Whether the cluster has `FeatureLevel.sortedPacks`. Packs then keep the part with a log's last deleted record until the
  /// leader has stored its place in `NamedLog.lastDeleted`.
  var sorts: Bool = false
  /// As in `LiveLogs`. True while a sweep is open.
  var isExact: Bool = false

  /// Only for the entries up to `asOfIndex`. Nil if the log does not exist.
  func records(of log: UInt64) -> LiveRecords? {
    guard log != 0 else { return LiveRecords(from: offsets.lowerBound, keepsLastDeleted: true) }
    guard let named = logs[id: log] else { return nil }
    var live: LiveRecords = LiveRecords(
      from: named.offsets.lowerBound, without: named.removed,
      keepsLastDeleted: sorts && named.lastDeleted == nil)
    live.isIndexed = named.isIndexed
    return live
  }

  package var all: LiveLogs {
    var logs: LiveLogs = LiveLogs(asOfIndex: asOfIndex) { records(of: $0) }
    logs.isExact = isExact
    return logs
  }

  /// Whether it is certain without a read that a pack has only deleted records.
  package func isAllDeleted(_ pack: PackSummary) -> Bool {
    pack.isSorted && pack.indexes.upperBound <= index
      && pack.allLogs { id, _ in
        guard id != 0 else { return offsets.lowerBound > pack.defaultEnd }
        return logs[id: id].map { $0.offsets.isEmpty || $0.start.index > pack.indexes.upperBound }
          ?? true
      }
  }

  /// Whether it is certain without a read that a pack has no dead records.
  package func isAllLive(_ pack: PackSummary, maxLogs: UInt64) -> Bool {
    pack.isSorted && pack.logCount <= maxLogs
      && pack.allLogs { id, entry in
        guard id != 0 else { return offsets.lowerBound <= pack.defaultStart }
        guard let log = logs[id: id], log.removed.isEmpty else { return false }
        return log.offsets.lowerBound == 0 || log.lastDeleted?.entry ?? .max < entry
      }
  }
}

extension Liveness {
  /// - Parameter ahead: the entry of a `StateAhead`.
  init(of state: ReplicatedState, applied: UInt64, ahead: UInt64? = nil, now: UInt64?, sorts: Bool)
  {
    self.init(
      index: applied, asOfIndex: ahead ?? applied, lastRemovable: state.start.index,
      logs: state.logs,
      offsets: min(state.start.offset, state.tail.nextOffset)..<state.tail.nextOffset, now: now,
      sorts: sorts, isExact: !state.erasures.sweeps.isEmpty)
  }
}
