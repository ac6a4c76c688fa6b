import ClusterProtocol
import CommitLog
import GroupAccess
import LogGroup
import LogState

/// Finds single records and positions in a group's source, as of one committed entry. May wait for the disk.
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

  let source: GroupSource
  let runner: any GroupAccess
  let state: CommittedLogs

  private var engine: LogEngine<LinuxDisk> { runner.log.engine }

  /// The logs of the source; nil stands for the default log.
  private var logs: [NamedLog?] {
    (source.contains(GroupSource.defaultLog) ? [nil] : []) + source.logs(in: state.named)
  }

  private func offsets(_ log: NamedLog?) -> Range<UInt64> {
    log.map { runner.available($0) } ?? min(
      runner.available.lowerBound, state.defaultEnd)..<state.defaultEnd
  }

  var end: UInt64 {
    guard let id = source.log else { return GroupPosition.of(index: state.index + 1) }
    return id == 0 ? state.defaultEnd : state.named[id: id]?.offsets.upperBound ?? 0
  }

  /// A position before the oldest record.
  func start() throws(CommitLogError) -> UInt64 {
    guard source.log == nil else { return logs.first.map { offsets($0).lowerBound } ?? 0 }
    var first = state.index + 1
    for log in logs where !offsets(log).isEmpty {
      first = min(first, try entry(of: offsets(log).lowerBound, in: log))
    }
    return GroupPosition.of(index: first)
  }

  /// The position of the first record at or after a time. For several logs, the time of the append counts.
  func position(at time: UInt64) throws(CommitLogError) -> UInt64 {
    guard source.log != nil, let log = logs.first else {
      let found = try engine.index(atLogTime: time).map { GroupPosition.of(index: $0) }
      return max(try start(), min(end, found ?? .max))
    }
    let first = offsets(log).lowerBound
    guard let log else {
      return try engine.offset(at: time, from: first, below: end)?.offset ?? end
    }
    return try PartReader(engine).offset(at: time, of: log.parts, from: first)?.offset ?? end
  }

  /// Nil if no record of the source is there, or if it is deleted.
  func record(at position: UInt64) throws(CommitLogError) -> Found? {
    guard position < end else { return nil }
    return try records(from: position, limit: 1).found.first { $0.position == position }
  }

  /// The first record of a slot from a position on.
  func next(in slot: UInt32, from position: UInt64) throws(CommitLogError) -> Found? {
    var (position, scanned) = (max(position, try start()), 0)
    while position < end, scanned < Self.maxScanned {
      let (found, next) = try records(from: position, limit: .max)
      if let own = found.first(where: { $0.slot == slot }) { return own }
      (position, scanned) = (next, scanned + max(1, found.count))
    }
    return nil
  }

  /// How many records the source has from a position on, and the timestamp of the first.
  func backlog(from position: UInt64) throws(CommitLogError) -> (records: UInt64, oldest: UInt64) {
    guard position < end else { return (0, 0) }
    var (count, first) = (UInt64(0), UInt64.max)
    if source.log != nil {
      first = max(position, try start())
      count = end - min(end, first)
    } else {
      let index = GroupPosition.index(position)
      try forEachRun(from: position) { _, run, start in
        (count, first) = (count + UInt64(run.count), min(first, start))
      }
      for log in logs {
        let all = offsets(log)
        let offset = try engine.firstOffset(of: log, in: all, fromEntry: index + 1)
        guard offset < all.upperBound else { continue }
        count += all.upperBound - offset
        if let log, log.start.index >= GroupPosition.index(first) { continue }
        first = min(first, GroupPosition.of(index: try entry(of: offset, in: log)))
      }
    }
    guard first < end else { return (count, 0) }
    return (count, try records(from: first, limit: 1).found.first?.record.timestamp ?? 0)
  }

  private func entry(of offset: UInt64, in log: NamedLog?) throws(CommitLogError) -> UInt64 {
    guard let log else { return try engine.lastIndex(before: offset) + 1 }
    if offset == log.start.offset, !log.start.isRough { return log.start.index }
    return try PartReader(engine).first(of: log.parts, from: offset) { _, _ in true }?.index
      ?? state.index
  }

  /// Some records from a position before the end on: at most those of one entry. Without a limit, `next` follows them.
  func records(
    from position: UInt64, limit: Int
  ) throws(CommitLogError) -> (found: [Found], next: UInt64) {
    var found: [Found] = []
    func add(_ log: NamedLog?, _ run: RecordRun, _ start: UInt64) {
      guard found.count < limit else { return }
      let name = log?.name ?? GroupSource.defaultLog
      let logSlot = source.slot(ofLog: name)
      for (place, record) in run.prefix(maxRecords: limit, maxBytes: .max).decoded.enumerated() {
        let slot = record.key.withUnsafeBytes {
          source.slot(key: $0, offset: record.offset, logSlot: logSlot)
        }
        found.append(Found(log: name, record: record, position: start + UInt64(place), slot: slot))
      }
    }
    guard source.log != nil else {
      try forEachRun(from: position, add)
      return (found, GroupPosition.of(index: GroupPosition.index(position) + 1))
    }
    guard let log = logs.first, offsets(log).contains(position) else { return ([], end) }
    var cursor = LogCursor(nextOffset: position)
    _ = try LogReader(log: runner.log).read(
      &cursor, of: log?.parts, limit: end, maxRecords: limit, maxBytes: 1 << 20, mayBlock: true
    ) { add(log, $0, $0.firstOffset) }
    return (found, position + UInt64(found.count))
  }

  /// For several logs: passes the source's live records in the entry of a position to `body`, from that position on.
  private func forEachRun(
    from position: UInt64, _ body: (NamedLog?, RecordRun, _ start: UInt64) -> Void
  ) throws(CommitLogError) {
    let index = GroupPosition.index(position)
    guard index >= engine.firstKeptIndex else { return }
    let pieces = try PieceReader(engine).read(index...index) { part in
      (part.log == 0 ? GroupSource.defaultLog : state.named[id: part.log]?.name).map(
        source.contains) ?? false
    }
    _ = pieces.allSatisfy { piece, bytes in
      let (log, run) = (state.named[id: piece.part.log], piece.records(in: bytes))
      let start = GroupPosition.of(index: index, record: piece.recordsBefore)
      let deleted = max(offsets(log).lowerBound, run.firstOffset) - run.firstOffset
      let passed = max(deleted, max(position, start) - start)
      if passed < run.count { body(log, run.dropFirst(Int(passed)), start + passed) }
      return true
    }
  }
}

extension LogServiceCore {
  /// Runs `work` on the thread that may wait for the disk.
  func lookUp<Value: Sendable>(
    in source: GroupSource, for subject: String,
    _ work: @escaping @Sendable (SourceLookup) throws(CommitLogError) -> Value
  ) async throws(OperationError) -> Value {
    let result = await coldReads.run(for: subject) { [runner] () -> Result<Value, CommitLogError> in
      func attempt() -> Result<Value, CommitLogError> {
        Result { () throws(CommitLogError) in
          try work(SourceLookup(source: source, runner: runner, state: runner.logs))
        }
      }
      let result = attempt()
      // Retention was faster. The newer state knows that.
      if case .failure(.offsetTruncated) = result { return attempt() }
      return result
    }
    return try result.mapError { failure(of: $0) }.get()
  }
}
