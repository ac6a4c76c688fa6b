import ClusterProtocol
import CommitLog
import LogState

/// Where the cursors and consumer groups stand. A tombstone stays until all of them have passed it, because they may have
/// read an earlier record of its key. Kafka's offsets do not count: its clients go by `delete.retention.ms`.
struct TombstoneReaders {
  private let run: RetentionRun
  /// The lowest position of the groups of one log, by its id. It is 0 in a partition that a topic's cursor has yet to reach.
  private var positions: [UInt64: UInt64] = [:]

  init(_ run: RetentionRun, _ groups: GroupTable) {
    self.run = run
    for group in groups.all {
      guard let log = group.source.log else { continue }
      positions[log] = min(group.lowestPosition, positions[log] ?? .max)
    }
    for id in run.basis.members.cursors.laterPartitions(in: run.logs) { positions[id] = 0 }
  }

  /// The first offset that one of them has not passed; `.max` if none is behind.
  func firstUnread<D: Disk>(of log: NamedLog, _ starts: LogStarts<D>, _ reader: LogReader<D>)
    -> UInt64
  {
    var held: RetentionRun = run
    held.firstNeeded = [log.id: positions[log.id] ?? .max]
    starts.addGroupHold(on: log, to: &held, reader)
    return run.basis.members.cursors.within([log.id: 0..<log.offsets.upperBound])
      .reduce(held.firstNeeded[log.id] ?? .max) { $1.isKafkaOffset ? $0 : min($0, $1.nextOffset) }
  }
}
