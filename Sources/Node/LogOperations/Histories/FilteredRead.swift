import CommitLog
import Indexing
import LogAPI
import Terms

/// What a `LogSource` needs for a read that cannot pass stored records on: one with keys or tags, without values, with a stop time
/// or a limit, or backward. The source keeps the position, and this searches the offsets that it names.
final class FilteredRead {
  /// The result of a step.
  struct Found {
    let records: [FilteredRecord]
    /// As in `TermSearch`.
    let narrowedOut: UInt64
    let unsearched: Range<UInt64>
    /// The lowest offset that the step has passed, or would have.
    let lowest: UInt64
    /// The log's start in the state that was searched; nil if an index may have known a later one.
    let start: UInt64?
    let failure: CommitLogError?
    let delivery: DeliveryTracer?
  }

  /// In a compacted log, a search of more offsets has an index built. In another named log, it uses one that exists.
  private static let maxScannedOffsets: Int = 1_024

  /// How many more records the read may return.
  private(set) var remaining: UInt64
  /// How many records with one of the terms it has passed, also if they lacked a required tag. Its guard covers those.
  private(set) var passed: UInt64 = 0
  /// Until it is delivered.
  var found: Found?
  private let context: ReadContext
  private let omitsValues: Bool
  private var search: TermSearch
  /// A long result comes from the thread for scans, where clients take turns.
  private var isLong: Bool = false
  /// Nil without one, or once its offset is known.
  private var stopTime: UInt64?
  /// No record of the read before this offset has reached the stop time.
  private var timeCheckedEnd: UInt64 = 0

  /// Nil if the request needs none of this.
  init?(_ request: ReadRequest, _ context: ReadContext) {
    let time: UInt64? = if case .time(let time) = request.stop { time } else { nil }
    guard
      !request.terms.isEmpty || request.omitsValues || time != nil || request.isBackward
        || request.limit != nil
    else { return nil }
    stopTime = time
    (self.context, omitsValues, remaining) = (context, request.omitsValues, request.limit ?? .max)
    search = TermSearch(request.terms, in: 0..<0, isBackward: request.isBackward)
  }

  /// Searches some of these offsets. Afterwards `found` is set, unless the step had to look for the stop time.
  /// - Parameter stop: gets the offset of the stop time.
  func step(
    in offsets: Range<UInt64>, of log: LogHandle, _ limits: BatchLimits,
    stop: @escaping (UInt64) -> Void
  ) throws(OperationError) -> ReadStep {
    var offsets: Range<UInt64> = offsets
    if let stopTime, timeCheckedEnd < offsets.upperBound {
      guard !search.isBackward, timeCheckedEnd > offsets.lowerBound else {
        let unchecked: Range<UInt64> = max(timeCheckedEnd, offsets.lowerBound)..<offsets.upperBound
        return findStop(at: stopTime, in: unchecked, of: log, stop)
      }
      offsets = offsets.lowerBound..<timeCheckedEnd
    }
    search.unsearched = offsets
    search.maxRecords = min(limits.records, Int(clamping: remaining))
    search.maxBytes = limits.bytes
    search.demandsIndex =
      offsets.count > Self.maxScannedOffsets
      && (log.compacts || log.id != 0 && context.loop.core.indexes.isDemanded(log.id))
    let applied: AppliedLog = try context.loop.core.applied(log)
    let delivery: DeliveryTracer? = context.deliveryTracer(of: log.name)
    return try context.step(of: search, in: applied, mayStay: !isLong) {
      [self, offsets] step throws(OperationError) in
      (search, isLong) = (step.search, step.search.progress == .full)
      let rest: Range<UInt64> = search.unsearched
      found = Found(
        records: search.takeMatches().map { FilteredRecord($0, omitsValue: omitsValues) },
        narrowedOut: exchange(&search.narrowedOut, with: 0), unsearched: rest,
        lowest: search.isBackward && !rest.isEmpty ? rest.upperBound : offsets.lowerBound,
        start: search.usesIndex(in: applied) ? nil : applied.offsets.lowerBound,
        failure: step.failure,
        delivery: delivery)
      return .more
    }
  }

  func countDelivered(_ found: Found) {
    remaining -= UInt64(found.records.count)
    passed += UInt64(found.records.count) + found.narrowedOut
  }

  private func findStop(
    at time: UInt64, in offsets: Range<UInt64>, of log: LogHandle,
    _ stop: @escaping (UInt64) -> Void
  ) -> ReadStep {
    context.step(on: context.loop.core.scans) { [parts = log.parts] attempt in
      Result { () throws(CommitLogError) in
        try attempt.readers.logReader.approach(time, of: parts, in: offsets)
      }
    } then: { [self] result throws(OperationError) in
      let (offset, isReached): (UInt64, Bool) = try result.mapError(context.loop.core.failure).get()
      timeCheckedEnd = offset
      guard isReached else { return .more }
      stopTime = nil
      stop(offset)
      return .more
    }
  }
}

extension LogReader<LinuxDisk> {
  /// An offset before which none of these records has reached `time`, and whether its own record has.
  fileprivate func approach(_ time: UInt64, of log: PartTree, in offsets: Range<UInt64>)
    throws(CommitLogError) -> (offset: UInt64, isReached: Bool)
  {
    guard let first = try offset(at: time, of: log, in: offsets)?.offset, first < offsets.upperBound
    else { return (offsets.upperBound, false) }
    // If timestamps do not ascend, that may be an earlier record.
    var (cursor, bytes): (LogCursor, Int) = (LogCursor(nextOffset: first), 0)
    var (outcome, reached): (ReadOutcome, UInt64?) = (.run, nil)
    while outcome == .run, reached == nil, bytes < 1 << 20 {
      outcome = try read(
        &cursor, of: log, limit: offsets.upperBound, maxRecords: .max, maxBytes: 64 << 10
      ) { run in
        bytes += run.bytes.count
        reached = run.decoded.first { $0.timestamp >= time }?.offset
      }
    }
    return (reached ?? cursor.nextOffset, reached != nil)
  }
}
