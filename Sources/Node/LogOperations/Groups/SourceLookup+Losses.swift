import ClusterProtocol
import CommitLog
import ReplicaAccess
import Replication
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
      if try hasDeletedRecords(id, from: lowest) { count += 1 }
    }
    return UInt64(count)
  }

  /// Whether a log's last deleted record is at `position` or later. If only its entry is known, it counts as the first there.
  private func hasDeletedRecords(_ id: UInt64, from position: UInt64) throws(CommitLogError) -> Bool
  {
    if let exact = state.deletions.deletedEnd(of: id) { return exact > position }
    let reader = OrderReader<LinuxDisk>(runner.log.engine, reach: reach)
    let index: UInt64 = min(state.index, try reader.lastDeletedIndex(of: id, .init(state)))
    let least: UInt64 = GroupPosition.of(index: index, record: 1)
    guard least <= position, index == GroupPosition.index(position) else { return least > position }
    return try reader.deletedEnd(of: id, in: index, .init(state)) ?? least > position
  }
}
