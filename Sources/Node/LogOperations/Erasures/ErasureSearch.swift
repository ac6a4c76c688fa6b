import CommitLog
import Indexing
import LogState
import Terms

/// Finds the records that an erasure removes from one log, with their sizes, in bounded steps. It is a value, so a step can
/// run on a copy, and be repeated.
struct ErasureSearch: ReadResult, Sendable {
  /// The most runs in one of `chunks`. An entry rewrites their pages of the deletion vector, on the event loop of each server.
  private static let maxRuns: Int = 16_384
  private static let stepBytes: Int = 4 << 20
  /// What a read of its own counts towards that.
  private static let readBytes: Int = 4 << 10

  private let terms: TermSet
  private var search: TermSearch
  /// The offsets to read next, which ascend. Without terms, all their records match.
  private var candidates: ArraySlice<Range<UInt64>>
  private var full: [DeletionVector] = []
  private var runs: [DeletionVector.Run] = []
  /// Those keys among the terms that a record has.
  private(set) var keys: Set<[UInt8]> = []
  /// What has ended the last step.
  private(set) var failure: CommitLogError?

  /// - Parameter offsets: ascending, and only without terms.
  init(_ terms: TermSet, or offsets: [UInt64], in range: Range<UInt64>, usesIndex: Bool) {
    self.terms = terms
    let searches: Bool = usesIndex && !terms.isEmpty
    search = TermSearch(terms, in: searches ? range : 0..<0)
    (search.maxRecords, search.maxBytes) = (1_024, 1 << 20)
    candidates = offsets.filter(range.contains).map { $0..<$0 + 1 }[...]
    if !searches, !terms.isEmpty { candidates = [range] }
  }

  var isFinished: Bool { candidates.isEmpty && search.progress == .finished }
  var needsBucket: Bool { failure == .needsStore }

  /// The records that were found, in the order of their offsets.
  var chunks: [DeletionVector] { runs.isEmpty ? full : full + [DeletionVector(runs)] }

  /// The search after one more step.
  func next(in log: AppliedLog, _ indexes: TermIndexes<LinuxDisk>, _ attempt: ReaderThread.Attempt)
    -> ErasureSearch
  {
    var next: ErasureSearch = self
    next.failure = nil
    do throws(CommitLogError) {
      let reader: LogReader<LinuxDisk> = attempt.readers.logReader
      if candidates.isEmpty {
        defer { next.candidates = next.search.takeMatches().map { $0.offset..<$0.offset + 1 }[...] }
        _ = try next.search.step(in: log, indexes, reader, reach: attempt.reach)
      }
      try next.read(log, reader)
    } catch {
      next.failure = error
    }
    return next
  }

  private mutating func read(_ log: AppliedLog, _ reader: LogReader<LinuxDisk>)
    throws(CommitLogError)
  {
    var (cursor, bytes): (LogCursor, Int) = (LogCursor(nextOffset: 0), 0)
    while bytes < Self.stepBytes, let range = candidates.first?.clamped(to: log.offsets) {
      if cursor.nextOffset != range.lowerBound { cursor = LogCursor(nextOffset: range.lowerBound) }
      var outcome: ReadOutcome = .atEnd
      if !range.isEmpty {
        outcome = try reader.readSized(
          &cursor, of: log.parts, limit: range.upperBound, maxBytes: Self.stepBytes
        ) { record, size in
          bytes += record.field.count
          take(record, size)
        }
      }
      bytes += Self.readBytes
      if cursor.nextOffset >= range.upperBound {
        candidates.removeFirst()
      } else {
        // A record that this server cannot read must not pass for absent.
        guard outcome == .run else { throw .incomplete(entries: 1...max(1, log.entry)) }
        candidates[candidates.startIndex] = cursor.nextOffset..<range.upperBound
      }
    }
  }

  private mutating func take(_ record: StoredRecords.Element, _ size: UInt64) {
    if !terms.isEmpty {
      guard let term = terms.firstMatch(in: record.content) else { return }
      if term.kind == .key { keys.insert(term.bytes) }
    }
    runs.append(DeletionVector.Run(record.offset..<record.offset + 1, bytes: size))
    if runs.count == Self.maxRuns { full.append(DeletionVector(exchange(&runs, with: []))) }
  }
}
