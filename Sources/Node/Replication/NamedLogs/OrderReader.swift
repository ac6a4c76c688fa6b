import ClusterProtocol
package import CommitLog
package import LogState
import Mutants

/// A place in the order of all logs: before the record that a consumer of several logs reads next.
package struct OrderPosition: Sendable, Equatable {
  /// Index of the entry.
  package var index: UInt64 { didSet { part = 0 } }
  /// Number of the entry's records, of all logs, that lie before the place.
  package var record: UInt32 = 0
  /// The parts that begin before this byte of the entry's frame lie before the place. A partial entry may lack them, and their number of records.
  package var part: UInt32 = 0
  /// Where logs started when the consumer began with their oldest records. It has not lost the records before. A log stays
  /// until the consumer reads it in a whole entry that the log's state shows to be after its deleted records.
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
  /// Set if the read has begun at a time, and records after the place lie before that start.
  package var timeStart: TimeStart?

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

  /// Moves to the start of an entry, if that is ahead.
  fileprivate mutating func advance(to entry: UInt64) {
    if entry > index { (index, record) = (entry, 0) }
  }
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
    /// Covers the wanted logs, so that looking for their starts takes no time for others.
    package var wanted: TopicList?

    package init(_ named: LogTable, index: UInt64, default offsets: Range<UInt64>) {
      self.named = named
      self.index = index
      self.offsets = offsets
    }
  }

  /// Records of one log in one entry.
  package struct Found {
    package let log: LogLabel
    /// Of its topic; 0 for a plain log.
    package let partitions: UInt32
    /// The offsets that the log has.
    package let offsets: Range<UInt64>
    /// The records before `run` that were deleted before the consumer reached them.
    package let lostOffsets: Range<UInt64>
    /// May be empty if records were lost.
    package let run: RecordRun
    /// The place before the first record of `run`.
    fileprivate let position: OrderPosition
    /// Position of the records' part in its frame; 0 for the default log.
    fileprivate let part: UInt32

    package var lost: UInt64 { UInt64(lostOffsets.count) }
    /// The number of the entry's records up to the last lost one.
    package var lostEnd: UInt32 {
      position.record - UInt32(run.firstOffset - lostOffsets.upperBound)
    }

    /// The place after the first `count` records of `run`.
    package func position(after count: Int) -> OrderPosition {
      position(before: run.offset(after: count))
    }

    /// - Parameter offset: among those of `run`, or their end.
    package func position(before offset: UInt64) -> OrderPosition {
      var after = position
      after.record += UInt32(offset - run.firstOffset)
      after.part = max(after.part, offset == run.endOffset ? part + 1 : part)
      return after
    }
  }

  package let reader: LogReader<D>
  private let engine: LogEngine<D>
  /// For the id of a log: its start, and the run with the record before that.
  private var lastDeleted: [UInt64: (start: UInt64, place: RunPlace?)] = [:]
  /// The position and the entry of the logs for which `skipRemoved` has last made sure that partial entries hide no lost records.
  private var checked: (position: OrderPosition, index: UInt64)?

  package init(_ engine: LogEngine<D>, reach: Reach) {
    self.engine = engine
    reader = LogReader(engine, reach: reach)
  }

  /// The place before the oldest record of the wanted logs.
  package func earliest(
    _ logs: Logs, _ isWanted: (LogLabel) -> Bool
  ) throws(CommitLogError) -> OrderPosition {
    var position = OrderPosition(index: logs.index + 1)
    try forEachStart(logs, isWanted) { _, offsets, index in
      if !offsets.isEmpty { position.index = min(position.index, index) }
    }
    position.index = max(position.index, reader.firstKeptEntry)
    position.deletedAsOf = logs.index
    position.reportedAsOf = logs.index
    try noteStarts(in: &position, logs, isWanted)
    return position
  }

  /// The place before the first entry with an open record of the wanted logs, or else after the last entry.
  package func stableEnd(
    _ logs: Logs, _ isWanted: (LogLabel) -> Bool
  ) throws(CommitLogError) -> OrderPosition {
    var position = OrderPosition(index: logs.index + 1)
    position.reportedAsOf = logs.index
    guard let open = logs.named.firstOpen(from: 0, names: [], prefixes: [""], where: isWanted),
      !Mutant.nextPassesOpen.isOn
    else { return position }
    position.index = max(open.index, reader.firstKeptEntry)
    position.deletedAsOf = logs.index
    try noteStarts(in: &position, logs, isWanted)
    return position
  }

  /// Notes where the wanted logs start now: from here on, the records before do not count as lost.
  private func noteStarts(
    in position: inout OrderPosition, _ logs: Logs, _ isWanted: (LogLabel) -> Bool
  ) throws(CommitLogError) {
    var trimmed: [(start: OrderPosition.Start, index: UInt64)] = []
    try forEachStart(logs, trimmedFrom: position.index, assumesLatest: true, isWanted) {
      log, offsets, index in
      trimmed.append((.init(log: log?.id ?? 0, offset: offsets.lowerBound), index))
    }
    trimmed.sort { $0.index > $1.index }
    position.starts = trimmed.prefix(OrderPosition.maxStarts).map(\.start)
    position.excusedThrough = max(
      position.excusedThrough, trimmed.dropFirst(OrderPosition.maxStarts).first?.index ?? 0)
  }

  /// Passes each wanted log and its offsets to `body`, and an entry after which it has no deleted records.
  /// - Parameter first: unless nil, only the logs that may have deleted records in this entry or a later one.
  /// - Parameter assumesLatest: a start that is not looked up yet may be in any later entry; take the log's last one for it.
  private func forEachStart(
    _ logs: Logs, trimmedFrom first: UInt64? = nil, assumesLatest: Bool = false,
    _ isWanted: (LogLabel) -> Bool,
    _ body: (NamedLog?, Range<UInt64>, _ index: UInt64) throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    func counts(_ offsets: Range<UInt64>, _ index: UInt64) -> Bool {
      first.map { offsets.lowerBound > 0 && index >= $0 } ?? true
    }
    if isWanted(.default),
      let last = try lastEntry(beforeDefaultStart: logs.offsets.lowerBound, from: first ?? 0)
    {
      let index: UInt64 = min(logs.index, last) + 1
      if counts(logs.offsets, index) { try body(nil, logs.offsets, index) }
    }
    var candidates: [NamedLog]? = logs.wanted.flatMap {
      logs.named.few(named: $0.names, orWith: $0.prefixes)
    }
    if let first {
      candidates =
        candidates?.filter { $0.isTrimmed(fromEntry: first) }
        ?? logs.named.trimmed(fromEntry: first)
    }
    for log in candidates.map({ [$0].joined() }) ?? logs.named.all {
      let isEmptied = log.offsets.isEmpty && log.parts.lastEntry != nil
      let isVague = isEmptied || log.start.lacksPart && assumesLatest
      let index = isVague ? log.parts.lastEntry ?? 0 : log.start.index
      if counts(log.offsets, index), isWanted(LogLabel(log)) { try body(log, log.offsets, index) }
    }
  }

  /// Nil if the record at `start` is evicted and the entry `first` is not: a reader of local records must not need the bucket.
  private func lastEntry(beforeDefaultStart start: UInt64, from first: UInt64)
    throws(CommitLogError) -> UInt64?
  {
    let evicted: UInt64 = engine.evictedThrough
    do throws(CommitLogError) {
      return try reader.local.lastEntry(beforeDefaultStart: start)
    } catch {
      guard error.isRemote else { throw error }
    }
    guard first <= max(evicted, engine.evictedThrough) else { return nil }
    return try reader.lastEntry(beforeDefaultStart: start)
  }

  /// Moves a position that lies before the first records on this server to those. If it lies in a partial entry, it is moved past
  /// all deleted records: such entries may lack them, so they cannot be counted.
  /// - Returns: whether records of a wanted log may have been skipped.
  package func skipRemoved(
    _ position: inout OrderPosition, _ logs: Logs, _ isWanted: (LogLabel) -> Bool
  ) throws(CommitLogError) -> Bool {
    checked = nil
    guard position.index < reader.firstWholeEntry else { return false }
    let (first, isPartial) = (reader.firstKeptEntry, reader.hasPartialEntries)
    guard !isPartial || position.neededIndex <= logs.index else { return false }
    if isPartial { try reader.checkReadable(position.index) }
    // This server has installed a snapshot, and does not know yet that the records before it are deleted.
    var mayHaveLost = false
    if position.index < first {
      try forEachStart(logs, isWanted) { (log, offsets, index) throws(CommitLogError) in
        if !offsets.isEmpty, index < first, try !hasFirstRecord(of: log) { mayHaveLost = true }
      }
    }
    // Whole entries still have the records before a start, so `read` counts those.
    try forEachStart(logs, trimmedFrom: position.index, assumesLatest: isPartial, isWanted) {
      [position] (log, offsets, index) throws(CommitLogError) in
      let known = position.starts.first { $0.log == log?.id ?? 0 }
      guard !mayHaveLost, offsets.lowerBound > known?.offset ?? 0,
        offsets.lowerBound > position.cursors[log?.id ?? 0] ?? 0
      else {
        return
      }
      let last = min(
        index,
        isPartial
          ? try self.index(before: offsets.lowerBound, of: log) : log?.lastDeleted?.entry ?? index)
      mayHaveLost =
        last >= position.index
        && (known != nil || (isPartial ? last : min(last, first - 1)) > position.excusedThrough)
      if mayHaveLost, isPartial, last == position.index {
        mayHaveLost = try !hasPassed(position, before: offsets.lowerBound, of: log)
      }
    }
    if position.index < first { (position.index, position.record) = (first, 0) }
    position.deletedAsOf = max(position.deletedAsOf, logs.index)
    guard isPartial else { return mayHaveLost }
    if mayHaveLost { try noteStarts(in: &position, logs, isWanted) }
    checked = (position, logs.index)
    return mayHaveLost
  }

  /// Whether a log whose start lies before all entries on this server lacks only removed records.
  private func hasFirstRecord(of log: NamedLog?) throws(CommitLogError) -> Bool {
    guard let log, !log.removed.isEmpty else { return false }
    return try reader.firstOffset(of: log.parts, in: log.offsets, fromEntry: 0)
      == log.removed.firstKept(from: log.offsets.lowerBound)
  }

  /// The entry with the last deleted record of an existing log, or a later one.
  package func lastDeletedIndex(of id: UInt64, _ logs: Logs) throws(CommitLogError) -> UInt64 {
    let log = logs.named[id: id]
    return try index(before: (log?.offsets ?? logs.offsets).lowerBound, of: log)
  }

  /// The entry with the last deleted record of a log that starts at `start`, or a later one.
  package func index(before start: UInt64, of log: NamedLog?) throws(CommitLogError) -> UInt64 {
    guard let log else { return try reader.lastDeletedEntry(beforeDefaultStart: start) }
    return try place(before: start, of: log)?.entry ?? 0
  }

  private func place(before start: UInt64, of log: NamedLog) throws(CommitLogError) -> RunPlace? {
    if start == log.offsets.lowerBound, let place = log.lastDeleted { return place }
    if let known = lastDeleted[log.id], known.start == start { return known.place }
    if lastDeleted.count >= LogTable.limit { lastDeleted = [:] }
    let place = try reader.place(before: start, of: log.parts)
    lastDeleted[log.id] = (start, place)
    return place
  }

  /// Whether a position is known to be after the last deleted record of a log, which may be in the same partial entry.
  func hasPassed(
    _ position: OrderPosition, before start: UInt64, of log: NamedLog?
  ) throws(CommitLogError) -> Bool {
    if let log, let place = try place(before: start, of: log), place.entry == position.index,
      place.position < position.part
    {
      return true
    }
    return try reader.recordCount(in: position.index, before: start, of: log?.id ?? 0).map {
      $0 <= position.record
    } ?? false
  }

  /// Passes records from `position` on to `take`, and advances `position`. Ends after the entry `last`, after about 1 MiB
  /// of entries, or when `take` does not take all. It returns how many records it has taken; nil: not even the lost ones.
  /// It never enters an entry with an open record of a wanted log.
  /// Throws `offsetTruncated` if `skipRemoved` is needed.
  /// - Parameter passDeleted: gets the runs of deleted logs in whole entries, with the numbers of their records in the entry.
  /// - Parameter only: covers the wanted logs. Then most other entries are not read, and `passDeleted` is not called.
  @_specialize(where D == LinuxDisk)
  package func read(
    _ position: inout OrderPosition, through last: UInt64, _ logs: Logs,
    _ isWanted: (LogLabel) -> Bool, only: TopicList? = nil, take: (Found) -> Int?,
    passDeleted: (_ log: UInt64, _ index: UInt64, _ records: Range<Int>) -> Void = { _, _, _ in }
  ) throws(CommitLogError) {
    guard position.neededIndex <= logs.index else { return }
    var last: UInt64 = min(last, logs.index)
    if let open = logs.named.firstOpen(
      from: position.index, names: only?.names ?? [], prefixes: only?.prefixes ?? [""],
      where: isWanted),
      !Mutant.orderPassesOpen.isOn
    {
      guard position.index < open.index else { return }
      last = min(last, open.index - 1)
    }
    let lastPartial: UInt64 = reader.firstWholeEntry - 1
    let isChecked: Bool = checked.take().map { $0 == (position, logs.index) } ?? false
    let isPartial: Bool = isChecked && position.index <= min(last, lastPartial)
    if isPartial { last = min(last, lastPartial) }
    var scan: EntryScan = EntryScan(
      from: position.index, through: last, asOf: logs.index, isPartial: isPartial)
    if let only {
      scan.ids = { [last] in only.ids(through: last, in: logs.named, asOf: logs.index) }
    }
    let wantsDeleted: Bool = !isPartial && only == nil
    var known: (id: UInt64?, log: ScannedLog?) = (nil, nil)
    func log(_ id: UInt64) -> ScannedLog? {
      if id != known.id {
        known = (id, id == 0 ? ScannedLog(defaultWith: logs.offsets) : logs.named.scanned(id: id))
      }
      return known.log
    }
    defer {
      position.advance(to: scan.next)
      // The disk lacks records that `skipRemoved` has taken for live.
      if let needed = scan.neededEntry { position.deletedAsOf = needed }
    }
    var (scans, hasFound): (Int, Bool) = (0, false)
    repeat {
      if let only, only.isWorthSearching(in: logs.named, afterScans: scans) {
        scan.only = { only.logs(in: logs.named) }
      }
      try reader.scan(&scan) { id in
        log(id).map { isWanted($0.label) } ?? wantsDeleted
      } _: { (run) throws(CommitLogError) in
        hasFound = true
        position.advance(to: run.entry)
        guard let owner = log(run.log) else {
          position.deletedAsOf = logs.index
          let first = Int(run.recordsBefore)
          passDeleted(run.log, run.entry, first..<first + Int(run.count))
          return true
        }
        return try offer(run, of: owner, at: &position, isPartial: isPartial, take)
      }
      scans += 1
    } while only != nil && scan.only == nil && !hasFound && scan.next <= last
      && scan.neededEntry == nil
  }

  /// Passes the records of `whole` that are neither behind the position nor deleted to `take`, and moves past those taken.
  /// Returns whether that were all.
  /// - Parameter isPartial: whether the entry is. Then `skipRemoved` needs the starts of the logs at each step.
  private func offer(
    _ whole: EntryRun, of log: ScannedLog, at position: inout OrderPosition, isPartial: Bool,
    _ take: (Found) -> Int?
  ) throws(CommitLogError) -> Bool {
    let (count, before) = (Int(whole.count), Int(whole.recordsBefore))
    var passed = max(0, Int(position.record) - before)
    if !position.cursors.isEmpty, let cursor = position.cursors[whole.log] {
      passed = max(passed, whole.count(before: cursor))
    }
    guard passed < count else { return true }
    let offsets = log.offsets
    let skipped = max(passed, whole.count(before: offsets.lowerBound))
    let next = whole.offset(after: skipped)
    var place = position
    var lost = position.index > position.excusedThrough ? UInt64(skipped - passed) : 0
    if let known = position.starts.firstIndex(where: { $0.log == whole.log }) {
      let start = position.starts[known].offset
      lost = min(UInt64(skipped - passed), next - min(next, start))
      // The entry may become partial while the position is in it, and then lack the record before the start.
      if !isPartial, whole.offset(after: 0) >= start, whole.entry > log.lastPossiblyDeletedEntry {
        place.starts.remove(at: known)
      }
    }
    guard skipped < count || lost > 0 else { return true }
    var hasTakenAll = false
    try reader.withRecords(of: whole, from: next, without: log.removed) { run in
      guard run.count > 0 || lost > 0 else { return hasTakenAll = true }
      place.record = UInt32(before + whole.count(before: run.firstOffset))
      let found = Found(
        log: log.label, partitions: log.partitions, offsets: offsets,
        lostOffsets: next - lost..<next, run: run,
        position: place, part: whole.position)
      guard let taken = take(found) else { return }
      (position, hasTakenAll) = (found.position(after: taken), taken == run.count)
    }
    return hasTakenAll
  }
}
