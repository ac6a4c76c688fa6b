import ClusterProtocol
import CommitLog
import ReplicaAccess
import LogAPI
import LogState

/// Where a group of Kafka clients stands in each partition. It reads copies of the tables, and so takes no lock of the
/// Raft group for each offset.
struct KafkaProgress {
  struct Partition {
    let log: UInt64
    let name: String
    let offsets: Range<UInt64>
    let removed: DeletionVector
    /// Without a committed offset: the first record since the group has subscribed.
    let next: UInt64
    let isCommitted: Bool
    /// Log time of the commit.
    let updated: UInt64

    var lag: UInt64 { removed.keptCount(in: offsets.clamped(to: next..<UInt64.max)) }
    var lost: UInt64 { offsets.lowerBound - min(offsets.lowerBound, next) }
  }

  private(set) var partitions: [Partition] = []
  /// How many of `partitions` each topic has.
  private var counts: [String: Int] = [:]
  private let defaultOffsets: Range<UInt64>

  init(of group: KafkaGroup, _ cursors: CursorTable, _ runner: any ReplicaAccess) {
    let logs: LogTable = runner.logs.named
    let cursorName: String = KafkaGroupName.cursorPrefix + group.name
    defaultOffsets = runner.available
    for id in cursors.logs(ofGroup: group.name) {
      let log: NamedLog? = logs[id: id]
      guard id == 0 || log != nil, let cursor = cursors[cursorName, of: id] else { continue }
      add(log, next: cursor.nextOffset, committedAt: cursor.updated)
    }
    // Clients that keep their offsets elsewhere would seem to fall behind for ever.
    let commits: Bool = !partitions.isEmpty
    for subscription in group.subscriptions.all {
      let first: NamedLog? = logs[subscription.topic]
      guard first != nil || subscription.topic == LogName.default,
        counts[subscription.topic] ?? 0 < max(1, Int(first?.partitions ?? 1)),
        commits || runner.retention(first?.settings ?? runner.status.settings).waitsForCursors
      else { continue }
      let all: [NamedLog?] = if let first { logs.partitions(of: first) } else { [nil] }
      for (index, log) in all.enumerated() where cursors[cursorName, of: log?.id ?? 0] == nil {
        add(
          log, next: subscription.start(ofPartition: index, first: first?.id ?? 0), committedAt: nil
        )
      }
    }
  }

  var topics: [String] { counts.keys.sorted() }

  /// - Parameter log: nil for the default log.
  private mutating func add(_ log: NamedLog?, next: UInt64, committedAt time: UInt64?) {
    let name: String = log?.name ?? LogName.default
    counts[LogTable.topic(ofPartition: name) ?? name, default: 0] += 1
    partitions.append(
      Partition(
        log: log?.id ?? 0, name: name, offsets: log?.offsets ?? defaultOffsets,
        removed: log?.removed ?? DeletionVector(), next: next,
        isCommitted: time != nil, updated: time ?? 0))
  }
}
