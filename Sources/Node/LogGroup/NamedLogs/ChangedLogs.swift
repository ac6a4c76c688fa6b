import ClusterProtocol
import CommitLog
import LogState

/// The named logs that have parts in a batch of entries, each with those parts.
struct ChangedLogs {
  private var logs: [NamedLog] = []
  /// By the id of the log. Logs are large, so a dictionary of them would be slow to grow.
  private var places: [UInt64: Int] = [:]
  /// The place of the log whose part is open.
  private var open = 0
  /// The number of partitions of that log's topic.
  private(set) var partitions: UInt32 = 0

  subscript(id: UInt64) -> NamedLog? { places[id].map { logs[$0] } }

  /// - Parameter extra: bytes before the part that count for its log, unless it is compacted: no removal would subtract them.
  mutating func beginPart(
    of id: UInt64, in table: borrowing LogTable, _ batch: FrameBatch, afterBytes extra: UInt64
  ) {
    open = places[id] ?? logs.count
    let found: NamedLog? = open < logs.count ? logs[open] : table[id: id]
    guard let log = found else { preconditionFailure("the log \(id) does not exist") }
    partitions = log.partitions
    batch.beginPart(
      after: log.parts,
      bytesBefore: log.totalBytes + (extra > 0 && log.settings.compacts ? 0 : extra),
      maxTimestampSoFar: log.timestampOfNextPart)
    guard open == logs.count else { return }
    places[id] = open
    logs.append(log)
  }

  mutating func endPart(_ batch: FrameBatch, in index: UInt64) -> PartHeader {
    let part = batch.endPart()
    logs[open].add(part, in: index)
    return part
  }
}
