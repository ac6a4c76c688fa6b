import CommitLog
import Indexing
import LogState
import Terms

/// Looks for the companions of a write whose ids all exist: its records without an id, and those for logs without an index.
///
/// A duplicate is acknowledged, so each of its records has to be stored. A companion must lie where the same write would have put
/// it: beside the first id of its request, or in another log in the entry of the write's first id. One that differs makes the
/// write a conflict. One that may be gone, as a job is once it has run, leaves that in doubt. It is a value, so a step can run on a
/// copy.
struct CompanionSearch: Sendable {
  enum Progress { case found, different, doubtful, unfinished }

  private struct Request: Sendable {
    /// In the write.
    let number: Int
    /// Nil for the default log.
    let log: String?
    let count: Int
    /// By their places in the request.
    var missing: [Int: RecordContent]
    let isQueue: Bool
  }

  private let logs: LogTable
  /// The last one is next.
  private var requests: [Request] = []
  private var isDoubtful: Bool = false
  private var running: (log: AppliedLog, search: TermSearch)?

  /// Nil if the write has no companion.
  /// - Parameter known: the requests that need no search.
  init?(_ written: [AppendBatch.AtomicRequest], without known: Set<Int>, in logs: LogTable) {
    self.logs = logs
    for (number, each) in written.enumerated() where !known.contains(number) {
      let log: NamedLog? = each.log.flatMap { logs[$0] }
      var (rest, missing): (BatchRecords, [Int: RecordContent]) = (each.records, [:])
      while let record = rest.next() {
        let content = RecordContent(record)
        guard log?.isIndexed != true || content.ids.isEmpty else { continue }
        missing[each.records.count - rest.count - 1] = content
      }
      guard !missing.isEmpty else { continue }
      requests.append(
        Request(
          number: number, log: each.log, count: each.records.count, missing: missing,
          isQueue: log?.isQueue == true))
    }
    guard !requests.isEmpty else { return nil }
  }

  /// - Parameters:
  ///   - offsets: for each request, those of its records if it has an id. The others get theirs here.
  ///   - anchor: the stored record with the write's first id.
  mutating func step<D: Disk>(
    _ offsets: inout [[UInt64]], anchor: (log: AppliedLog, offset: UInt64),
    _ indexes: TermIndexes<D>, _ reader: LogReader<D>, reach: Reach
  ) throws(CommitLogError) -> Progress {
    guard let request = requests.last else { return .found }
    guard reach != .memory else { return .unfinished }
    if running == nil {
      guard let log = applied(of: request, like: anchor.log, reader) else { return .different }
      if offsets[request.number].isEmpty {
        guard let start = try Self.start(in: log, beside: anchor, reader) else {
          return finishRequest(in: log)
        }
        offsets[request.number] = Array(start..<start + UInt64(request.count))
      }
      let wanted: [UInt64] = request.missing.keys.map { offsets[request.number][$0] }
      let range: Range<UInt64> = (wanted.min() ?? 0)..<(wanted.max() ?? 0) + 1
      running = (log, TermSearch(TermSet(), in: range.clamped(to: log.offsets)))
    }
    guard case (let log, var search)? = running else { return .different }
    let progress: TermSearch.Progress = try search.step(in: log, indexes, reader, reach: reach)
    let open: OpenOffsets = OpenOffsets(in: log.id, of: logs)
    var stored: [UInt64: RecordContent] = [:]
    for match in search.takeMatches() where open.producer(at: match.offset) == nil {
      stored[match.offset] = RecordContent(encoded: match.record)
    }
    for (place, own) in request.missing {
      guard let other = stored[offsets[request.number][place]] else { continue }
      switch own.likeness(to: other) {
      case .same: break
      // A queue would drop such a job, too.
      case .otherHeaders: isDoubtful = isDoubtful || !request.isQueue || own.ids.isEmpty
      case .different:
        // If the first of several jobs has ended, the offsets are those of the others.
        guard request.isQueue, request.count > 1, own.ids.isEmpty || own.ids != other.ids else {
          return .different
        }
        continue
      }
      requests[requests.count - 1].missing[place] = nil
    }
    running = progress == .finished ? nil : (log, search)
    return progress == .finished ? finishRequest(in: log) : .unfinished
  }

  private mutating func finishRequest(in log: AppliedLog) -> Progress {
    if !requests.removeLast().missing.isEmpty {
      guard log.offsets.lowerBound > 0 || log.parts.removed.count > 0 else { return .different }
      isDoubtful = true
    }
    return !requests.isEmpty ? .unfinished : isDoubtful ? .doubtful : .found
  }

  private func applied<D: Disk>(of request: Request, like other: AppliedLog, _ reader: LogReader<D>)
    -> AppliedLog?
  {
    guard let name = request.log else { return AppliedLog(defaultLog: reader.engine.offsets) }
    return logs[name].map { AppliedLog($0, history: other.history, entry: other.entry) }
  }

  /// The log's first offset in the entry of the anchor; nil if that entry has none.
  private static func start<D: Disk>(
    in log: AppliedLog, beside anchor: (log: AppliedLog, offset: UInt64), _ reader: LogReader<D>
  ) throws(CommitLogError) -> UInt64? {
    let record: Range<UInt64> = anchor.offset..<anchor.offset + 1
    guard let entry = try reader.first(of: anchor.log.parts, in: record, fromEntry: 0)?.entry,
      let first = try reader.first(of: log.parts, in: log.offsets, fromEntry: entry),
      first.entry == entry
    else { return nil }
    return first.offset
  }
}
