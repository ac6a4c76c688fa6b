import CommitLog
import Indexing
import Mutants
import Replication
import LogState
import Raft
import SimulatedDisk

/// Reads single compacted logs in one server process, and compares the results with the model. Its caches and cursors
/// outlast the files that they were made from.
final class KeyedReader {
  let order: OrderReader<SimulatedDisk>
  /// May be older than the server's.
  private(set) var table: LogTable
  /// From the entry of `table` to the last one that the server knows to be committed.
  private(set) var known: ClosedRange<UInt64>
  /// The entry of the state by which the server cleans. A full follower has the leader's.
  private var cleanedAsOf: UInt64 = 0
  private var cursors: [UInt64: LogCursor] = [:]

  init(
    _ engine: LogEngine<SimulatedDisk>, _ table: LogTable, known: ClosedRange<UInt64>
  ) {
    (order, self.table, self.known) = (
      OrderReader(engine, reach: .bucket), table, known
    )
  }

  var logs: [NamedLog] { KeyedClients.logs.compactMap { table[$0] } }
  private var reader: LogReader<SimulatedDisk> { order.reader }

  func follow(_ replica: Replica<SimulatedDisk>, keepsState: Bool) {
    let applied: UInt64 = replica.applied.position.index
    if !keepsState { table = replica.applied.logs }
    known = (keepsState ? known.lowerBound : applied)...max(applied, replica.core.commit)
    cleanedAsOf = replica.engine.liveLogs?.asOfIndex ?? 0
  }

  /// Whether whole entries have left the disk, with records that were deleted after the reader's state.
  func isOvertaken(_ model: KeyedModel) -> Bool {
    logs.contains { log in
      model[log][log.offsets].first.map { $0.deletedBy != .max && $0.entry < reader.firstKeptEntry }
        ?? false
    }
  }

  func readAll(_ model: KeyedModel) throws {
    for log in logs {
      var cursor: LogCursor = LogCursor(nextOffset: log.offsets.lowerBound)
      while try read(
        &cursor, of: log, model[log], limit: log.offsets.upperBound, maxRecords: .max,
        reach: .bucket)
      {}
    }
  }

  /// Goes on where the last call has stopped, or at any offset.
  func readSome(of log: NamedLog, _ model: KeyedLog, _ random: inout SeededRandom) throws {
    var cursor: LogCursor = LogCursor(
      nextOffset: log.offsets.lowerBound + random.below(UInt64(log.offsets.count) + 1))
    if let last = cursors[log.id], last.nextOffset >= log.offsets.lowerBound, !random.oneIn(6) {
      cursor = last
    }
    defer { cursors[log.id] = cursor }
    for _ in 0...random.below(6) {
      let limit: UInt64 = min(
        log.offsets.upperBound, cursor.nextOffset + 1 + random.below(100 as UInt64))
      let most: Int? = random.oneIn(3) ? nil : 1 + random.below(4)
      _ = try read(
        &cursor, of: log, model, limit: limit, maxRecords: most,
        reach: random.oneIn(3) ? .memory : .bucket)
    }
  }

  /// Returns whether there may be more before `limit`.
  /// - Parameter maxRecords: nil to take whole batches, as a Fetch does.
  private func read(
    _ cursor: inout LogCursor, of log: NamedLog, _ model: KeyedLog, limit: UInt64, maxRecords: Int?,
    reach: Reach
  ) throws -> Bool {
    let from: UInt64 = cursor.nextOffset
    guard from < limit else { return false }
    var (tree, records): (PartTree, [Record]) = (log.parts, [])
    if Mutant.readerIgnoresVector.isOn { tree.removed = DeletionVector() }
    let outcome: ReadOutcome
    do throws(CommitLogError) {
      if let maxRecords {
        outcome = try reader.read(
          &cursor, of: tree, limit: limit, maxRecords: maxRecords, maxBytes: .max,
          reach: reach
        ) { records = $0.decoded }
      } else {
        let filter: BatchFilter = BatchFilter(start: log.offsets.lowerBound, maxCodec: 0)
        outcome = try reader.read(
          &cursor, of: tree, limit: limit, maxBytes: 300, taking: filter, reach: reach
        ) { records = Self.records(of: $0) }
      }
    } catch {
      guard case .offsetTruncated(let offset, _) = error else { throw error }
      // A full follower may know from the leader's state that the start has passed a removed record.
      let lost: KeyedLog.Written = model.written[Int(max(from, offset))]
      guard lost.deletedBy != .max,
        !lost.isKept(asOf: known.upperBound) || lost.entry < reader.firstKeptEntry
      else {
        throw Breach(
          "false loss: offset \(from) of \(log.name), as of entry \(known.lowerBound): \(error)")
      }
      cursor = LogCursor(nextOffset: from + 1)
      return true
    }
    let end: UInt64 = cursor.nextOffset
    let isRight: Bool =
      switch outcome {
      case .run: end > from && (1...(maxRecords ?? .max)).contains(records.count)
      case .atEnd: end == limit
      case .wouldBlock: reach == .memory
      }
    guard isRight, (from...limit).contains(end) else {
      throw Breach(
        "a read of \(from..<limit) of \(log.name) ends at \(end) with \(outcome) and \(records.count) records"
      )
    }
    // A batch may begin before the cursor.
    let first: UInt64 = maxRecords == nil ? min(from, records.first?.offset ?? from) : from
    // Where whole entries have left the disk, that state tells removed records from lost ones.
    let isGone: Bool = model.written[Int(from)].entry < reader.firstKeptEntry
    let last: UInt64 = max(known.upperBound, isGone ? cleanedAsOf : 0)
    try model.check(records, in: first..<end, known: known.lowerBound...last)
    return true
  }

  private static func records(of run: StoredRun) -> [Record] {
    switch run {
    case .records(let run): return run.decoded
    case .batch(let batch):
      var bytes: [UInt8] = Array(repeating: 0, count: batch.byteCount)
      guard bytes.withUnsafeMutableBytes(batch.load) else { return [] }
      return zip(LineBatch.records(in: bytes), batch.offsets).map { sent, offset in
        var record: Record = sent
        (record.offset, record.timestamp) = (offset, batch.appendTime ?? 0)
        return record
      }
    }
  }

  /// Searches for the time and the entry of any record, which may be removed or deleted.
  func search(_ log: NamedLog, _ model: KeyedLog, _ random: inout SeededRandom) throws {
    guard !model.written.isEmpty else { return }
    let (kept, target): ([KeyedLog.Written], KeyedLog.Written) = (
      model.kept(asOf: known.lowerBound), model.written[random.below(model.written.count)]
    )
    func expect(_ what: String, _ found: UInt64?, where matches: (KeyedLog.Written) -> Bool) throws
    {
      guard case let right = kept.first(where: matches)?.record.offset, found != right else {
        return
      }
      throw Breach(
        "search: \(what) of \(log.name) is at \(String(describing: right)), not \(String(describing: found)), as of entry \(known.lowerBound)"
      )
    }
    let time: UInt64 = target.record.timestamp
    try expect("time \(time)", reader.offset(at: time, of: log.parts, in: log.offsets)?.offset) {
      $0.record.timestamp >= time
    }
    try expect(
      "entry \(target.entry)",
      reader.first(of: log.parts, in: log.offsets, fromEntry: target.entry)?.offset
    ) { $0.entry >= target.entry }
    guard let latest = try reader.latest(of: log.parts, from: log.offsets.lowerBound, unit: 1)
    else { return }
    let highest: UInt64? = kept.map(\.record.timestamp).max()
    try expect("the highest time", latest.offset) { $0.record.timestamp == highest }
  }

  /// Looks up all keys, as `get` does.
  func lookUp(in log: NamedLog, _ model: KeyedLog, _ lookups: SimulatedLookups) throws {
    /// Nil for a tombstone, unless that is open.
    func visible(_ record: KeyedLog.Written?, isOpen: Bool) -> String? {
      guard let record = record?.record, record.offset >= log.offsets.lowerBound,
        isOpen || !record.hasNullValue
      else { return nil }
      return "\(isOpen ? "open" : "committed") at \(record.offset)"
    }
    for (key, last) in model.lastOfEachKey(asOf: known.lowerBound) where !key.isEmpty {
      let (match, outcome) = try lookups.latest(key, in: log)
      let isOpen: Bool = if case .open = outcome { true } else { false }
      let found: String? = match.flatMap {
        visible(model.written[Int($0.found.offset)], isOpen: isOpen)
      }
      let right: String? = visible(last, isOpen: last?.endedBy ?? 0 > known.lowerBound)
      guard found == right else {
        throw Breach(
          "get: a key of \(log.name) is \(right ?? "absent"), not \(found ?? "absent"), as of entry \(known.lowerBound)"
        )
      }
    }
  }
}
