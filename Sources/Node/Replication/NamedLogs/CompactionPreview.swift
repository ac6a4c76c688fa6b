package import ClusterProtocol
package import CommitLog
package import LogState
package import Maintenance

/// What compaction would remove from a log after a change of its settings, once the records are old enough and not held.
package struct CompactionPreview: Sendable {
  /// How many records have a later one of their key.
  package private(set) var records: UInt64 = 0
  /// Whether there may be more, because the keys have not fit in memory.
  package private(set) var isPartial: Bool = false

  /// Reads the log from `start` on, if the change concerns compaction. Holds no lock, but waits for the disk.
  package init<D: Disk>(
    of log: NamedLog, after change: LogSettings, from start: UInt64, _ reader: LogReader<D>,
    _ budget: KeyIndexBudget
  ) throws(CommitLogError) {
    var settings: LogSettings = log.settings
    guard change.setsCompaction, (try? settings.merge(change)) != nil, settings.compacts else {
      return
    }
    let index: KeyIndex = budget.newIndex(forPass: false)
    let progress: KeyIndex.Progress = try index.update(
      from: reader, of: log.parts, in: (start..<UInt64.max).clamped(to: log.offsets),
      maxRecords: .max)
    (records, isPartial) = (index.superseded, progress == .full)
  }
}
