import CommitLog
import Synchronization
import Terms

/// The index of one log in one history: it maps the hashes of terms to offsets. Any thread.
///
/// It covers the offsets from 0 to `end` without a gap: first with files, then with tables in memory. Whoever needs a later
/// offset reads the next records and adds their rows; if two threads do that at once, the second one's work is dropped. A full
/// table is closed, and `IndexWorker` turns it into a file. Nobody waits for the disk while holding the lock.
///
/// Invariant: each term of each record before `end` has a row, unless that record is gone. The reverse does not hold, so a
/// search checks each row against its record.
final class TermIndex<D: Disk>: Sendable {
  private struct State {
    var files: [IndexFile<D>]
    /// Only the last one can be open.
    var tables: [RowTable] = []
    /// At the first record that the index has not reached.
    var cursor: LogCursor

    var rowCounts: (all: Int, open: Int) {
      (
        tables.reduce(0) { $0 + $1.count },
        tables.last?.isClosed == false ? tables[tables.count - 1].count : 0
      )
    }
  }

  let log: UInt64
  let history: UInt64
  let hasher: TermHasher
  /// For a log without the setting `index`: the end of the offsets that searches have asked for. The worker brings the index
  /// only so far, and drops it if this is 0.
  let demandedEnd: Atomic<UInt64> = .init(0)
  private let memory: RowMemory
  private let state: Mutex<State>

  /// - Parameter files: they cover the offsets from 0 on without a gap, and have this hasher.
  init(of log: AppliedLog, _ files: [IndexFile<D>], hasher: TermHasher, memory: RowMemory) {
    (self.log, history, self.hasher, self.memory) = (log.id, log.history, hasher, memory)
    state = Mutex(
      State(files: files, cursor: LogCursor(nextOffset: files.last?.offsets.upperBound ?? 0)))
  }

  deinit { change { $0.tables = [] } }

  var end: UInt64 { state.withLock { $0.cursor.nextOffset } }
  var files: [IndexFile<D>] { state.withLock { $0.files } }

  // MARK: Growing

  /// Adds the rows of the log's next records. It stops early if reading would block.
  func advance(in log: AppliedLog, _ reader: LogReader<D>, reach: Reach) throws(CommitLogError) {
    var cursor: LogCursor = state.withLock { $0.cursor }
    let start: UInt64 = cursor.nextOffset
    if start < log.offsets.lowerBound { cursor = LogCursor(nextOffset: log.offsets.lowerBound) }
    let most: StepSize = StepSize(reach)
    var (rows, records, bytes): ([IndexRow], Int, Int) = ([], 0, 0)
    defer { add(rows, from: start, upTo: cursor, recordBytes: bytes) }
    while cursor.nextOffset < log.offsets.upperBound, records < most.records, bytes < most.bytes {
      let outcome: ReadOutcome = try reader.readAddressed(
        &cursor, of: log.parts, limit: log.offsets.upperBound, maxRecords: most.records - records,
        maxBytes: most.bytes - bytes, reach: reach
      ) { record, address in
        (records, bytes) = (records + 1, bytes + record.field.count)
        RecordTerm.forEach(in: record.content) { kind, term in
          rows.append(
            IndexRow(hash: hasher.hash(kind, term), offset: record.offset, address: address))
        }
      }
      guard outcome == .run else { return }
    }
  }

  private func add(_ rows: [IndexRow], from start: UInt64, upTo cursor: LogCursor, recordBytes: Int)
  {
    guard cursor.nextOffset > start else { return }
    change { state in
      guard state.cursor.nextOffset == start else { return }
      if state.tables.last?.isClosed != false { state.tables.append(RowTable(from: start)) }
      let last: Int = state.tables.count - 1
      state.tables[last].add(rows, upTo: cursor.nextOffset, recordBytes: recordBytes)
      state.tables[last].isClosed = memory.limits.isFull(state.tables[last])
      state.cursor = cursor
    }
  }

  // MARK: Searching

  /// Collects the rows of these terms. Returns false if reading would block, or if the index has not reached all offsets.
  func collect(_ terms: [RecordTerm], into collector: inout RowCollector, reach: Reach)
    throws(IndexFile<D>.Failure) -> Bool
  {
    let hashes: [UInt64] = terms.map { hasher.hash($0) }
    let covering: [IndexFile<D>]? = state.withLock { state in
      guard collector.offsets.upperBound <= state.cursor.nextOffset else { return nil }
      for place in state.tables.indices {
        for hash in hashes where state.tables[place].offsets.overlaps(collector.offsets) {
          state.tables[place].collect(hash, into: &collector)
        }
      }
      return state.files
    }
    guard let covering else { return false }
    for file in collector.isBackward ? covering.reversed() : covering {
      for hash in hashes {
        guard try file.collect(hash, into: &collector, reach: reach) else { return false }
      }
    }
    collector.settle()
    return true
  }

  // MARK: Changing files

  /// The table to save next.
  var oldestClosedTable: RowTable? {
    state.withLock { $0.tables.first?.isClosed == true ? $0.tables.first : nil }
  }

  /// Closes the open table if it has so many rows. Returns whether it has.
  func closeTable(ofAtLeast rows: Int) -> Bool {
    change { state in
      guard state.rowCounts.open >= max(1, rows) else { return false }
      state.tables[state.tables.count - 1].isClosed = true
      return true
    }
  }

  /// Puts a file in the place of the oldest table. Returns false if damage has taken that table away.
  func replaceOldestTable(by file: IndexFile<D>) -> Bool {
    change { state in
      guard state.tables.first?.offsets == file.offsets else { return false }
      state.tables.removeFirst()
      state.files.append(file)
      return true
    }
  }

  /// Puts a file in the place of those from which it was merged. Returns false if damage has taken one of them away.
  func replace(_ merged: [IndexFile<D>], by file: IndexFile<D>) -> Bool {
    state.withLock { state in
      guard let first = state.files.firstIndex(where: { $0 === merged.first }),
        state.files[first...].starts(with: merged, by: ===)
      else { return false }
      state.files.replaceSubrange(first..<first + merged.count, with: [file])
      return true
    }
  }

  /// Goes back to the first offset of a damaged file. Returns the files that the index has given up.
  func cut(before damaged: IndexFile<D>) -> [IndexFile<D>] {
    change { state in
      guard let first = state.files.firstIndex(where: { $0 === damaged }) else { return [] }
      let lost: [IndexFile<D>] = Array(state.files[first...])
      state.files.removeLast(lost.count)
      (state.tables, state.cursor) = ([], LogCursor(nextOffset: damaged.offsets.lowerBound))
      return lost
    }
  }

  /// Changes the state, and keeps the count of rows in memory.
  private func change<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
    state.withLock { state in
      let before: (all: Int, open: Int) = state.rowCounts
      let value: Value = body(&state)
      let after: (all: Int, open: Int) = state.rowCounts
      memory.count(all: after.all - before.all, open: after.open - before.open)
      return value
    }
  }
}

/// How much one step reads. An event loop must not be held up for long.
struct StepSize {
  let records: Int
  let bytes: Int
  /// Of the frames that it decompresses for single records.
  let decodedBytes: Int

  init(_ reach: Reach) {
    (records, bytes, decodedBytes) =
      reach == .memory ? (256, 256 << 10, 256 << 10) : (4_096, 1 << 20, 16 << 20)
  }
}
