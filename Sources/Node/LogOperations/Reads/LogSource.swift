import ClusterProtocol
import CommitLog
import ReplicaAccess
package import LogAPI
import Replication
import LogState
import Terms

/// One log as the source of a `ReadSession`. Reads on the event loop, unless it needs the disk or a scan.
///
/// What is left to read lies between `next` and the stop. A backward read takes its records from the stop's side, and lowers the stop.
package final class LogSource: ReadSource {
  /// What a response says about the log.
  package struct Position {
    package let offsets: Range<UInt64>
    /// Number of records that were skipped at the start. Reported once.
    package var lost: UInt64
    package let logID: UInt64
    package let partitions: UInt32
    fileprivate let histories: Histories
    /// The history of the reader's offset, if this server has not reached that offset.
    fileprivate let historyAhead: UInt64?

    package func history(before next: UInt64) -> UInt64 {
      historyAhead ?? histories.id(before: next, of: logID)
    }
  }

  package let context: ReadContext
  package var limits: BatchLimits
  /// As of the last step.
  package private(set) var log: LogHandle
  /// Why this server may lack acknowledged records; nil if it had all when the read began.
  package private(set) var doubt: OperationError?
  /// Number of skipped records that are not reported yet.
  package private(set) var lost: UInt64 = 0
  /// Whether `next` has passed removed offsets since the last batch or reported position.
  package private(set) var hasPassedGap: Bool = false
  private let core: LogServiceCore
  private let request: ReadRequest
  private let filter: FilteredRead?
  private var cursor = LogCursor(nextOffset: 0)
  private var stopOffset: UInt64?
  /// The stop before a backward read has lowered it.
  private var firstStop: UInt64?
  /// The log's number of erasures when the first records were searched.
  private var erasures: UInt64?
  /// Whether the last batch was complete.
  package private(set) var hasReportedEnd: Bool = false
  private var followsRetention = false
  /// How many records with the terms precede the start of a forward read; nil if that is not known.
  private var earlierRecords: UInt64?
  /// Set for a follower of keys or tags, once it has come near the log's end.
  private var matches: TermSubscription?
  private var missedChanges: MissedChangeWatch?
  /// Where the reader resumes, until this server has reached that offset.
  private var resumed: HistoryOffset?
  private var histories = Histories()
  /// The log's id, if a deleted log had its name.
  private lazy var successor = core.runner.logs.deletions.successors.contains(log.id) ? log.id : nil
  private var prepared: PreparedRead?
  /// A stable end up to which the storage had no record to read. A wait lasts until the log grows past it.
  private var emptyUpTo: UInt64 = 0

  package init(_ request: ReadRequest, _ limits: BatchLimits, _ context: ReadContext) {
    self.request = request
    self.limits = limits
    self.context = context
    core = context.loop.core
    filter = FilteredRead(request, context)
    log = LogHandle(unresolved: request.log, in: core.runner)
  }

  // MARK: - Position

  /// Offset of the next record to read.
  package var next: UInt64 { cursor.nextOffset }
  package var isAtEnd: Bool { next >= end }
  /// Whether the read has to wait for more: it is at the stable end, or will be woken for its next match.
  package var isCaughtUp: Bool { next >= log.stableEnd || isQuiet }
  private var isQuiet: Bool { matches?.isQuiet(from: next) == true }
  package var isAtClosedEnd: Bool { isAtEnd && log.isClosed }
  /// Set if the read has records left, but may not get the next one yet.
  package var transactionWait: TransactionWait? {
    let isHeld: Bool = request.isBackward ? !mayRead : next >= log.stableEnd
    return next < min(end, stopOffset ?? end) && isHeld ? log.transactionWait : nil
  }
  /// Where a client goes on: its next start, or the next stop of a backward read.
  package var resumeOffset: UInt64 { request.isBackward ? stopOffset ?? next : next }
  /// Whether the read has reached its stop or its limit.
  package var isComplete: Bool { next >= stopOffset ?? .max || isAtClosedEnd }
  /// The terms of the read, and the offset up to which it has looked; nil unless the request wants it.
  package var `guard`: Guard? {
    guard request.wantsGuard else { return nil }
    var seen: Guard = Guard()
    (seen.keys, seen.tags) = (request.terms[.key], request.terms[.tag])
    seen.withTags = request.terms.required
    (seen.offset, seen.logID, seen.history) = (
      firstStop ?? min(next, end), log.id, histories.current
    )
    seen.erasures = (erasures ?? log.erasures) + 1
    if let earlierRecords, let filter {
      seen.records = earlierRecords &+ filter.passed &+ 1
      seen.countedEnd = seen.offset
    }
    return seen
  }
  /// Whether the record that comes next is stable.
  private var mayRead: Bool {
    request.isBackward ? stopOffset ?? end <= log.stableEnd : !isCaughtUp
  }
  package var isFiltered: Bool { filter != nil }
  private var end: UInt64 { log.offsets.upperBound }

  /// The position for a response. Afterwards the lost records count as reported.
  package func reportPosition() -> Position {
    defer { (lost, hasPassedGap) = (0, false) }
    return position
  }

  private var position: Position {
    Position(
      offsets: log.offsets, lost: lost, logID: log.id, partitions: log.reportedPartitions,
      histories: histories,
      historyAhead: resumed?.history ?? (next > end ? core.history(before: next, of: log.id) : nil))
  }

  /// An offset up to the log's end, for clients that hold no log id.
  package func withHistory(_ offset: UInt64) -> HistoryOffset {
    HistoryOffset(offset, history: histories.id(before: offset, of: log.id)).marked(by: successor)
  }

  /// Differs for logs that have had the same name, also in other clusters, and for other records before `next`.
  package var identity: String {
    String(core.runner.identity.history ^ log.id, radix: 16) + withHistory(next).suffix
  }

  /// Moves to an offset of the log. Only while the session is ready.
  package func seek(to offset: UInt64) {
    if offset < next { close() }
    (cursor, followsRetention) = (LogCursor(nextOffset: offset), false)
  }

  // MARK: - Beginning

  package var keptLogs: [UInt64] { request.extent == .nothing ? [] : [log.id] }

  package var catchUp: CatchUp { ReadFreshness(request: request, core: core).catchUp }

  package func begin(doubt: OperationError?) throws(OperationError) -> ReadStep {
    if let doubt, request.consistency == .linearizableIfPossible {
      guard ReadFreshness(request: request, core: core).hasFirstRecord else { throw doubt }
      self.doubt = doubt
    }
    guard request.enforcesExpiry, doubt == nil, context.loop.readReports.hasExpired(request.log)
    else { return try findLog() }
    return .later { [self] resume in
      context.loop.readReports.confirmExpiry(of: request.log, by: context.subject) {
        resume(self.findLog)
      }
      return nil
    }
  }

  private func findLog() throws(OperationError) -> ReadStep {
    if case .cursor(let name) = request.start {
      try Cursors.check(request.log, name, field: "cursor")
      // Responses show the cursor's position.
      let log = LogName.meant(by: request.log)
      guard context.mayReadCursors(log) else {
        throw .aclDenied(subject: context.subject, action: "cursor", object: log)
      }
      try core.refuseQueue(log, lacking: "cursors")
    }
    log = try core.log(named: request.log)
    guard request.logID == 0 || request.logID == log.id else { throw .logDeleted(request.log) }
    try requireOnePartition()
    histories = core.runner.histories
    guard let named = core.runner.log(id: log.id), core.runner.mayLackOldest(of: named) else {
      return try begin(at: request.start)
    }
    return context.step(on: core.coldReads) { [runner = core.runner] _ in
      Result<LogHandle, OperationError>.success(LogHandle(named, in: runner))
    } then: { [self] found throws(OperationError) in
      log = try found.get()
      return try begin(at: request.start)
    }
  }

  /// Whether the read would lack records if its topic got a second partition. One with a stop offset would not.
  private var endsAtGrowth: Bool {
    request.hasPlainName && request.extent != .nothing && stopOffset == nil
  }

  private func requireOnePartition() throws(OperationError) {
    guard log.partitions > 1, endsAtGrowth else { return }
    throw log.partitionNeeded(or: ErrorReport.useWholeTopic)
  }

  private func begin(at start: ReadRequest.Start) throws(OperationError) -> ReadStep {
    switch request.stop {
    case .never, .time: break
    case .end: stop(at: end)
    case .offset(let offset): stop(at: offset)
    }
    if request.isBackward { stop(at: end) }
    if log.compacts, request.extent == .stream, !request.isBackward {
      missedChanges = MissedChangeWatch(asOf: core.runner.logs.index)
    }
    switch start {
    case .earliest, .oldestKept: seek(to: log.offsets.lowerBound)
    case .end, .tail(0): seek(to: request.startsAfterOpen ? end : log.stableEnd)
    case .tail(let count) where !request.terms.isEmpty:
      seek(to: log.stableEnd)
      let search: TailSearch = TailSearch(last: count, with: request.terms, in: log, context) {
        self.seek(to: $0)
      }
      return try search.run { () throws(OperationError) -> ReadStep in .more }
    case .tail(let count):
      seek(to: log.removed.firstKept(from: log.removed.start(ofLast: count, in: log.offsets)))
    case .offset(let start):
      if start.history != nil { resumed = start }
      try checkHistory()
      // A read with a guard is linearizable, so that offset is of another log, or from before a restore.
      guard start.offset <= end || !request.wantsGuard else {
        throw .offsetOutOfRange(offset: start.offset, available: log.offsets)
      }
      try seekPastLoss(to: start.offset)
    case .issued(let start):
      try checkOrigin(of: start)
      guard start.offset <= end else {
        throw .offsetOutOfRange(offset: start.offset, available: log.offsets)
      }
      guard !request.isBackward else {
        stop(at: start.offset)
        return try begin(at: .earliest)
      }
      try seekPastLoss(to: start.offset)
    case .time(let time): return findOffset(at: time)
    case .cursor(let name): return findCursor(name)
    case .after(let seen): return try begin(after: seen)
    }
    let isFromStart: Bool =
      !request.isBackward && (start == .earliest || start == .oldestKept || next == 0)
    earlierRecords = isFromStart ? 0 : request.earlierRecords
    if isFromStart { missedChanges?.beginsAtStart() }
    followsRetention = start == .oldestKept || start == .earliest && filter != nil
    return .more
  }

  private func begin(after seen: Guard) throws(OperationError) -> ReadStep {
    erasures = log.erasures
    earlierRecords = seen.count
    seek(to: seen.offset)
    return try seen.check(in: log, history: histories.current, context) {
      () throws(OperationError) -> ReadStep in .more
    }
  }

  /// Lowers the stop before any record is read.
  private func stop(at offset: UInt64) {
    stopOffset = min(stopOffset ?? offset, offset)
    if request.isBackward { firstStop = stopOffset }
  }

  private func findOffset(at time: UInt64) -> ReadStep {
    context.step(on: core.coldReads) { [log] attempt in
      Result { () throws(CommitLogError) in try log.offset(at: time, reach: attempt.reach).offset }
    } then: { [self] result throws(OperationError) in
      seek(to: try result.mapError(core.failure).get())
      return .more
    }
  }

  private func findCursor(_ name: String) -> ReadStep {
    context.step { [group = core.runner, id = log.id] in
      await group.cursor(named: name, of: id)
    } then: { [self] cursor throws(OperationError) in
      // By id: the position must not be used in a new log of the same name.
      try refresh()
      guard let cursor else { return try begin(at: .earliest) }
      let step: ReadStep = try begin(at: .offset(HistoryOffset(cursor.nextOffset, history: nil)))
      if cursor.missedEnd > next { try miss(changeBefore: cursor.missedEnd) }
      return step
    }
  }

  private func miss(changeBefore end: UInt64) throws(OperationError) {
    switch request.onLoss {
    case .fail, .failWith: throw .missedChange(of: log.explicitName, before: end)
    case .skipToEarliest, .skipToEnd: lost += 1
    }
  }

  private func seekPastLoss(to offset: UInt64) throws(OperationError) {
    let first = log.offsets.lowerBound
    guard offset < first else { return seek(to: offset) }
    switch request.onLoss {
    case .fail: throw .offsetTruncated(offset: offset, start: first)
    case .failWith(let error): throw error
    case .skipToEarliest: seek(to: first)
    case .skipToEnd: seek(to: log.stableEnd)
    }
    lost = next - offset
  }

  private func checkHistory() throws(OperationError) {
    guard let resumed else { return }
    try resumed.check(in: histories, of: log.id, end: end)
    if resumed.offset <= end { self.resumed = nil }
  }

  /// Throws if the client has got this offset after other records than those that precede it now.
  private func checkOrigin(of start: HistoryOffset) throws(OperationError) {
    guard let held = start.history, let own = withHistory(start.offset).history,
      Histories.isAbandoned(held, own: own, isReached: start.offset <= end)
    else { return }
    // Without a leader, this server may be the one that has the earlier log.
    if let doubt, held > own { throw doubt }
    throw .positionMismatch(
      "offset \(start.offset) is from a deleted log of this name, or from before a restore or a recovery: choose a new start"
    )
  }

  // MARK: - Reading

  @discardableResult
  package func refresh() throws(OperationError) -> Bool {
    let before: (UInt64, UInt64) = (log.stableEnd, end)
    try log.refresh()
    try requireOnePartition()
    // A new history changes nothing for the offsets up to the log's end, unless it aborts open records.
    if (log.stableEnd, end) != before || next > end { histories = core.runner.histories }
    try checkHistory()
    if let offset = matches?.skip(from: next), offset > next { seek(to: offset) }
    return false
  }

  package func read(_ deliver: (Batch) -> Void) throws(OperationError) -> ReadStep {
    try refresh()
    if let end = missedChanges?.missedEnd(in: log, from: next, core.runner) {
      try miss(changeBefore: end)
    }
    if let filter, let found = filter.found.take() { return try finish(found, filter, deliver) }
    if let stopOffset, next >= stopOffset { return .finished }
    if case let first = log.offsets.lowerBound, next < first {
      guard followsRetention else { throw .offsetTruncated(offset: next, start: first) }
      cursor = LogCursor(nextOffset: first)
    }
    let stableEnd: UInt64 = log.stableEnd
    guard mayRead else {
      if request.isBackward { emptyUpTo = stableEnd }
      return isAtClosedEnd ? .finished : .atEnd
    }
    if let filter {
      let limit: UInt64 = min(stableEnd, stopOffset ?? end, matches?.unread?.upperBound ?? end)
      return try search(upTo: limit, filter, deliver)
    }
    let limits = RunBatcher.Limits(
      log: log.parts, offset: min(stableEnd, stopOffset ?? end), records: limits.records,
      bytes: limits.bytes)
    return try readStored(limits, context.deliveryTracer(of: log.name), deliver)
  }

  private func readStored(
    _ limits: RunBatcher.Limits, _ delivery: DeliveryTracer?, _ deliver: (Batch) -> Void
  ) throws(OperationError) -> ReadStep {
    let position = position
    var reported: UInt64 = next
    let outcome: ReadOutcome
    do throws(CommitLogError) {
      outcome = try context.loop.reader.read(
        &cursor, limits, reach: .memory, prepared: prepared.take()
      ) { run in
        let isLast: Bool = limits.log.removed.firstKept(from: run.endOffset) >= limits.offset
        reported = isLast ? limits.offset : run.endOffset
        deliver(Batch(records: .stored(run), position: position, next: reported))
        delivery?.sent(run)
      }
    } catch {
      throw core.failure(of: error)
    }
    if next > reported { hasPassedGap = true }
    switch outcome {
    case .run:
      if next < reported { cursor = LogCursor(nextOffset: reported) }
      (lost, followsRetention, hasPassedGap) = (0, false, false)
      return .more
    case .atEnd:
      if let stopOffset, next >= stopOffset { return .finished }
      emptyUpTo = log.stableEnd
      return log.isClosed && log.isStable ? .finished : .atEnd
    case .wouldBlock:
      let isSingle: Bool = limits.records == 1 && request.extent != .stream
      let limit: UInt64 = isSingle ? min(limits.offset, next + 1) : limits.offset
      return context.prepare(
        context.loading(cursor, of: log, limit: limit, maxBytes: limits.bytes),
        keep: { self.prepared = $0 })
    }
  }

  private func search(upTo limit: UInt64, _ filter: FilteredRead, _ deliver: (Batch) -> Void)
    throws(OperationError) -> ReadStep
  {
    guard next < limit else { return .finished }
    if erasures == nil { erasures = log.erasures }
    let step: ReadStep = try filter.step(in: next..<limit, of: log, limits, stop: stop)
    return filter.found == nil ? step : try read(deliver)
  }

  private func finish(
    _ found: FilteredRead.Found, _ filter: FilteredRead, _ deliver: (Batch) -> Void
  ) throws(OperationError) -> ReadStep {
    if case let removed = log.removed,
      found.records.contains(where: { removed.contains($0.offset) })
    {
      return .more
    }
    // The search has passed deleted records without a word. The next `read` reports that.
    if !followsRetention, found.lowest < found.start ?? log.offsets.lowerBound { return .more }
    if let failure = found.failure, found.records.isEmpty {
      if case .offsetTruncated = failure, followsRetention, next < log.offsets.lowerBound {
        return .more
      }
      throw core.failure(of: failure)
    }
    filter.countDelivered(found)
    if request.isBackward {
      stopOffset = found.unsearched.upperBound
      if filter.remaining == 0 || found.unsearched.isEmpty { seek(to: found.unsearched.upperBound) }
    } else {
      seek(to: found.unsearched.lowerBound)
      if filter.remaining == 0 { stopOffset = next }
      if stopOffset != nil { close() }
    }
    guard !found.records.isEmpty else {
      if found.unsearched.isEmpty { subscribe() }
      return .more
    }
    hasReportedEnd = isComplete
    deliver(
      Batch(
        records: .filtered(found.records), position: reportPosition(), next: resumeOffset,
        guard: self.guard, isComplete: hasReportedEnd))
    found.delivery?.sent(found.records.map(\.decoded))
    return .more
  }

  /// Has a follower woken only for its own records. A read with a stop has to see the others, too.
  private func subscribe() {
    guard matches == nil, !request.terms.isEmpty, request.stop == .never, stopOffset == nil,
      resumed == nil
    else { return }
    // A guard counts the records that lack a required tag.
    let terms: TermSet = request.wantsGuard ? request.terms.wider : request.terms
    matches = TermSubscription(terms, in: .log(log), end: log.stableEnd, on: context.loop)
  }

  package func wait(_ waiter: any TailWaiter) {
    if !request.isBackward { followsRetention = false }
    subscribe()
    if isQuiet {
      matches?.wait(waiter)
      return
    }
    context.loop.logWaiters.wait(
      waiter, for: log.id, past: max(next, emptyUpTo),
      orGrowth: log.partitions == 1 && endsAtGrowth)
  }

  package func stopWaiting(_ waiter: any TailWaiter) {
    matches?.stopWaiting()
    context.loop.logWaiters.stopWaiting(waiter, for: log.id)
  }

  package func close() { matches.take()?.cancel() }
}
