package import CommitLog
import Mutants
import Synchronization
package import Terms

/// Finds the records of a log that have one of some terms, forward or backward, in bounded steps.
///
/// With an index, a step first brings the index nearer to the offsets that it has to search, and then reads only the
/// records that the index names. What an index has not reached is unknown, not absent: the search is unfinished until it has.
/// Where the index cannot go on, and in other logs, a step scans. The result is the same. A scan is also quicker where
/// many records match. So a forward search changes to it when the index names such a stretch, and back when matches get rare.
///
/// Records of open transactions match like others. It is a value, so a step can run on a copy, and be repeated.
package struct TermSearch: Sendable {
  package struct Match: Sendable, Equatable {
    package let offset: UInt64
    /// An encoded log.v1.Record.
    package let record: [UInt8]
  }

  package enum Progress: Sendable {
    case finished
    /// `matches` has reached a limit.
    case full
    /// The next step may have to wait for the disk.
    case unfinished
  }

  /// With more terms, even a look-up in the page cache takes too long for an event loop.
  private static let maxQuickTerms: Int = 32
  /// What a tag, a length, and a read of its own add to a record's size.
  private static let overhead: (record: Int, run: Int) = (4, 128)

  /// A scan pays if at least one in so many records, and bytes, matches.
  private static let denseShare: Int = 8
  /// Fewer rows say too little about the records that follow.
  private static let minDenseRows: Int = 256

  package let terms: TermSet
  package let isBackward: Bool
  /// Shrinks from the side at which the search begins. If `maxRecords` is reached, it ends next to the last match.
  package var unsearched: Range<UInt64>
  /// The limits of `matches`. One record always fits.
  package var maxRecords: Int = .max
  package var maxBytes: Int = .max
  /// Whether a log without an index gets one on demand: see `TermIndexes`.
  package var demandsIndex: Bool = false
  /// In the direction of the search.
  package private(set) var matches: [Match] = []
  private var matchBytes: Int = 0
  private var isFull: Bool = false
  /// In a forward search: how many of the passed records have one of the terms, but lack a required tag.
  package var narrowedOut: UInt64 = 0
  /// Whether the last step has found so many matches that the next one scans.
  private var isDense: Bool = false
  /// How many records a backward scan reads at a time. It adapts to their size.
  private var window: UInt64 = 64

  /// - Parameter terms: if empty, all records match.
  package init(_ terms: TermSet, in offsets: Range<UInt64>, isBackward: Bool = false) {
    (self.terms, unsearched, self.isBackward) = (terms, offsets, isBackward)
  }

  package var progress: Progress {
    unsearched.isEmpty ? .finished : isFull ? .full : .unfinished
  }

  package func usesIndex(in log: AppliedLog) -> Bool { log.isIndexed || demandsIndex }

  package mutating func takeMatches() -> [Match] {
    (matchBytes, isFull) = (0, false)
    return exchange(&matches, with: [])
  }

  /// After an error, `matches` and `unsearched` have what was done before it.
  /// - Parameter log: must have reached the end of `unsearched`. Offsets before its start are passed.
  @_specialize(where D == LinuxDisk)
  package mutating func step<D: Disk>(
    in log: AppliedLog, _ indexes: TermIndexes<D>, _ reader: LogReader<D>, reach: Reach
  ) throws(CommitLogError) -> Progress {
    let start: UInt64 = min(log.offsets.lowerBound, unsearched.upperBound)
    unsearched = max(start, unsearched.lowerBound)..<unsearched.upperBound
    guard progress == .unfinished else { return progress }
    var rest: Range<UInt64>? = unsearched
    if usesIndex(in: log), !terms.isEmpty, !isDense,
      let index = try? indexes.index(of: log, demandedEnd: unsearched.upperBound, reach: reach)
    {
      rest = try use(index, in: log, indexes, reader, reach: reach)
    }
    if let rest, reach != .memory {
      try isBackward ? scanBackward(rest, in: log, reader) : scanForward(in: log, reader)
    }
    return progress
  }

  // MARK: With an index

  /// Returns the offsets that have to be scanned instead, if any.
  private mutating func use<D: Disk>(
    _ index: TermIndex<D>, in log: AppliedLog, _ indexes: TermIndexes<D>, _ reader: LogReader<D>,
    reach: Reach
  ) throws(CommitLogError) -> Range<UInt64>? {
    guard reach != .memory || terms.terms.count <= Self.maxQuickTerms else { return nil }
    let grows: Bool = try grow(index, in: log, indexes, reader, reach: reach)
    let end: UInt64 = min(max(index.end, unsearched.lowerBound), unsearched.upperBound)
    if isBackward ? end < unsearched.upperBound : end == unsearched.lowerBound {
      if Mutant.unindexedCountsAsAbsent.isOn { pass(end..<unsearched.upperBound) }
      return grows ? nil : end..<unsearched.upperBound
    }
    let most: StepSize = StepSize(reach)
    // A few more, because some rows may be of records that are gone.
    let wanted: Int = reach == .memory ? max(16, maxRecords - matches.count) : most.records
    var collector: RowCollector = RowCollector(
      unsearched.lowerBound..<end, isBackward: isBackward, limit: min(wanted, most.records))
    do throws(IndexFile<D>.Failure) {
      guard try index.collect(terms.terms, into: &collector, reach: reach) else { return nil }
    } catch {
      return indexes.repair(error, in: index) ? nil : unsearched
    }
    let count: Int = collector.rows.count
    isDense =
      !isBackward && count >= Self.minDenseRows
      && count * Self.denseShare >= collector.offsets.count
    try fetch(collector, in: log, reader, reach: reach)
    return nil
  }

  /// Returns false if the index is behind, and cannot go on. A scan then reports a fault only if it concerns this search.
  private func grow<D: Disk>(
    _ index: TermIndex<D>, in log: AppliedLog, _ indexes: TermIndexes<D>, _ reader: LogReader<D>,
    reach: Reach
  ) throws(CommitLogError) -> Bool {
    guard index.end < unsearched.upperBound else { return true }
    if !log.isIndexed { index.demandedEnd.max(unsearched.upperBound, ordering: .relaxed) }
    // The worker saves the tables of an index on demand, and goes on if this search is given up.
    defer {
      if !log.isIndexed, index.end < unsearched.upperBound || index.oldestClosedTable != nil {
        indexes.noteChanges(of: [log.id])
      }
    }
    guard !indexes.memory.isExhausted else { return false }
    do throws(CommitLogError) {
      try index.advance(in: log, reader, reach: reach)
      return true
    } catch {
      guard error != .needsStore else { throw error }
      return false
    }
  }

  private mutating func fetch<D: Disk>(
    _ found: RowCollector, in log: AppliedLog, _ reader: LogReader<D>, reach: Reach
  ) throws(CommitLogError) {
    var (cursor, bytes): (LogCursor, Int) = (LogCursor(nextOffset: 0), 0)
    let (most, decodedBefore): (StepSize, Int) = (StepSize(reach), reader.decodedBytes)
    matches.reserveCapacity(min(found.rows.count, maxRecords))
    for row in found.rows {
      guard bytes < most.bytes, reader.decodedBytes - decodedBefore < most.decodedBytes else {
        return
      }
      let outcome: ReadOutcome = try reader.read(
        row.offset, at: row.address, of: log.parts, &cursor, reach: reach
      ) { record in
        bytes += record.field.count
        takeIfWanted(record)
      }
      guard outcome != .wouldBlock, !isFull else { return }
      pass(row.offset..<row.offset + 1)
    }
    pass(found.offsets)
  }

  // MARK: By a scan

  private mutating func scanForward<D: Disk>(in log: AppliedLog, _ reader: LogReader<D>)
    throws(CommitLogError)
  {
    var (cursor, bytes): (LogCursor, Int) = (LogCursor(nextOffset: unsearched.lowerBound), 0)
    let (end, most): (UInt64, Int) = (unsearched.upperBound, StepSize(.disk).bytes)
    let matchBytesBefore: Int = matchBytes
    var lookedAt: Int = 0
    defer { isDense = isDense && (matchBytes - matchBytesBefore) * Self.denseShare >= lookedAt }
    while bytes < most, progress == .unfinished {
      let outcome: ReadOutcome = try reader.read(
        &cursor, of: log.parts, limit: end, maxRecords: .max, maxBytes: most
      ) { run in
        bytes += run.bytes.count + Self.overhead.run
        for record in StoredRecords(run) {
          lookedAt += record.field.count
          takeIfWanted(record)
          if isFull { break }
        }
      }
      if !isFull { pass(0..<cursor.nextOffset) }
      guard outcome == .run else { return }
    }
  }

  /// Reads the last records of `offsets` forward, and takes their matches in reverse.
  private mutating func scanBackward<D: Disk>(
    _ offsets: Range<UInt64>, in log: AppliedLog, _ reader: LogReader<D>
  ) throws(CommitLogError) {
    let most: Int = StepSize(.disk).bytes
    let first: UInt64 = log.parts.removed.start(ofLast: window, in: offsets)
    var cursor: LogCursor = LogCursor(nextOffset: first)
    var (found, records, bytes): ([Match], UInt64, Int) = ([], 0, 0)
    var outcome: ReadOutcome = .run
    while outcome == .run, cursor.nextOffset < offsets.upperBound {
      // These records are much larger than the last ones.
      guard bytes < 4 * most else { return window = max(1, records / 4) }
      outcome = try reader.read(
        &cursor, of: log.parts, limit: offsets.upperBound, maxRecords: .max, maxBytes: most
      ) { run in
        (records, bytes) = (
          records + UInt64(run.count), bytes + run.bytes.count + Self.overhead.run
        )
        for record in StoredRecords(run) where terms.matches(record.content) {
          found.append(Match(record))
        }
      }
    }
    while !isFull, let match = found.popLast() { take(match) }
    if isFull {
      window = max(1, min(window, 2 * (offsets.upperBound - unsearched.upperBound)))
    } else {
      pass(first..<offsets.upperBound)
      if bytes < most / 2 { window = min(1 << 20, 4 * window) }
    }
  }

  // MARK: Both

  private mutating func takeIfWanted(_ record: StoredRecords.Element) {
    guard terms.isEmpty || terms.firstMatch(in: record.content) != nil else { return }
    guard !terms.hasRequired(record.content) else { return take(Match(record)) }
    narrowedOut += 1
    pass(record.offset..<record.offset + 1)
  }

  /// Adds the next match if it fits.
  private mutating func take(_ match: Match) {
    let size: Int = match.record.count + Self.overhead.record
    guard matches.isEmpty || size <= maxBytes - matchBytes else { return isFull = true }
    matches.append(match)
    (matchBytes, isFull) = (matchBytes + size, matches.count >= maxRecords)
    pass(match.offset..<match.offset + 1)
  }

  /// Notes that these offsets are searched, and all that come before them in the direction of the search.
  private mutating func pass(_ offsets: Range<UInt64>) {
    let own: Range<UInt64> = offsets.clamped(to: unsearched)
    unsearched =
      isBackward ? unsearched.lowerBound..<own.lowerBound : own.upperBound..<unsearched.upperBound
  }
}

extension TermSearch.Match {
  fileprivate init(_ record: StoredRecords.Element) {
    self.init(offset: record.offset, record: [UInt8](record.content))
  }
}
