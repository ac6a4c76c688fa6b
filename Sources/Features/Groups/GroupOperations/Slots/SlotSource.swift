import Terms
import CommitLog
package import LogOperations
import TextFormats
import ReplicaAccess
package import LogAPI
import LogState
import NIOCore
import Protobuf
import Serving

/// Slots of a consumer group as the source of a `ReadSession`. It delivers one page. Who owns the slots does not matter:
/// this server may know that late, and the leader checks it at the commit.
package final class SlotSource: ReadSource {
  package static let maxWaitMs: UInt32 = 60_000
  private static let defaultRecords = 1_000
  private static let maxRecords = 10_000
  /// Further chunks of a page are scanned on the scan thread.
  private static let maxScansOnLoop = 4
  /// How often a scan may lose a race with retention or packing.
  private static let maxEmptyScans = 8
  /// A member at the end of a busy source gets a page at most once in this time for each other member, and the limit of
  /// that pause. Otherwise each commit would cost a read and a commit of every member.
  private static let pauseMs = (perMember: 4, limit: 60)
  /// A group with a filter may get no record for long. Its members get a page without one after this time, if they can commit past
  /// those of others. So the group holds no records back from retention, and loses none that it does not want.
  private static let progressDelay: TimeAmount = .milliseconds(250)

  package let context: ReadContext
  private let core: LogServiceCore
  private let request: ReadGroupRequest
  private let limits: BatchLimits
  private var groupID: UInt64
  private var picker: SlotPicker
  /// Of a source of one log.
  private var log: LogHandle?
  /// Of a source of several logs.
  private var subscription: SourceWatch.Subscription?
  /// Where the source ends, or an open transaction holds it back.
  private var end: UInt64 = 0
  /// In a source of several logs, the one that has an open record at `end`.
  private var openLog: NamedLog?
  /// The id of the log for which the session has last waited.
  private var awaited: UInt64?
  /// The end when the page first needed the scan thread. A page does not chase the end of a busy source.
  private var target: UInt64?
  private var isClosed = false
  private var pauseEnd: NIODeadline?
  /// For a group with a filter: from when on a page needs no record.
  private var progressDue: NIODeadline?
  private var progressTimer: Scheduled<Void>?
  private var scansOnLoop = 0
  private var emptyScans = 0
  package private(set) var keptLogs: [UInt64] = []

  package init(_ request: ReadGroupRequest, _ context: ReadContext) throws(OperationError) {
    guard ShortName.isValid(request.group) else {
      throw .invalid("group", "a group name has \(ShortName.rule)")
    }
    guard !request.slots.isEmpty else { throw .invalid("slots", "name at least one slot") }
    guard request.positions.count == request.slots.count else {
      throw .invalid(
        "positions", "\(request.positions.count) positions for \(request.slots.count) slots")
    }
    self.request = request
    self.context = context
    core = context.loop.core
    groupID = request.groupID
    let bytes = core.limits.responseBytes
    limits = BatchLimits(
      records: request.maxRecords == 0
        ? Self.defaultRecords : min(Int(request.maxRecords), Self.maxRecords),
      bytes: request.maxBytes == 0 ? bytes : min(Int(request.maxBytes), bytes))
    picker = SlotPicker(slots: [], at: [], slotCount: 0, limits)
  }

  /// What was read so far. While the session waits, it has only positions.
  package var page: SlotPage {
    var page = picker.page
    (page.end, page.isClosed) = (end, isClosed && picker.lowest >= end)
    return page
  }

  /// Throws if the member should ask another server instead of getting an empty page.
  package func checkProgress() throws(OperationError) {
    guard core.runner.status.isStalled else { return }
    throw .stalled
  }

  // MARK: - Beginning

  package var catchUp: CatchUp {
    // Without an id, this server may know an earlier group of the name, whose positions would skip records of the new one.
    guard groupID != 0, let known = core.runner.logs.groups[request.group], known.id >= groupID
    else {
      return .required
    }
    // A reset that this server has not applied yet may have given back the records that `startOffsets` pass.
    if !known.source.startOffsets.isEmpty,
      request.positions.contains(where: { GroupPosition.index($0) <= known.startedAsOf })
    {
      return .required
    }
    return core.runner.lacksAcknowledged ? .preferred : .needless
  }

  package func begin(doubt: OperationError?) throws(OperationError) -> ReadStep {
    let source = try look().source
    var isNamed = Array(repeating: false, count: Int(source.slotCount))
    for slot in request.slots {
      guard slot < isNamed.count else {
        throw .invalid(
          "slots", "there is no slot \(slot): the group has slots 0-\(isNamed.count - 1)")
      }
      if exchange(&isNamed[Int(slot)], with: true) {
        throw .invalid("slots", "slot \(slot) is named twice")
      }
    }
    picker = SlotPicker(
      slots: request.slots, at: request.positions, slotCount: isNamed.count, limits)
    let permits = context.rights().permits
    keptLogs = source.names.filter(permits).compactMap { try? core.log(named: $0).id }
    if log == nil {
      subscription = .init(names: source.names, prefixes: source.prefixes, on: context.loop)
    }
    if !source.filter.isEmpty { progressDue = .now() + Self.progressDelay }
    let others = isNamed.count / request.slots.count - 1
    let pause = min(others * Self.pauseMs.perMember, Self.pauseMs.limit, Int(request.waitMs))
    if pause > 0 { pauseEnd = .now() + .milliseconds(Int64(pause)) }
    return .more
  }

  /// Takes the newest committed state of the group and its source.
  private func look() throws(OperationError) -> ConsumerGroup {
    let logs = core.runner.logs
    guard let group = logs.groups[request.group], groupID == 0 || groupID == group.id else {
      throw .noSuchGroup(request.group)
    }
    groupID = group.id
    let source = group.source
    guard let id = source.log else {
      let open: (index: UInt64, log: NamedLog)? = logs.named.firstOpen(
        from: picker.lowest, in: source)
      (end, openLog) = (SlotScan.position(open?.index ?? logs.index + 1), open?.log)
      isClosed = open == nil && source.isClosed(in: logs.named)
      return group
    }
    guard let log = core.log(id: id) else { throw .noSuchGroup(request.group) }
    guard context.rights().permits(log.name) else { throw denial(of: log.name) }
    (self.log, end, isClosed) = (log, log.stableEnd, log.isClosed && log.isStable)
    return group
  }

  private func denial(of log: String) -> OperationError {
    .aclDenied(subject: context.subject, action: "consume", object: log)
  }

  // MARK: - Reading

  package func refresh() throws(OperationError) -> Bool {
    _ = try look()
    if let quiet = quiet(from: picker.lowest) { picker.skip(quiet) }
    return false
  }

  /// The positions from this one on at which the source is known to have no records.
  private func quiet(from position: UInt64) -> Range<UInt64>? {
    guard position < end, let index = subscription?.skip(from: GroupPosition.index(position)),
      case let next = min(end, SlotScan.position(index)), position < next
    else { return nil }
    return position..<next
  }

  package func read(_ deliver: (SlotPage) -> Void) throws(OperationError) -> ReadStep {
    let scan = SlotScan(try look(), on: context.loop)
    return try fill(scan) ?? finish(deliver)
  }

  /// Fills the page up to `end`. Returns the step that has to come first, if there is one.
  private func fill(_ scan: SlotScan) throws(OperationError) -> ReadStep? {
    while let position = picker.next(before: min(target ?? end, end)) {
      var chunk = quiet(from: position).map(SlotChunk.init) ?? scan.shared(at: position)
      if chunk == nil, let log, scansOnLoop < Self.maxScansOnLoop {
        scansOnLoop += 1
        chunk = try scan.scan(
          log, from: position, (context.loop.reader, context.loop.logReader), reach: .memory)
      }
      guard let chunk else {
        target = target ?? end
        return scanLater(scan, from: position)
      }
      try take(chunk, of: scan)
    }
    (target, scansOnLoop) = (nil, 0)
    return nil
  }

  private func scanLater(_ scan: SlotScan, from position: UInt64) -> ReadStep {
    context.step(on: core.scans) { [log] attempt in
      Result { () throws(OperationError) -> SlotChunk? in
        // Another member may have been ahead in the queue.
        if let chunk = scan.shared(at: position) { return chunk }
        guard let log else { return try scan.scan(from: position, attempt.readers.orderReader) }
        let readers: ThreadReaders = attempt.readers
        return try scan.scan(
          log, from: position, (readers.batcher, readers.logReader), reach: attempt.reach)
      }
    } then: { [self] result throws(OperationError) in
      if let chunk = try result.get() { try take(chunk, of: scan) } else { emptyScans += 1 }
      guard emptyScans < Self.maxEmptyScans else {
        throw OperationError(
          reason: .notReady, "this server is catching up with deletions of the group's records",
          retryAfter: .milliseconds(200))
      }
      return .more
    }
  }

  private func take(_ scanned: SlotChunk, of scan: SlotScan) throws(OperationError) {
    var chunk: SlotChunk = scanned
    chunk.losses += scan.missedChanges
    end = max(end, chunk.positions.upperBound)
    if let log = picker.take(chunk, permits: context.rights().permits) { throw denial(of: log) }
  }

  private func finish(_ deliver: (SlotPage) -> Void) -> ReadStep {
    if !picker.isFull, !isClosed {
      if picker.page.shouldCommit, let pauseEnd = pauseEnd.take(), pauseEnd > .now() {
        return .later { [eventLoop = context.loop.eventLoop] resume in
          eventLoop.assumeIsolated().scheduleTask(deadline: pauseEnd) {
            resume { () throws(OperationError) in .more }
          }
          return nil
        }
      }
      let showsProgress: Bool = picker.page.shouldCommit && progressDue ?? .distantFuture <= .now()
      if picker.page.isEmpty, !showsProgress { return .atEnd }
    }
    if !picker.page.losses.isEmpty {
      core.groupFeature.missedRecords.note(
        picker.page, from: request.positions.min() ?? 0, of: groupID, among: core.runner.logs.groups
      )
    }
    deliver(page)
    if core.tracer != nil { trace(picker.page) }
    return .finished
  }

  private func trace(_ page: SlotPage) {
    page.bytes.withUnsafeBytes { bytes in
      for run in page.runs {
        let records = RecordRun(.init(rebasing: bytes[run.bytes]), 0..<UInt64(run.records.count))
        let traced = StoredRecords(records).filter {
          RecordView(stored: $0.content)?.traceParent?.isSampled == true
        }
        context.deliveryTracer(of: run.log)?.sent(
          traced.compactMap { try? LogAPI.Record(reading: $0.content) })
      }
    }
  }

  package func wait(_ waiter: any TailWaiter) {
    if let progressDue, picker.page.shouldCommit, progressTimer == nil {
      progressTimer = context.loop.eventLoop.assumeIsolated().scheduleTask(deadline: progressDue) {
        self.stopWaiting(waiter)
        waiter.recordsCommitted()
      }
    }
    awaited = log?.id ?? openLog?.id
    if let awaited {
      return context.loop.logWaiters.wait(
        waiter, for: awaited, past: openLog?.stableEnd ?? picker.lowest)
    }
    subscription?.wait(waiter, from: GroupPosition.index(picker.lowest))
  }

  package func stopWaiting(_ waiter: any TailWaiter) {
    if let awaited { context.loop.logWaiters.stopWaiting(waiter, for: awaited) }
    subscription?.stopWaiting()
    progressTimer.take()?.cancel()
  }
}
