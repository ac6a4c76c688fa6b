import ClusterProtocol
import CommitLog
import GroupAccess
import LogGroup
import LogState

extension SourceLookup {
  /// How many deleted records a group has not passed. Those of several logs cannot be counted once they have left the disk, so
  /// each log with such records counts as one. A read of the lowest slot reports the same losses.
  func lost(of group: ConsumerGroup) throws(CommitLogError) -> UInt64 {
    let lowest: UInt64 = group.lowestPosition
    guard source.log == nil else { return max(lowest, try start()) - lowest }
    let deletions: DeletionTable = state.deletions
    let since: UInt64 = max(group.startedAsOf, GroupPosition.index(lowest))
    let deleted: [DeletedLog] =
      deletions.logs(deletedAfter: since).filter { source.contains($0.name) }
      + [deletions.forgotten(ofGroup: group.id)]
    var count: Int = deleted.count { $0.index > since && $0.lastIndex > 0 && $0.end > lowest }
    for id in deletions.logs(trimmedAfter: since)
    where state.named.name(of: id).map(source.contains) == true {
      if try deletedEnd(of: id) > lowest { count += 1 }
    }
    return UInt64(count)
  }

  /// The position after a log's last deleted record; if that is not known, after the first record of its entry.
  private func deletedEnd(of id: UInt64) throws(CommitLogError) -> UInt64 {
    if let exact = state.deletions.deletedEnd(of: id) { return exact }
    let index: UInt64 = try OrderReader(runner.log.engine).lastDeletedIndex(of: id, .init(state))
    return GroupPosition.of(index: min(index, state.index), record: 1)
  }
}
