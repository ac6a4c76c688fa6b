import ClusterProtocol
package import CommitLog
package import LogState
import Raft

/// A place in the order of all logs: before the record that a consumer of several logs reads next.
package struct OrderPosition: Sendable, Equatable {
  /// Index of the entry.
  package var index: UInt64 { didSet { part = 0 } }
  /// Number of the entry's records, of all logs, that lie before the place.
  package var record: UInt32 = 0
  /// The parts that begin before this byte of the entry's frame lie before the place. A pack may lack them, and their number of records.
  package var part: UInt32 = 0
  /// Where logs started when the consumer began with their oldest records. It has not lost the records before. Has only
  /// logs whose start it has not reached yet.
  package var starts: [Start] = []
  /// Stands for the starts of further logs, if there are too many: deleted records up to this entry do not count as lost.
  /// `OrderReader.gaps` reports those that were deleted after the read began.
  package var excusedThrough: UInt64 = 0
  /// The consumer skips records that were deleted as of this entry, alone or with their log. A server that has not
  /// applied the entry would send some of them and leave a gap, or take a name for that of a deleted log.
  package var deletedAsOf: UInt64 = 0
  /// Deletions up to this entry were reported to the consumer, or happened before it began.
  package var reportedAsOf: UInt64 = 0
  /// Fingerprint of the access rules by which logs were left out up to here; nil if it is not known.
  package var rights: UInt64?
  /// By the id of a log: the offset of a cursor. The records before it count as passed, also after the place. Clients do not
  /// get these with a position.
  package var cursors: [UInt64: UInt64] = [:]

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
    package let log: LogLabel
    /// Of its topic; 0 for a plain log.
    package let partitions: UInt32
    /// The offsets that the log has.
    package let offsets: Range<UInt64>
    /// Number of records before `run` that were deleted before the consumer reached them.
    package let lost: UInt64
    /// May be empty if records were lost.
    package let run: RecordRun
    /// The place before the first record of `run`.
    fileprivate let position: OrderPosition
    /// Position of the records' part in its frame; 0 for the default log.
    fileprivate let part: UInt32

    /// The place after the first `count` records of `run`.
    package func position(after count: Int) -> OrderPosition {
      var after = position
      after.record += UInt32(count)
      after.part = max(after.part, count == run.count ? part + 1 : part)
      return after
    }
  }

  let engine: LogEngine<D>
  private let entries: EntryReader<D>
  private(set) lazy var parts = PartReader(engine)
  private(set) lazy var finder = PartFinder(engine)
  /// For the id of a log: its start, and the part with the record before that.
  private var lastDeleted: [UInt64: (start: UInt64, link: PartLink?)] = [:]
  /// The position and the entry of the logs for which `skipRemoved` has last made sure that packs hide no lost records.
  private var checked: (position: OrderPosition, index: UInt64)?

  package init(_ engine: LogEngine<D>) {
    self.engine = engine
    entries = EntryReader(engine)
  }

  /// The place before the oldest record of the wanted logs.
  package func earliest(
    _ logs: Logs, _ isWanted: (LogLabel) -> Bool
  ) throws(CommitLogError) -> OrderPosition {
    var position = OrderPosition(index: logs.index + 1)
    try forEachStart(logs, isWanted) { _, offsets, index in
      if !offsets.isEmpty { position.index = min(position.index, index) }
    }
    position.index = max(position.index, engine.firstKeptIndex)
    position.deletedAsOf = logs.index
    position.reportedAsOf = logs.index
    try noteStarts(in: &position, logs, isWanted)
    return position
  }

  /// Notes where the wanted logs start now: from here on, the records before do not count as lost.
  private func noteStarts(
    in position: inout OrderPosition, _ logs: Logs, _ isWanted: (LogLabel) -> Bool
  ) throws(CommitLogError) {
    var trimmed: [(start: OrderPosition.Start, index: UInt64)] = []
    try forEachStart(logs, trimmedFrom: position.index, isWanted) { log, offsets, index in
      // A start that is not looked up yet may be in any later entry.
      let last = log?.start.isRough == true ? log?.parts.roots.last?.index : nil
      trimmed.append((.init(log: log?.id ?? 0, offset: offsets.lowerBound), last ?? index))
    }
    trimmed.sort { $0.index > $1.index }
    position.starts = trimmed.prefix(OrderPosition.maxStarts).map(\.start)
    position.excusedThrough = max(
      position.excusedThrough, trimmed.dropFirst(OrderPosition.maxStarts).first?.index ?? 0)
  }

  /// Passes each wanted log and its offsets to `body`, and an entry after which it has no deleted records.
  /// - Parameter first: unless nil, only the logs that may have deleted records in this entry or a later one.
  private func forEachStart(
    _ logs: Logs, trimmedFrom first: UInt64? = nil, _ isWanted: (LogLabel) -> Bool,
    _ body: (NamedLog?, Range<UInt64>, _ index: UInt64) throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    func counts(_ offsets: Range<UInt64>, _ index: UInt64) -> Bool {
      first.map { offsets.lowerBound > 0 && index >= $0 } ?? true
    }
    if isWanted(.default) {
      // A start that retention has moved since `logs` was taken is as good.
      let start = max(logs.offsets.lowerBound, engine.offsets.lowerBound)
      let index = min(logs.index, try engine.lastIndex(before: start)) + 1
      if counts(logs.offsets, index) { try body(nil, logs.offsets, index) }
    }
    let isPacked = engine.lastPacked > 0
    for log in logs.named.all {
      let isEmptied = log.offsets.isEmpty && !log.parts.roots.isEmpty
      // A start that is not looked up yet may be in any later entry. Segments still have the records before it; packs do not.
      let isVague = isEmptied || log.start.isRough && first != nil && isPacked
      let index = isVague ? log.parts.roots.last?.index ?? 0 : log.start.index
      if counts(log.offsets, index), isWanted(LogLabel(log)) { try body(log, log.offsets, index) }
    }
  }

  /// Moves a position that lies before the first records on this server to those. If it lies in packs, it is moved past
  /// all deleted records: packs may lack them, so they cannot be counted.
  /// - Returns: whether records of a wanted log may have been skipped.
  package func skipRemoved(
    _ position: inout OrderPosition, _ logs: Logs, _ isWanted: (LogLabel) -> Bool
  ) throws(CommitLogError) -> Bool {
    checked = nil
    guard position.index < engine.firstIndex else { return false }
    let (first, isPacked) = (engine.firstKeptIndex, engine.lastPacked > 0)
    guard !isPacked || position.neededIndex <= logs.index else { return false }
    if isPacked { try engine.checkReadable(position.index) }
    // This server has installed a snapshot, and does not know yet that the records before it are deleted.
    var mayHaveLost = false
    if position.index < first {
      try forEachStart(logs, isWanted) { _, offsets, index in
        if !offsets.isEmpty, index < first { mayHaveLost = true }
      }
    }
    try forEachStart(logs, trimmedFrom: position.index, isWanted) {
      [position] (log, offsets, index) throws(CommitLogError) in
      let known = position.starts.first { $0.log == log?.id ?? 0 }
      guard !mayHaveLost, offsets.lowerBound > known?.offset ?? 0,
        offsets.lowerBound > position.cursors[log?.id ?? 0] ?? 0
      else {
        return
      }
      let last = isPacked ? min(index, try self.index(before: offsets.lowerBound, of: log)) : index
      mayHaveLost =
        last >= position.index
        && (known != nil || (isPacked ? last : min(last, first - 1)) > position.excusedThrough)
      if mayHaveLost, isPacked, last == position.index {
        mayHaveLost = try !hasPassed(position, before: offsets.lowerBound, of: log)
      }
    }
    if position.index < first { (position.index, position.record) = (first, 0) }
    position.deletedAsOf = max(position.deletedAsOf, logs.index)
    guard isPacked else { return mayHaveLost }
    if mayHaveLost { try noteStarts(in: &position, logs, isWanted) }
    checked = (position, logs.index)
    return mayHaveLost
  }

  /// The entry with the last deleted record of an existing log, or a later one.
  package func lastDeletedIndex(of id: UInt64, _ logs: Logs) throws(CommitLogError) -> UInt64 {
    let log = logs.named[id: id]
    return try index(before: (log?.offsets ?? logs.offsets).lowerBound, of: log)
  }

  /// The entry with the last deleted record of a log that starts at `start`, or a later one.
  package func index(before start: UInt64, of log: NamedLog?) throws(CommitLogError) -> UInt64 {
    guard let log else {
      guard start > engine.firstOffset else { return engine.firstKeptIndex - 1 }
      do throws(CommitLogError) {
        return try engine.lastIndex(before: start - 1) + 1
      } catch .offsetTruncated {
        return .max
      }
    }
    return try link(before: start, of: log)?.index ?? 0
  }

  private func link(before start: UInt64, of log: NamedLog) throws(CommitLogError) -> PartLink? {
    if let known = lastDeleted[log.id], known.start == start { return known.link }
    if lastDeleted.count >= LogTable.limit { lastDeleted = [:] }
    let link = try parts.link(before: start, of: log.parts)
    lastDeleted[log.id] = (start, link)
    return link
  }

  /// Whether a position is known to be after the last deleted record of a log, which may be in the same packed entry.
  func hasPassed(
    _ position: OrderPosition, before start: UInt64, of log: NamedLog?
  ) throws(CommitLogError) -> Bool {
    if let log, let link = try link(before: start, of: log), link.index == position.index,
      link.position < position.part
    {
      return true
    }
    let pieces = try PieceReader(engine).read(position.index...position.index) {
      $0.log == log?.id ?? 0 && $0.baseOffset < start && start <= $0.endOffset
    }
    return !pieces.bytes.isEmpty
      && pieces.allSatisfy { piece, _ in
        UInt64(piece.recordsBefore) + start - piece.part.baseOffset <= position.record
      }
  }

  /// Passes records from `position` on to `take`, and advances `position`. Ends after the entry `last`, after about 1 MiB
  /// of entries, or when `take` does not take all. It returns how many records it has taken; nil: not even the lost ones.
  /// Throws `offsetTruncated` if `skipRemoved` is needed.
  /// - Parameter passDeleted: gets the parts of deleted logs in segments, with the numbers of their records in the entry.
  /// - Parameter only: covers the wanted logs. Then most other entries are not read, and `passDeleted` is not called.
  package func read(
    _ position: inout OrderPosition, through last: UInt64, _ logs: Logs,
    _ isWanted: (LogLabel) -> Bool, only: TopicList? = nil, take: (Found) -> Int?,
    passDeleted: (_ log: UInt64, _ index: UInt64, _ records: Range<Int>) -> Void = { _, _, _ in }
  ) throws(CommitLogError) {
    guard position.neededIndex <= logs.index else { return }
    if let checked = checked.take(), checked == (position, logs.index),
      case let end = min(last, logs.index, engine.firstIndex - 1), position.index <= end
    {
      return try readPieces(&position, through: end, isPacked: true, logs, isWanted, only, take)
    }
    if let only {
      let end = min(last, logs.index)
      return try readPieces(&position, through: end, isPacked: false, logs, isWanted, only, take)
    }
    let wantsDefault = isWanted(.default)
    var bytes = 0
    try entries.read(from: position.index, through: min(last, logs.index)) {
      $0.kind == .parts || $0.kind == .data && wantsDefault
    } _: { header, body in
      if wantsDefault, header.recordCount > 0,
        !position.offer(header.records(in: body), of: nil, at: 0, after: 0, logs, take)
      {
        return false
      }
      var before = Int(header.recordCount)
      for part in header.kind == .parts ? header.parts(in: body) ?? [] : [] {
        if let log = logs.named[id: part.log] {
          if isWanted(LogLabel(log)),
            !position.offer(
              part.records(in: body), of: log, at: part.position, after: before, logs, take)
          {
            return false
          }
        } else {
          position.deletedAsOf = logs.index
          passDeleted(part.log, header.index, before..<before + Int(part.recordCount))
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

extension OrderPosition {
  /// Passes the records of `whole` that are neither behind this position nor deleted to `take`, and moves past those taken.
  /// Returns whether that were all.
  /// - Parameter part: position of their part in its frame.
  /// - Parameter before: number of the records that precede `whole` in the entry at this position.
  /// - Parameter isPacked: whether the entry is in a pack. There `skipRemoved` needs the starts of the logs at each step.
  mutating func offer<D>(
    _ whole: RecordRun, of log: NamedLog?, at part: UInt32, after before: Int,
    isPacked: Bool = false,
    _ logs: OrderReader<D>.Logs,
    _ take: (OrderReader<D>.Found) -> Int?
  ) -> Bool {
    var passed = max(0, Int(record) - before)
    if !cursors.isEmpty, let cursor = cursors[log?.id ?? 0], cursor > whole.firstOffset {
      passed = max(passed, Int(clamping: cursor - whole.firstOffset))
    }
    guard passed < whole.count else { return true }
    let offsets = log?.offsets ?? logs.offsets
    let deleted = Int(
      min(UInt64(whole.count), max(offsets.lowerBound, whole.firstOffset) - whole.firstOffset))
    let skipped = max(passed, deleted)
    var place = self
    place.record = UInt32(before + skipped)
    var lost = index > excusedThrough ? UInt64(skipped - passed) : 0
    if let known = starts.firstIndex(where: { $0.log == log?.id ?? 0 }) {
      let (start, next) = (starts[known].offset, whole.firstOffset + UInt64(skipped))
      lost = min(UInt64(skipped - passed), next - min(next, start))
      if next >= start, !isPacked { place.starts.remove(at: known) }
    }
    guard skipped < whole.count || lost > 0 else { return true }
    let run = whole.dropFirst(skipped)
    let found = OrderReader<D>.Found(
      log: LogLabel(log), partitions: log?.partitions ?? 0, offsets: offsets, lost: lost, run: run,
      position: place, part: part)
    guard let taken = take(found) else { return false }
    self = found.position(after: taken)
    return taken == run.count
  }
}
