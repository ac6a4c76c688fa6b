import Indexing
import Terms
import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogOperations
import ReplicaAccess
import Replication
import LogState

/// Finds single records and positions in a group's source, as of one committed entry.
struct SourceLookup {
  struct Found: Sendable {
    let log: String
    let record: Record
    let position: UInt64
    let slot: UInt32

    func letter(to log: String) -> DeadLetter { DeadLetter(record, to: log) }
  }

  /// `next` gives up after so many records of other slots.
  static let maxScanned = 100_000
  /// Reading so many entries one by one takes about as long as one of `OrderReader`'s scans.
  private static let entriesPerScan: Int = 64

  let source: GroupSource
  private let core: LogServiceCore
  let state: CommittedLogs
  let reach: Reach

  init(
    _ source: GroupSource, on core: LogServiceCore, asOf state: CommittedLogs? = nil, reach: Reach
  ) {
    self.source = source
    self.core = core
    self.state = state ?? core.runner.logs
    self.reach = reach
  }

  var runner: any ReplicaAccess { core.runner }
  private var searches: SharedSearches { core.groupFeature.searches }
  private var engine: LogEngine<LinuxDisk> { runner.log.engine }

  func reader() -> LogReader<LinuxDisk> { LogReader(engine, reach: reach) }

  private func log(id: UInt64) -> LogHandle? { LogHandle(id: id, asOf: state, in: runner) }

  /// Nil for a source of several logs, and if the log is deleted.
  private var onlyLog: LogHandle? { source.log.flatMap(log(id:)) }

  var end: UInt64 {
    source.log == nil ? GroupPosition.of(index: state.index + 1) : onlyLog?.offsets.upperBound ?? 0
  }

  /// Where a read from `position` on has to stop.
  func stableEnd(from position: UInt64) -> UInt64 {
    guard source.log == nil else { return onlyLog?.stableEnd ?? 0 }
    let open: UInt64? = state.named.firstOpen(from: position, in: source)?.index
    return GroupPosition.of(index: open ?? state.index + 1)
  }

  /// A position before the oldest record.
  func start() throws(CommitLogError) -> UInt64 {
    guard source.log == nil else { return onlyLog?.offsets.lowerBound ?? 0 }
    return try rest(fromEntry: 0).start
  }

  /// The start at each log's first record with this timestamp or a later one. `offsets` are for `GroupSource.startOffsets`.
  func position(at time: UInt64) throws(CommitLogError) -> (UInt64, offsets: [UInt64: UInt64]) {
    if let log = onlyLog { return (try log.offset(at: time, reach: reach).offset, [:]) }
    var place: OrderPosition = OrderPosition(index: GroupPosition.index(try start()))
    try OrderReader(engine, reach: reach).seek(&place, toTime: time, runner.readable(state)) {
      source.contains($0)
    }
    return (GroupPosition.of(index: place.index), place.cursors)
  }

  /// The same source with other start offsets.
  func starting(at offsets: [UInt64: UInt64]) -> SourceLookup {
    SourceLookup(
      GroupSource(source.origin, startOffsets: offsets), on: core, asOf: state, reach: reach)
  }

  /// Nil if no record of the source is there, or if it is deleted or open.
  func record(at position: UInt64) throws(CommitLogError) -> Found? {
    guard position < end else { return nil }
    return try records(from: position, limit: 1).found.first { $0.position == position }
  }

  /// The first record of a slot from a position on that a member can get.
  func next(in slot: UInt32, from position: UInt64) throws(CommitLogError) -> Found? {
    var (position, scanned) = (max(position, try start()), 0)
    let skip = skipping()
    let limit: UInt64 = stableEnd(from: position)
    while position < limit, scanned < Self.maxScanned {
      let (found, next) = try records(from: position, limit: .max)
      if let own = found.first(where: { $0.slot == slot }) { return own }
      (position, scanned) = (try skip(next), scanned + max(1, found.count))
    }
    return nil
  }

  /// Returns a function that moves ascending positions past entries without records, if the source is a `TopicList`.
  func skipping() -> (_ position: UInt64) throws(CommitLogError) -> UInt64 {
    guard source.log == nil, let list = TopicList(names: source.names, prefixes: source.prefixes)
    else { return { $0 } }
    let reader = reader()
    var (calls, upcoming): (Int, [SearchedLog]?) = (0, nil)
    return { [state] (position) throws(CommitLogError) in
      defer { calls += 1 }
      if upcoming == nil, calls % Self.entriesPerScan == 0,
        list.isWorthSearching(in: state.named, afterScans: calls / Self.entriesPerScan)
      {
        upcoming = list.logs(in: state.named)
      }
      guard var logs = upcoming.take() else { return position }
      defer { upcoming = logs }
      let entry = try reader.firstEntry(among: &logs, from: GroupPosition.index(position))
      return max(position, GroupPosition.of(index: min(entry, state.index + 1)))
    }
  }

  /// How many records the source's logs have from a position on, whatever its filter, and the timestamp of the first. Open ones
  /// count: without lag, a group is taken to be done.
  func backlog(from position: UInt64) throws(CommitLogError) -> (records: UInt64, oldest: UInt64) {
    guard position < end else { return (0, 0) }
    var (count, first) = (UInt64(0), UInt64.max)
    if source.log != nil {
      first = max(position, try start())
      count = onlyLog?.recordCount(from: first) ?? 0
    } else {
      (count, first) = try rest(fromEntry: GroupPosition.index(position) + 1)
      count -= min(count, try passed(fromEntry: GroupPosition.index(position) + 1))
      try forEachRun(from: position) { _, run, start in
        (count, first) = (count + UInt64(run.count), min(first, start))
      }
    }
    guard first < end else { return (count, 0) }
    return (
      count,
      try records(from: first, limit: 1, includesOpen: true).found.first.map(waitingSince) ?? 0
    )
  }

  /// A record's timestamp, or the time of its append if that is earlier.
  func waitingSince(_ found: Found) throws(CommitLogError) -> UInt64 {
    let (offset, stamp): (UInt64, UInt64) = (found.record.offset, found.record.timestamp)
    guard let log = state.named[found.log] else { return stamp }
    let part = try reader().first(of: log.parts, from: offset) { part, _ in
      part.endOffset > offset
    }
    return min(stamp, part?.header.logTime ?? log.lastTime)
  }

  /// For several logs: the number of records from the entry `index` on, and the position of the first entry with one, or
  /// else the end. Searches only the logs that may have records on both sides.
  private func rest(fromEntry index: UInt64) throws(CommitLogError) -> (
    records: UInt64, start: UInt64
  ) {
    var (count, first) = (UInt64(0), state.index + 1)
    let kept = engine.firstKeptIndex
    var divided: [SharedSearches.Log] = []
    source.scan(state.named, fromEntry: index) { log in
      let (start, offsets) = (log.pointee.start, log.pointee.offsets)
      guard case let records = log.pointee.records, records > 0 else { return }
      count += records
      if start.index >= max(index, kept), !start.lacksPart,
        !log.pointee.removed.contains(start.offset)
      {
        first = min(first, start.index)
      } else {
        divided.append(.init(id: log.pointee.id, offsets: offsets, removed: log.pointee.removed))
      }
    }
    // The table of named logs lacks this one.
    if source.contains(LogLabel.default.name), let log = log(id: LogLabel.default.id),
      let found = try log.first(fromEntry: index, reach: reach)
    {
      (count, first) = (count + (log.offsets.upperBound - found.offset), min(first, found.entry))
    }
    let found = try search(divided, fromEntry: index, kept: kept)
    return (count - found.recordsBefore, GroupPosition.of(index: min(first, found.firstEntry)))
  }

  /// How many records from the entry `index` on lie before `GroupSource.startOffsets`.
  private func passed(fromEntry index: UInt64) throws(CommitLogError) -> UInt64 {
    var count: UInt64 = 0
    for (id, start) in source.startOffsets {
      guard let log = log(id: id),
        let first = try log.first(fromEntry: index, reach: reach)?.offset,
        first < start
      else { continue }
      count += log.removed.keptCount(in: first..<start)
    }
    return count
  }

  private func search(
    _ logs: [SharedSearches.Log], fromEntry index: UInt64, kept: UInt64
  ) throws(CommitLogError) -> SharedSearches.Outcome {
    var outcome = SharedSearches.Outcome()
    guard !logs.isEmpty else { return outcome }
    let key = SharedSearches.Key(logs, index: index, firstKept: kept)
    if let known = searches.outcome(of: key) { return known }
    var isFinal = true
    for divided in logs {
      let found = try log(id: divided.id)?.first(fromEntry: index, reach: reach)
      outcome.recordsBefore += divided.removed.keptCount(
        in: divided.offsets.clamped(to: 0..<(found?.offset ?? UInt64.max)))
      if let found {
        outcome.firstEntry = min(outcome.firstEntry, found.entry)
      } else {
        isFinal = false
      }
    }
    if isFinal { searches.add(outcome, of: key) }
    return outcome
  }

  /// Some records from a position before the end on: at most those of one entry. Without a limit, `next` follows them.
  /// With a filter, there may be none before `next`.
  func records(
    from position: UInt64, limit: Int, maxBytes: Int = 1 << 20, includesOpen: Bool = false
  ) throws(CommitLogError) -> (found: [Found], next: UInt64) {
    var found: [Found] = []
    func add(_ log: LogHandle, _ run: RecordRun, _ start: UInt64) {
      guard found.count < limit else { return }
      let name = log.name
      let logSlot = source.slot(ofLog: name)
      for record in wanted(in: run, limit: limit)
      where includesOpen || record.offset < log.stableEnd {
        let slot = record.key.withUnsafeBytes {
          source.slot(key: $0, offset: record.offset, logSlot: logSlot)
        }
        let place: UInt64 = start + (record.offset - run.firstOffset)
        found.append(Found(log: name, record: record, position: place, slot: slot))
      }
    }
    guard source.log != nil else {
      try forEachRun(from: position, add)
      return (found, GroupPosition.of(index: GroupPosition.index(position) + 1))
    }
    guard let log = onlyLog, log.offsets.contains(position) else { return ([], end) }
    if let (matches, next) = try source.search(
      log, in: position..<end, BatchLimits(records: limit, bytes: maxBytes), on: core, reader(),
      reach: reach)
    {
      matches.withRun { add(log, $0, $0.firstOffset) }
      return (found, next)
    }
    var cursor = LogCursor(nextOffset: position)
    _ = try reader().read(
      &cursor, of: log.parts, limit: end, maxRecords: limit, maxBytes: maxBytes
    ) { add(log, $0, $0.firstOffset) }
    return (found, cursor.nextOffset)
  }

  /// The first records of a run that pass the filter.
  private func wanted(in run: RecordRun, limit: Int) -> [Record] {
    guard !source.filter.isEmpty else {
      return run.prefix(maxRecords: limit, maxBytes: .max).decoded
    }
    var records: [Record] = []
    for stored in StoredRecords(run)
    where records.count < limit && source.filter.matches(stored.content) {
      records += RecordRun(stored.field, stored.offset..<stored.offset + 1).decoded
    }
    return records
  }

  /// For several logs: passes the source's live records in the entry of a position to `body`, from that position on.
  func forEachRun(
    from position: UInt64, _ body: (LogHandle, RecordRun, _ start: UInt64) -> Void
  ) throws(CommitLogError) {
    let index = GroupPosition.index(position)
    let reader = reader()
    try reader.forEachRun(in: index) { id, _ in
      state.named.label(of: id).map(source.contains) ?? false
    } _: { (run) throws(CommitLogError) in
      guard let log = log(id: run.log) else { return }
      let start = GroupPosition.of(index: index, record: run.recordsBefore)
      let deleted = UInt64(
        run.count(before: max(log.offsets.lowerBound, source.startOffsets[log.id] ?? 0)))
      let passed = max(deleted, max(position, start) - start)
      guard passed < run.count else { return }
      let first: UInt64 = run.offsets.lowerBound
      try reader.withRecords(of: run, from: first + passed, without: log.removed) { records in
        if records.count > 0 { body(log, records, start + (records.firstOffset - first)) }
      }
    }
  }
}

extension LogServiceCore {
  /// Runs `work` on the thread that may wait for the disk.
  /// - Parameter deadline: ends the wait for the bucket.
  func lookUp<Value: Sendable>(
    in source: GroupSource, for subject: String, until deadline: ContinuousClock.Instant? = nil,
    _ work: @escaping @Sendable (SourceLookup) throws(CommitLogError) -> Value
  ) async throws(OperationError) -> Value {
    let result = await coldReads.run(for: subject, until: deadline) {
      [self] attempt -> Result<Value, CommitLogError> in
      func search() -> Result<Value, CommitLogError> {
        Result { () throws(CommitLogError) in
          try work(SourceLookup(source, on: self, reach: attempt.reach))
        }
      }
      let result = search()
      // Retention was faster. The newer state knows that.
      if case .failure(.offsetTruncated) = result { return search() }
      return result
    }
    return try result.mapError { failure(of: $0) }.get()
  }
}
