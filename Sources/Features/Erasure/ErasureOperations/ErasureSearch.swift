import CommitLog
import GroupCoordinator
import Indexing
import LogOperations
import LogState
import ReplicaAccess
import Terms

/// Reads those records of one log that have some terms or offsets, with their sizes, in bounded steps. It is a value, so a step
/// can run on a copy, and be repeated.
struct ErasureSearch: ReadResult, Sendable {
  struct Hit: Sendable {
    /// Its offset, and its share of the log's bytes.
    let run: DeletionVector.Run
    /// The log time of its entry; 0 in the default log.
    let logTime: UInt64
    private let field: [UInt8]
    private let contentBytes: Int

    init(_ record: StoredRecords.Element, bytes: UInt64, logTime: UInt64) {
      run = DeletionVector.Run(record.offset..<record.offset + 1, bytes: bytes)
      self.logTime = logTime
      field = [UInt8](record.field)
      contentBytes = record.content.count
    }

    var offset: UInt64 { run.offsets.lowerBound }
    var key: [UInt8] { record?.key ?? [] }
    /// As in `DeadLetter`.
    var origins: [DeadLetter.Origin] { record.map(DeadLetter.origins) ?? [] }

    private var record: Record? {
      field.withUnsafeBytes { RecordRun($0, run.offsets).decoded.first }
    }

    /// Passes it to `body` as an encoded log.v1.Record.
    func withContent<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
      field.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0.suffix(contentBytes))) }
    }
  }

  private static let stepBytes: Int = 4 << 20
  /// What a read of its own counts towards that.
  private static let readBytes: Int = 4 << 10
  /// A look-up of one term in an index costs about as much as a scan of so many records.
  private static let recordsPerLookup: UInt64 = 1_000

  private let terms: TermSet
  private var search: TermSearch
  /// The offsets to read next, which ascend. Without terms, all their records match.
  private var candidates: ArraySlice<Range<UInt64>>
  /// Those of the last step.
  private var hits: [Hit] = []
  /// What has ended the last step.
  private var failure: CommitLogError?

  /// Finds all records with these offsets, which ascend.
  init(offsets: [Range<UInt64>]) {
    terms = TermSet()
    search = TermSearch(terms, in: 0..<0)
    candidates = offsets[...]
  }

  /// Finds the records in `range` that have one of the terms; without terms, all.
  init(_ terms: TermSet, in range: Range<UInt64>, of log: AppliedLog) {
    let count: Int = terms.terms.count
    let usesIndex: Bool =
      log.isIndexed && count > 0
      && (count <= TermSet.maxCount || range.count / count > Self.recordsPerLookup)
    self.terms = terms
    search = TermSearch(terms, in: usesIndex ? range : 0..<0)
    search.maxRecords = 1_024
    search.maxBytes = 1 << 20
    candidates = usesIndex ? [] : [range]
  }

  var needsBucket: Bool { failure == .needsStore }

  /// Passes each hit to `take`, in the order of the offsets. It ends early if the log is deleted.
  /// - Parameter id: 0 for the default log.
  func run(in id: UInt64, _ call: MethodCall, _ take: (Hit) -> Void) async throws(OperationError) {
    let core: LogServiceCore = call.core
    var search: ErasureSearch = self
    while !search.candidates.isEmpty || search.search.progress != .finished,
      let log = core.runner.logs.applied(id)
    {
      guard !Task.isCancelled else { throw .deadlineExceeded }
      search = await core.scans.run(for: call.caller.subject) { [search] attempt in
        search.next(in: log, core.indexes, attempt)
      }
      search.hits.forEach(take)
      guard let failure = search.failure else { continue }
      // Retention may have overtaken the step.
      guard core.runner.logs.applied(id)?.offsets.lowerBound ?? .max > log.offsets.lowerBound else {
        throw core.failure(of: failure)
      }
    }
  }

  /// The search after one more step. A step that fails makes no progress.
  private func next(
    in log: AppliedLog, _ indexes: TermIndexes<LinuxDisk>, _ attempt: ReaderThread.Attempt
  ) -> ErasureSearch {
    var start: ErasureSearch = self
    start.failure = nil
    start.hits = []
    var next: ErasureSearch = start
    do throws(CommitLogError) {
      let reader: LogReader<LinuxDisk> = attempt.readers.logReader
      if candidates.isEmpty {
        _ = try next.search.step(in: log, indexes, reader, reach: attempt.reach)
        next.candidates = next.search.takeMatches().map { $0.offset..<$0.offset + 1 }[...]
      }
      try next.read(log, reader)
      return next
    } catch {
      start.failure = error
      return start
    }
  }

  private mutating func read(_ log: AppliedLog, _ reader: LogReader<LinuxDisk>)
    throws(CommitLogError)
  {
    var (cursor, bytes): (LogCursor, Int) = (LogCursor(nextOffset: 0), 0)
    while bytes < Self.stepBytes, let range = candidates.first?.clamped(to: log.offsets) {
      if cursor.nextOffset != range.lowerBound { cursor = LogCursor(nextOffset: range.lowerBound) }
      var outcome: ReadOutcome = .atEnd
      if !range.isEmpty {
        outcome = try reader.read(
          &cursor, of: log.parts, limit: range.upperBound, maxRecords: .max,
          maxBytes: Self.stepBytes
        ) { run in
          bytes += run.bytes.count
          take(run, of: log.id == 0 ? nil : reader.lastPart)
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

  private mutating func take(_ run: RecordRun, of part: PartHeader?) {
    for record in StoredRecords(run) where terms.matches(record.content) {
      let bytes: UInt64 = part?.bytes(ofRecord: record.offset, size: record.field.count) ?? 0
      hits.append(Hit(record, bytes: bytes, logTime: part?.logTime ?? 0))
    }
  }
}

extension CommittedLogs {
  /// The log with this id, or with 0 the default log; nil if it is deleted.
  func applied(_ id: UInt64) -> AppliedLog? {
    guard id != 0 else { return AppliedLog(defaultLog: defaultStart..<defaultEnd) }
    return named[id: id].map { AppliedLog($0, history: histories.current, entry: index) }
  }
}
