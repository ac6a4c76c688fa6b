package import ClusterProtocol
import CommitLog
import ReplicaAccess
package import LogAPI
package import LogState

/// A row in a list of logs. For a topic, offsets, size and lag are the sums of its partitions.
package struct LogSummary: Sendable {
  package let info: LogInfo
  package let cursors: [CursorInfo]
  /// How many logs the row stands for.
  package let partitions: Int
}

/// What a list shows as one: a log, or all partitions of a topic.
package struct ListedLog {
  package typealias Consumers = (groups: KafkaGroupTable, cursors: CursorTable)

  package var name: String
  private(set) var records: UInt64
  private let first: LogHandle
  private var others: [LogHandle] = []
  /// The topic's partitions, if one that was added later has deleted records. A consumer may have lost those without a cursor.
  private var grown: [NamedLog] = []

  package init(_ log: LogHandle) { (name, records, first) = (log.name, log.recordCount(), log) }

  /// The topic that `log` is a partition of.
  package init(topicOf log: LogHandle, in core: LogServiceCore) {
    guard log.partitions > 1, case let table = core.runner.logs.named,
      let named = table[id: log.id],
      case let all = table.partitions(of: named), let head = all.first
    else {
      self.init(log)
      return
    }
    self.init(LogHandle(head, in: core.runner))
    others = all.dropFirst().map { LogHandle($0, in: core.runner) }
    records += others.reduce(0) { $0 + $1.recordCount() }
    if all.contains(where: { $0.created > head.created && $0.offsets.lowerBound > 0 }) {
      grown = all
    }
  }

  package var logs: [LogHandle] { [first] + others }
  package var partitions: Int { 1 + others.count }

  /// The size, and the time of the last write. May wait for the disk.
  func storage(_ attempt: ReaderThread.Attempt) -> (bytes: UInt64, written: UInt64) {
    var info: LogInfo = LogInfo()
    first.describeStorage(in: &info, folderCreated: 0, attempt)
    return others.reduce((bytes: info.bytes, written: info.lastTimestampUnixNano)) { sum, log in
      log.describeStorage(in: &info, folderCreated: 0, attempt)
      return (sum.bytes + info.bytes, max(sum.written, info.lastTimestampUnixNano))
    }
  }

  /// With the first `limit` cursors by name. May wait for the disk.
  func summary(
    with consumers: Consumers, limit: Int, in core: LogServiceCore, _ attempt: ReaderThread.Attempt
  ) -> LogSummary {
    var info: LogInfo = core.describe(first, attempt)
    info.name = name
    if !others.isEmpty { (info.bytes, info.lastTimestampUnixNano) = storage(attempt) }
    for log in others {
      info.startOffset &+= log.offsets.lowerBound
      info.endOffset &+= log.offsets.upperBound
      info.stableOffset &+= log.stableEnd
      info.removedRecords &+= log.removed.count(in: log.offsets)
    }
    if others.contains(where: { !$0.isStable }) {
      info.openTransaction = core.oldestTransaction(
        holding: logs.map(\.id), in: core.runner.logs.named)
    }
    let cursors: [CursorInfo] = cursors("", limit: limit, in: consumers) { _ in true }.map(\.sum)
    return LogSummary(info: info, cursors: cursors, partitions: partitions)
  }

  /// The cursors by name, each with the number of partitions that have it. The other partitions count as unread.
  package func cursors(
    _ prefix: String, limit: Int, in consumers: Consumers, where isWanted: (CursorState) -> Bool
  )
    -> [(sum: CursorInfo, begun: Int)]
  {
    var found: [String: (sum: CursorInfo, begun: Int, records: UInt64)] = [:]
    for log in logs {
      for state in consumers.cursors.page(prefix, after: "", of: log.id, limit: limit)
      where isWanted(state) {
        var sum: CursorInfo = CursorInfo(state, of: log)
        (sum.log, sum.partitions) = (name, 0)
        let earlier: (sum: CursorInfo, begun: Int, records: UInt64) =
          found[state.name] ?? (CursorInfo(), 0, 0)
        sum.nextOffset += min(earlier.sum.nextOffset, .max - sum.nextOffset)
        sum.lag &+= earlier.sum.lag
        sum.lost &+= earlier.sum.lost
        sum.updatedUnixNano = max(sum.updatedUnixNano, earlier.sum.updatedUnixNano)
        found[state.name] = (sum, earlier.begun + 1, earlier.records + log.recordCount())
      }
    }
    return found.values.sorted { $0.sum.name < $1.sum.name }.prefix(limit).map { cursor in
      var sum: CursorInfo = cursor.sum
      guard cursor.begun < partitions else { return (sum, cursor.begun) }
      guard let starts = starts(of: sum.name, in: consumers) else {
        sum.lag &+= records - cursor.records
        return (sum, cursor.begun)
      }
      var state: CursorState = CursorState()
      for (log, start) in zip(logs, starts) where consumers.cursors[sum.name, of: log.id] == nil {
        state.nextOffset = start ?? log.offsets.lowerBound
        sum.lag &+= log.recordCount(from: state.nextOffset)
        sum.lost &+= state.lost(before: log.offsets)
      }
      return (sum, cursor.begun)
    }
  }

  /// For each partition, where a consumer stands if it has no cursor there. Nil means the oldest record.
  private func starts(of cursor: String, in consumers: Consumers) -> [UInt64?]? {
    guard let group = KafkaGroupName.group(ofCursor: cursor) else {
      return grown.isEmpty ? nil : consumers.cursors.offsets(of: cursor, in: grown)
    }
    // Without a subscription, a Kafka client has chosen its partitions itself.
    guard let subscription = consumers.groups[group]?.subscriptions[name] else { return [] }
    return (0..<partitions).map { subscription.start(ofPartition: $0, first: first.id) }
  }
}
