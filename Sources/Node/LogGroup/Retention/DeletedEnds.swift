import ClusterProtocol
package import CommitLog
package import LogState

extension LogEngine {
  /// The `GroupPosition` after the record before `start`; 0 if it cannot be read. The entry that deletes records states it:
  /// once they have left the disk, nothing else shows whether a group had passed them. May wait for the disk and the bucket.
  /// - Parameter log: its committed state; nil for the default log, whose record must be committed.
  package func deletedEnd(before start: UInt64, of log: NamedLog?) -> UInt64 {
    (try? readDeletedEnd(before: start, of: log)) ?? 0
  }

  fileprivate func readDeletedEnd(before start: UInt64, of log: NamedLog?) throws(CommitLogError)
    -> UInt64
  {
    let reader: LogReader<D> = LogReader(self)
    let start: UInt64 = log?.start(deletingBefore: start) ?? start
    guard start > log?.offsets.lowerBound ?? 0,
      let place = try reader.place(before: start, of: log?.parts ?? .default),
      let count = try reader.recordCount(in: place.entry, before: start, of: log?.id ?? 0)
    else { return 0 }
    return GroupPosition.of(index: place.entry) + UInt64(count)
  }
}

extension ReplicaDisk {
  /// The same for retention, which can wait until the bucket answers; 0 unless a group of several logs reads the log.
  func deletedEnd(before start: UInt64, of log: NamedLog?, _ run: RetentionRun)
    throws(CommitLogError) -> UInt64
  {
    guard run.basis.groups.firstEntry(of: LogLabel(log).name) != .max else { return 0 }
    do throws(CommitLogError) {
      return try engine.readDeletedEnd(before: start, of: log)
    } catch {
      guard case .remote(_, false, _) = error else { return 0 }
      throw error
    }
  }
}
