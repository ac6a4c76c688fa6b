package import CommitLog
import Raft

/// A place in the order of all logs: before the record that a consumer of several logs reads next.
package struct OrderPosition: Sendable, Equatable {
  /// Index of the entry.
  package var index: UInt64
  /// Number of the entry's records, of all logs, that lie before the place.
  package var record: UInt32 = 0
  /// Where logs started when the consumer began with their oldest records. It has not lost the records before. Has only
  /// logs whose start it has not reached yet.
  package var starts: [Start] = []
  /// Stands for the starts of further logs, if there are too many: deleted records up to this entry do not count as lost.
  package var excusedThrough: UInt64 = 0
  /// The consumer has skipped records of a log that was deleted as of this entry. A server that has not applied the entry
  /// would go on in that log, after a gap.
  package var deletedAsOf: UInt64 = 0

  /// The entry that a server must have applied to read from here.
  package var neededIndex: UInt64 { max(index, deletedAsOf) }

  package static let maxStarts = 32

  package struct Start: Sendable, Equatable {
    /// The log's id; 0 for the default log.
    package let log: UInt64
    package let offset: UInt64

    package init(log: UInt64, offset: UInt64) {
      self.log = log
      self.offset = offset
    }
  }

  package init(index: UInt64) { self.index = index }
}

/// Reads the committed records of several logs in the order of their commits. Used on one thread, which may wait for the disk.
package final class OrderReader<D: Disk> {
  /// The logs as of one committed entry.
  package struct Logs {
    package let named: LogTable
    /// Index of that entry.
    let index: UInt64
    /// The default log's offsets.
    let offsets: Range<UInt64>

    package init(_ named: LogTable, index: UInt64, default offsets: Range<UInt64>) {
      self.named = named
      self.index = index
      self.offsets = offsets
    }
  }

  /// Consecutive records of one log.
  package struct Found {
    /// Nil for the default log.
    package let log: NamedLog?
    /// The offsets that the log has.
    package let offsets: Range<UInt64>
    /// Number of records before `run` that were deleted before the consumer reached them.
    package let lost: UInt64
    /// May be empty if records were lost.
    package let run: RecordRun
    /// The place before the first record of `run`.
    package let position: OrderPosition
  }

  private let engine: LogEngine<D>
  private let entries: EntryReader<D>

  package init(_ engine: LogEngine<D>) {
    self.engine = engine
    entries = EntryReader(engine)
  }

  /// The place before the oldest record of the wanted logs.
  /// - Parameter isWanted: gets nil for the default log.
  package func earliest(
    _ logs: Logs, _ isWanted: (NamedLog?) -> Bool
  ) throws(CommitLogError) -> OrderPosition {
    var position = OrderPosition(index: logs.index + 1)
    var trimmed: [(start: OrderPosition.Start, index: UInt64)] = []
    try forEachStart(logs, isWanted) { log, offsets, index in
      if !offsets.isEmpty { position.index = min(position.index, index) }
      if offsets.lowerBound > 0 {
        trimmed.append((.init(log: log, offset: offsets.lowerBound), index))
      }
    }
    position.index = max(position.index, engine.firstIndex)
    trimmed = trimmed.filter { $0.index >= position.index }.sorted { $0.index > $1.index }
    position.starts = trimmed.prefix(OrderPosition.maxStarts).map(\.start)
    position.excusedThrough = trimmed.dropFirst(OrderPosition.maxStarts).first?.index ?? 0
    return position
  }

  /// Passes the id and the offsets of each wanted log to `body`, and an entry after which it has no deleted records.
  private func forEachStart(
    _ logs: Logs, _ isWanted: (NamedLog?) -> Bool,
    _ body: (_ log: UInt64, Range<UInt64>, _ index: UInt64) -> Void
  ) throws(CommitLogError) {
    if isWanted(nil) {
      // A start that retention has moved since `logs` was taken is as good.
      let start = max(logs.offsets.lowerBound, engine.firstOffset)
      body(0, logs.offsets, min(logs.index, try engine.lastIndex(before: start)) + 1)
    }
    for log in logs.named.all where isWanted(log) {
      let isEmptied = log.offsets.isEmpty && !log.parts.roots.isEmpty
      body(log.id, log.offsets, isEmptied ? log.parts.roots.last?.index ?? 0 : log.start.index)
    }
  }

  /// Moves a position that lies before the first entry on this server to that entry.
  /// - Returns: whether records of a wanted log may have been between them.
  package func skipRemoved(
    _ position: inout OrderPosition, _ logs: Logs, _ isWanted: (NamedLog?) -> Bool
  ) throws(CommitLogError) -> Bool {
    let first = engine.firstIndex
    guard position.index < first else { return false }
    var mayHaveLost = false
    try forEachStart(logs, isWanted) { [position] log, offsets, index in
      let known = position.starts.first { $0.log == log }
      let hasDeleted =
        offsets.lowerBound > known?.offset ?? 0 && index >= position.index
        && (known != nil || min(index, first - 1) > position.excusedThrough)
      // The second case: this server has installed a snapshot, and does not know yet that the records are deleted.
      if hasDeleted || !offsets.isEmpty && index < first { mayHaveLost = true }
    }
    position.index = first
    position.record = 0
    position.deletedAsOf = max(position.deletedAsOf, logs.index)
    return mayHaveLost
  }

  /// Passes records from `position` on to `take`, and advances `position`. Ends after the entry `last`, after about 1 MiB
  /// of entries, or when `take` does not take all. It returns how many records it has taken; nil: not even the lost ones.
  /// Throws `offsetTruncated` if `skipRemoved` is needed.
  package func read(
    _ position: inout OrderPosition, through last: UInt64, _ logs: Logs,
    _ isWanted: (NamedLog?) -> Bool, take: (Found) -> Int?
  ) throws(CommitLogError) {
    guard position.neededIndex <= logs.index else { return }
    let wantsDefault = isWanted(nil)
    var bytes = 0
    try entries.read(from: position.index, through: min(last, logs.index)) {
      $0.kind == .parts || $0.kind == .data && wantsDefault
    } _: { header, body in
      /// Number of the entry's records before the current run.
      var before = 0
      func offer(_ whole: RecordRun, of log: NamedLog?) -> Bool {
        let passed = max(0, Int(position.record) - before)
        guard passed < whole.count else { return true }
        let offsets = log?.offsets ?? logs.offsets
        let deleted = Int(
          min(UInt64(whole.count), max(offsets.lowerBound, whole.firstOffset) - whole.firstOffset))
        let skipped = max(passed, deleted)
        var place = position
        place.record = UInt32(before + skipped)
        var lost = header.index > position.excusedThrough ? UInt64(skipped - passed) : 0
        if let known = position.starts.firstIndex(where: { $0.log == log?.id ?? 0 }) {
          let (start, next) = (position.starts[known].offset, whole.firstOffset + UInt64(skipped))
          lost = min(UInt64(skipped - passed), next - min(next, start))
          if next >= start { place.starts.remove(at: known) }
        }
        guard skipped < whole.count || lost > 0 else { return true }
        let run = whole.dropFirst(skipped)
        guard
          let taken = take(Found(log: log, offsets: offsets, lost: lost, run: run, position: place))
        else { return false }
        position = place
        position.record += UInt32(taken)
        return taken == run.count
      }
      if wantsDefault, header.recordCount > 0, !offer(header.records(in: body), of: nil) {
        return false
      }
      before = Int(header.recordCount)
      for part in header.kind == .parts ? header.parts(in: body) ?? [] : [] {
        if let log = logs.named[id: part.log] {
          if isWanted(log), !offer(part.records(in: body), of: log) { return false }
        } else {
          position.deletedAsOf = logs.index
        }
        before += Int(part.recordCount)
      }
      position.index += 1
      position.record = 0
      bytes += header.frameBytes
      return bytes < 1 << 20
    }
  }
}
