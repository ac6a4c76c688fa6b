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
    let missed: UInt64 = UInt64(
      state.missedChanges(of: source, since: group.startedAsOf).count { $0.end > lowest })
    guard source.log == nil else { return max(lowest, try start()) - lowest + missed }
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
    return UInt64(count) + missed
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

extension CommittedLogs {
  /// The changes that erasures have taken from a group which has started as of this entry, each with the group's position after
  /// it: see `MissedChange`.
  func missedChanges(of source: GroupSource, since index: UInt64) -> [(log: String, end: UInt64)] {
    deletions.missed.compactMap { change in
      let end: UInt64 = source.log == nil ? change.position : change.end
      guard change.since > index, end > 0, let name = named.name(of: change.log),
        source.log.map({ $0 == change.log }) ?? source.contains(name)
      else { return nil }
      return (name, end)
    }
  }
}
