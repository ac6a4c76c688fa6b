import ClusterProtocol
package import CommitLog
package import LogState

extension LogReader {
  /// The `GroupPosition` after the record before `start`; 0 if it cannot be read. The entry that deletes records states it:
  /// once they have left the disk, nothing else shows whether a group had passed them. Throws only `needsStore`.
  /// - Parameter log: its committed state; nil for the default log, whose record must be committed.
  package func deletedEnd(before start: UInt64, of log: NamedLog?) throws(CommitLogError) -> UInt64
  {
    let start: UInt64 = log?.start(deletingBefore: start) ?? start
    guard start > log?.offsets.lowerBound ?? 0 else { return 0 }
    do throws(CommitLogError) {
      return try position(afterRecordBefore: start, of: log) ?? 0
    } catch {
      guard error != .needsStore else { throw error }
      return 0
    }
  }

  /// Nil if the run with that record has left this server.
  fileprivate func position(afterRecordBefore start: UInt64, of log: NamedLog?)
    throws(CommitLogError) -> UInt64?
  {
    guard start > 0 else { return nil }
    if let known = log?.position(afterLastRecordBefore: start) { return known }
    guard let place = try place(before: start, of: log?.parts ?? .default) else {
      return nil
    }
    return try position(in: place.entry, afterRecordBefore: start, of: log?.id ?? 0)
  }

  package func position(in entry: UInt64, afterRecordBefore start: UInt64, of log: UInt64)
    throws(CommitLogError) -> UInt64?
  {
    try recordCount(in: entry, before: start, of: log).map {
      GroupPosition.of(index: entry) + UInt64($0)
    }
  }
}

extension StartSearch {
  /// `LogReader.deletedEnd` for retention, which can wait until the bucket answers; 0 unless a group of several logs reads the log.
  func deletedEnd(before start: UInt64, of log: NamedLog?)
    throws(CommitLogError) -> UInt64
  {
    guard run.basis.groups.firstEntry(of: LogLabel(log).name) != .max else { return 0 }
    do throws(CommitLogError) {
      return try reader.position(
        afterRecordBefore: log?.start(deletingBefore: start) ?? start, of: log) ?? 0
    } catch {
      guard case .remote(_, false, _) = error else { return 0 }
      throw error
    }
  }

  /// The same for a log's present start; 0 unless the truncation has lacked it, and a group may still need it.
  /// - Parameter entry: has the last deleted record, or is a later one.
  func lateDeletedEnd(of log: NamedLog?, inOrBefore entry: UInt64)
    throws(CommitLogError) -> UInt64
  {
    guard let truncation = run.deletions?.trimWithoutEnd(of: log?.id ?? 0),
      run.basis.groups.firstEntry(of: LogLabel(log).name) <= min(entry, truncation)
    else { return 0 }
    return try deletedEnd(before: log?.offsets.lowerBound ?? run.start.offset, of: log)
  }
}
