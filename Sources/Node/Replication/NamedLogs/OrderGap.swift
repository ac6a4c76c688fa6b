import ClusterProtocol
package import CommitLog
package import LogState

/// Records that a consumer of several logs does not get, and that cannot be counted. The read goes on after the report.
package struct OrderGap: Sendable, Equatable {
  /// The raw values are those of `ConsumeResponse.gap`.
  package enum Cause: String, Sendable, CaseIterable {
    case logDeleted = "LOG_DELETED"
    case truncated = "OFFSET_TRUNCATED"
    case accessChanged = "ACCESS_CHANGED"
  }

  package let cause: Cause
  /// The log's name; empty if it may be any log.
  package let log: String
  package let logID: UInt64
  /// False for a deleted log that the consumer has read to its end.
  package let isLoss: Bool

  package init(_ cause: Cause, log: String = "", logID: UInt64 = 0, isLoss: Bool = true) {
    self.cause = cause
    self.log = log
    self.logID = logID
    self.isLoss = isLoss
  }
}

extension OrderReader.Logs {
  package var labels: [LogLabel] { [.default] + named.all.map { LogLabel($0) } }
}

extension OrderReader {
  /// Whether a log has, or may have had, records before `position`.
  package func hasRecords(of label: LogLabel, before position: OrderPosition, _ logs: Logs)
    throws(CommitLogError) -> Bool
  {
    let log = logs.named[id: label.id]
    let offsets = log?.offsets ?? logs.offsets
    guard offsets.contains(0) else { return offsets.lowerBound > 0 }
    let first = if let log { log.start.index } else { try index(before: 1, of: nil) }
    // `.max`: the first record was deleted a moment ago.
    return first == .max || (first, 0) < (position.index, position.record)
  }

  /// The deletions that `skipRemoved` and `read` would pass without a report. Call this before them, with the same `logs`.
  /// Afterwards `position` knows these deletions.
  /// - Parameter isWanted: gets the name of a log.
  package func gaps(
    at position: inout OrderPosition, _ logs: Logs, _ deletions: DeletionTable,
    _ isWanted: (String) -> Bool
  ) throws(CommitLogError) -> [OrderGap] {
    guard position.reportedAsOf < logs.index, position.neededIndex <= logs.index else { return [] }
    var gaps = try excusedLosses(at: position, logs, deletions, isWanted)
    let forgotten = deletions.forgotten
    if forgotten.index > position.reportedAsOf, forgotten.lastIndex >= position.index {
      gaps.append(OrderGap(.logDeleted))
    }
    for log in deletions.logs(deletedAfter: position.reportedAsOf) where isWanted(log.name) {
      let isAhead = (log.lastIndex, log.lastPosition) >= (position.index, position.part)
      let start = position.starts.first { $0.log == log.id }?.offset ?? 0
      gaps.append(
        OrderGap(
          .logDeleted, log: log.name, logID: log.id, isLoss: isAhead && start < log.endOffset))
    }
    let place: UInt64 = GroupPosition.of(index: position.index, record: position.record)
    for change in deletions.missed
    where change.index > position.reportedAsOf && change.position > place
      && change.end > position.cursors[change.log] ?? 0
    {
      guard let name = logs.named.name(of: change.log), isWanted(name) else { continue }
      gaps.append(OrderGap(.truncated, log: name, logID: change.log))
    }
    position.reportedAsOf = logs.index
    if !gaps.isEmpty { position.deletedAsOf = logs.index }
    return gaps
  }

  /// The losses that `excusedThrough` hides. If a log's start has moved since the last report, the record before the start
  /// was deleted since then, so it is lost unless the consumer has passed it.
  private func excusedLosses(
    at position: OrderPosition, _ logs: Logs, _ deletions: DeletionTable,
    _ isWanted: (String) -> Bool
  ) throws(CommitLogError) -> [OrderGap] {
    guard position.index <= position.excusedThrough else { return [] }
    var gaps: [OrderGap] = []
    for id in deletions.logs(trimmedAfter: position.reportedAsOf) {
      let log = logs.named[id: id]
      let name = LogLabel(log).name
      guard isWanted(name), !position.starts.contains(where: { $0.log == id }) else { continue }
      let start = (log?.offsets ?? logs.offsets).lowerBound
      if let cursor = position.cursors[id], start <= cursor { continue }
      let last = try index(before: start, of: log)
      guard last >= position.index else { continue }
      if last == position.index, try hasPassed(position, before: start, of: log) { continue }
      gaps.append(OrderGap(.truncated, log: name, logID: id))
    }
    return gaps
  }
}
