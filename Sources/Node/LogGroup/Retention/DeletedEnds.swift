import ClusterProtocol
package import CommitLog
package import LogState

extension LogEngine {
  /// The `GroupPosition` after the record before `start`; 0 if it cannot be read. The entry that deletes records states it:
  /// once they have left the disk, nothing else shows whether a group had passed them. May wait for the disk.
  /// - Parameter log: its committed state; nil for the default log, whose record must be committed.
  package func deletedEnd(before start: UInt64, of log: NamedLog?) -> UInt64 {
    let reader: LogReader<D> = LogReader(self)
    let start: UInt64 = log?.start(deletingBefore: start) ?? start
    guard start > log?.offsets.lowerBound ?? 0,
      let place = try? reader.place(before: start, of: log?.parts ?? .default),
      let count = try? reader.recordCount(in: place.entry, before: start, of: log?.id ?? 0)
    else { return 0 }
    return GroupPosition.of(index: place.entry) + UInt64(count)
  }
}

extension ReplicaDisk {
  /// The result of a run that moves starts, with the `deletedEnd` of each log that a group of several logs reads.
  func proposal(_ start: LogStart?, _ trims: [LogTrim], of run: RetentionRun) -> RetentionResult {
    func end(before offset: UInt64, of log: NamedLog?) -> UInt64 {
      let isRead = run.basis.groups.firstEntry(of: LogLabel(log).name) != .max
      return isRead ? engine.deletedEnd(before: offset, of: log) : 0
    }
    var (start, trims) = (start, trims)
    if let offset = start?.offset, offset > run.start.offset, offset <= run.end {
      start?.deletedEnd = end(before: offset, of: nil)
    }
    for place in run.basis.groups.isEmpty ? 0..<0 : trims.indices {
      let change = trims[place].change
      guard let offset = change.start?.offset, let log = run.logs[id: change.log] else { continue }
      trims[place].change.deletedEnd = end(before: offset, of: log)
    }
    return .moveStarts(start, trims, run.basis)
  }
}
