import ClusterProtocol
import CommitLog
import LogState

/// How many logs, cursors and schedules one subject may have created. 0: no limit. The leader's values decide.
package struct SubjectLimits: Sendable {
  package var logs = 0
  package var cursors = 0
  /// By `QueueSchedule.weight`.
  package var schedules: Int = 0

  package init() {}

  /// Why a subject cannot add so many logs to `table`; nil if it can.
  func refusal(ofLogs count: Int, in table: LogTable, by subject: String) -> LogRefusal? {
    guard count > 0 else { return nil }
    guard table.count + count <= LogTable.limit else { return .tooMany }
    guard logs > 0, table.creators[subject] + count > logs else { return nil }
    return .subjectLimit(subject, limit: logs)
  }

  /// If a change creates a log, checks the limits and records its creator.
  func admitting(_ change: LogChange, to table: LogTable, by subject: String) throws(LogRefusal)
    -> LogChange
  {
    guard !change.name.isEmpty else { return change }
    if let refusal = refusal(ofLogs: 1, in: table, by: subject) { throw refusal }
    var change = change
    change.creator = subject
    return change
  }

  /// The same for changes that are made all or not at all.
  func admitting(_ changes: [LogChange], to table: LogTable, by subject: String) throws(LogRefusal)
    -> [LogChange]
  {
    let count = changes.count { !$0.name.isEmpty && $0.settings?.isNotes != true }
    if let refusal = refusal(ofLogs: count, in: table, by: subject) { throw refusal }
    return try changes.map { change throws(LogRefusal) in
      try admitting(change, to: table, by: subject)
    }
  }
}

extension EntryBuilder {
  /// As in `SubjectLimits`.
  package var schedulesPerSubject: Int { limits.schedules }
}
