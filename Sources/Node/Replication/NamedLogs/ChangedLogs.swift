import CommitLog
import LogState

/// The named logs that have parts in a batch of entries, each with those parts.
struct ChangedLogs {
  /// A log's last part. Most logs get only one, so a log is not copied until it gets a second.
  private struct Change {
    var part: PartHeader = PartHeader()
    /// The entry of `part`; 0 while that is open.
    var index: UInt64 = 0
    /// The place in `copies` of the log before that part; nil if it is as in the table.
    var copy: Int?
  }

  private var changes: [Change] = []
  private var copies: [NamedLog] = []
  /// The places in `changes`, by the id of the log.
  private var places: [UInt64: Int] = [:]
  /// The place of the log whose part is open.
  private var open = 0
  /// The number of partitions of that log's topic.
  private(set) var partitions: UInt32 = 0
  /// Whether that log is a queue.
  private(set) var isQueue: Bool = false
  private(set) var isIndexed: Bool = false

  /// A log of the table, with its complete parts.
  func log(_ id: UInt64, in table: borrowing LogTable) -> NamedLog? {
    guard let place = places[id] else { return table[id: id] }
    let change: Change = changes[place]
    var log: NamedLog? = if let copy = change.copy { copies[copy] } else { table[id: id] }
    if change.index > 0 { log?.add(change.part, in: change.index) }
    return log
  }

  /// - Parameter extra: bytes before the part that count for its log, unless it is compacted or a queue's: no removal would subtract them.
  mutating func beginPart(
    of id: UInt64, in table: borrowing LogTable, _ batch: FrameBatch, afterBytes extra: UInt64
  ) {
    var (count, takesJobs, hasIndex): (UInt32, Bool, Bool) = (0, false, false)
    func begin(_ log: UnsafePointer<NamedLog>) {
      (count, takesJobs) = (log.pointee.partitions, log.pointee.isQueue)
      hasIndex = log.pointee.isIndexed
      batch.beginPart(
        after: log.pointee.parts,
        bytesBefore: log.pointee.totalBytes
          + (log.pointee.compacts || log.pointee.belongsToQueue ? 0 : extra),
        maxTimestampSoFar: log.pointee.timestampOfNextPart)
    }
    open = places[id] ?? changes.count
    if open == changes.count {
      places[id] = open
      changes.append(Change())
      guard table.visit(id, begin) else { preconditionFailure("the log \(id) does not exist") }
    } else {
      let copy: Int = changes[open].copy ?? copies.count
      if copy == copies.count, let log = table[id: id] { copies.append(log) }
      copies[copy].add(changes[open].part, in: changes[open].index)
      (changes[open].copy, changes[open].index) = (copy, 0)
      withUnsafePointer(to: &copies[copy], begin)
    }
    (partitions, isQueue, isIndexed) = (count, takesJobs, hasIndex)
  }

  mutating func endPart(_ batch: FrameBatch, in index: UInt64) -> PartHeader {
    let part = batch.endPart()
    (changes[open].part, changes[open].index) = (part, index)
    return part
  }
}
