package import LogState

/// All logs as of one applied entry.
package struct AppliedState: Sendable {
  package let logs: LogTable
  /// As in `AppliedLog`.
  package let history: UInt64
  package let entry: UInt64
  private let defaultLog: Range<UInt64>

  package init(_ logs: LogTable, defaultLog: Range<UInt64> = 0..<0, history: UInt64, entry: UInt64)
  {
    self.logs = logs
    self.defaultLog = defaultLog
    self.history = history
    self.entry = entry
  }

  /// The log with this id, where 0 is the default log; nil if it is deleted.
  package subscript(id: UInt64) -> AppliedLog? {
    guard id != 0 else { return AppliedLog(defaultLog: defaultLog, history: history, entry: entry) }
    return logs[id: id].map { AppliedLog($0, history: history, entry: entry) }
  }
}
