import CommitLog
import Indexing
import LogState
import Protobuf
import Terms

/// Looks for the companions of a write whose ids all exist: its records without an id, and those for logs without an index.
///
/// A duplicate is acknowledged, so each of its records has to be stored. A companion must lie where the same write would have put
/// it: beside the first id of its request, or in another log in the entry of the write's first id. One that differs or is gone
/// makes the write a conflict. It is a value, so a step can run on a copy.
struct CompanionSearch: Sendable {
  enum Progress { case found, missing, unfinished }

  private struct Request: Sendable {
    /// In the write.
    let number: Int
    /// Nil for the default log.
    let log: String?
    let count: Int
    /// By their places in the request.
    var missing: [Int: RecordContent]
  }

  private let logs: LogTable
  /// The last one is next.
  private var requests: [Request] = []
  private var running: (log: AppliedLog, search: TermSearch)?

  /// Nil if the write has no companion.
  init?(_ written: [AppendBatch.AtomicRequest], in logs: LogTable) {
    self.logs = logs
    for (number, each) in written.enumerated() {
      let isIndexed: Bool = each.log.flatMap { logs[$0] }?.isIndexed ?? false
      var (rest, missing): (BatchRecords, [Int: RecordContent]) = (each.records, [:])
      while let record = rest.next() {
        guard !isIndexed || RecordContent.ids(in: record.headers).isEmpty else { continue }
        missing[each.records.count - rest.count - 1] = RecordContent(record)
      }
      guard !missing.isEmpty else { continue }
      requests.append(
        Request(number: number, log: each.log, count: each.records.count, missing: missing))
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
      guard let log = applied(of: request, like: anchor.log, reader) else { return .missing }
      if offsets[request.number].isEmpty {
        guard let start = try Self.start(in: log, beside: anchor, reader) else { return .missing }
        offsets[request.number] = Array(start..<start + UInt64(request.count))
      }
      let wanted: [UInt64] = request.missing.keys.map { offsets[request.number][$0] }
      let range: Range<UInt64> = (wanted.min() ?? 0)..<(wanted.max() ?? 0) + 1
      running = (log, TermSearch(TermSet(), in: range.clamped(to: log.offsets)))
    }
    guard case (let log, var search)? = running else { return .missing }
    let progress: TermSearch.Progress = try search.step(in: log, indexes, reader, reach: reach)
    let open: OpenOffsets = OpenOffsets(in: log.id, of: logs)
    var stored: [UInt64: RecordContent] = [:]
    for match in search.takeMatches() where open.producer(at: match.offset) == nil {
      stored[match.offset] = match.record.withUnsafeBytes { RecordContent(encoded: $0) }
    }
    let own: [UInt64] = offsets[request.number]
    let missing: [Int: RecordContent] = request.missing.filter { stored[own[$0.key]] != $0.value }
    requests[requests.count - 1].missing = missing
    running = progress == .finished ? nil : (log, search)
    guard progress == .finished else { return .unfinished }
    guard missing.isEmpty else { return .missing }
    requests.removeLast()
    return requests.isEmpty ? .found : .unfinished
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

/// What a record must share with a stored one to be its repeat.
struct RecordContent: Sendable, Equatable {
  private(set) var key: [UInt8] = []
  private(set) var value: [UInt8] = []
  let ids: [[UInt8]]

  init(_ record: RecordFields) {
    (key, value, ids) = ([UInt8](record.key), [UInt8](record.value), Self.ids(in: record.headers))
  }

  /// - Parameter record: a log.v1.Record.
  init(encoded record: UnsafeRawBufferPointer) {
    ids = Self.ids(in: record)
    var reader: WireReader = WireReader(record)
    while let tag = try? reader.next() {
      switch tag {
      case .length(1): value = (try? reader.byteArray()) ?? value
      case .length(8): key = (try? reader.byteArray()) ?? key
      default: try? reader.skip(tag)
      }
    }
  }

  static func ids(in record: UnsafeRawBufferPointer) -> [[UInt8]] {
    var ids: [[UInt8]] = []
    RecordTerm.forEach(in: record) { if $0 == .id { ids.append([UInt8]($1)) } }
    return ids
  }
}
