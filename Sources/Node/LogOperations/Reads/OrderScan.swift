import Serving
import CommitLog
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Protobuf

/// Makes the batches for one consumer of several logs. Used on the scan thread, one step at a time.
struct OrderScan: Sendable {
  /// The result of one step.
  struct Step: Sendable {
    var batches: OrderBatches = OrderBatches()
    var position: OrderPosition
    var failure: OperationError?
  }

  /// A step ends when its batches have this size.
  private static let stepBytes = 128 << 10
  /// If a step has more gaps than this, it reports only their causes.
  private static let maxNamedGaps = 100

  let core: LogServiceCore
  let request: OrderRequest
  let limits: BatchLimits
  let subject: String
  let address: String
  let tracer: Tracer?
  /// The selection as a list.
  let list: TopicList?
  /// The logs that the consumer has asked for by their full names.
  var required: [(id: UInt64, name: String)] = []
  /// The position in the request, if it has one.
  var resumed: OrderPosition?
  /// As in `OrderPosition`.
  var cursors: [UInt64: UInt64] = [:]
  /// For each of those cursors that has one, `CursorState.missedEnd`.
  var missedEnds: [UInt64: UInt64] = [:]
  /// For a start at the last records that match: those of each partition, the highest offset first.
  var lastMatches: [UInt64: [UInt64]]?

  var selection: LogSelection { request.selection }

  /// Before the level that records deletions, only a scan of all entries finds that it has passed a deleted log.
  private var topics: TopicList? {
    core.runner.logs.featureLevel < FeatureLevel.deletions ? nil : list
  }

  /// Where the consumer starts. If it names a log in full, the position needs the entry as of which the name was looked
  /// up. Otherwise a server that lags could take the name for that of an older log.
  func start(_ reader: OrderReader<LinuxDisk>, _ permitted: PermittedLogs) throws(OperationError)
    -> Step
  {
    let (logs, index, _) = committed()
    do throws(CommitLogError) {
      if var resumed {
        resumed.rights = resumed.rights ?? permitted.fingerprint
        if selection.hasExactName { resumed.deletedAsOf = max(resumed.deletedAsOf, index) }
        resumed.cursors = try reader.startOffsets(at: resumed, logs, permitted.contains)
          .merging(cursors, uniquingKeysWith: max)
        return Step(position: resumed)
      }
      var position: OrderPosition
      switch request.start {
      case .tail where lastMatches?.isEmpty == true, .end, .tail(0):
        position = try reader.stableEnd(logs, permitted.contains)
      default: position = try reader.earliest(logs, permitted.contains)
      }
      position.reportedAsOf = index
      position.rights = permitted.fingerprint
      if case .time(let time) = request.start {
        try reader.seek(&position, toTime: time, logs, permitted.contains)
      }
      let ids = selection.topic.map(logs.named.ids) ?? []
      if case .tail(let count) = request.start, let lastMatches {
        try reader.seek(&position, toLast: count, among: lastMatches, logs)
      } else if case .tail(let count) = request.start, count > 0 {
        try reader.seek(&position, toLast: count, of: ids, logs)
      }
      guard !cursors.isEmpty else { return Step(position: position) }
      return try start(atCursorsOf: ids, from: position, logs, reader)
    } catch {
      throw core.failure(of: error)
    }
  }

  /// The start at the cursors of these partitions, with the reports of the records that were deleted after them.
  private func start(
    atCursorsOf ids: [UInt64], from earliest: OrderPosition, _ logs: OrderReader<LinuxDisk>.Logs,
    _ reader: OrderReader<LinuxDisk>
  ) throws(CommitLogError) -> Step {
    var step = Step(position: earliest)
    var first = earliest.deletedAsOf + 1
    for id in ids {
      first = min(first, try reader.entry(of: id, from: cursors[id] ?? 0, logs) ?? .max)
      let offsets = logs.offsets(of: id)
      guard let cursor = cursors[id], case let start = max(cursor, offsets.lowerBound),
        case let missedEnd = missedEnds[id] ?? 0,
        case let lost = start - cursor + (missedEnd > start ? 1 : 0), lost > 0
      else { continue }
      let name: String = core.log(id: id)?.explicitName ?? ""
      guard request.skipsLoss else {
        step.failure =
          cursor < start
          ? .offsetTruncated(offset: cursor, start: start, of: name)
          : .missedChange(of: name, before: missedEnd)
        return step
      }
      step.batches.add(
        OrderBatch(logID: id, offsets: offsets, nextOffset: start, lost: lost), of: name)
    }
    step.position.index = max(earliest.index, first)
    step.position.cursors = cursors
    // Only the last report has a position, so a consumer that is interrupted before it begins anew.
    step.batches.resume(at: step.position, PositionTokens(core.runner, topic: selection.topic))
    return step
  }

  private func committed() -> (OrderReader<LinuxDisk>.Logs, index: UInt64, DeletionTable) {
    let logs = core.runner.logs
    var readable: OrderReader<LinuxDisk>.Logs = core.runner.readable(logs)
    readable.wanted = list
    return (readable, logs.index, logs.deletions)
  }

  /// Reads from `position` on, up to the entry `last` at most.
  /// - Parameter former: the logs that were permitted in the step before.
  func step(
    from position: OrderPosition, through last: UInt64, _ reader: OrderReader<LinuxDisk>,
    _ permitted: PermittedLogs, former: PermittedLogs
  ) -> Step {
    var step = Step(position: position)
    var position = position
    var bytes = 0
    let filter: RecordFilter? = RecordFilter(request)
    let (logs, _, deletions) = committed()
    let isWanted: (LogLabel) -> Bool = permitted.contains
    let tokens = PositionTokens(core.runner, topic: selection.topic)
    if !request.skipsLoss || selection.topic != nil,
      let deleted = required.first(where: { logs.named.name(of: $0.id) == nil })
    {
      step.failure = .logDeleted(deleted.name)
      return step
    }
    do throws(CommitLogError) {
      var gaps = try reader.gaps(at: &position, logs, deletions) {
        permitted.contains($0) || former.contains($0)
      }
      gaps += try permitted.gaps(since: former, at: position, logs, reader)
      position.rights = permitted.fingerprint
      // Its consumer would commit a position past the loss.
      if selection.topic != nil, !request.skipsLoss,
        gaps.contains(where: { $0.cause == .truncated })
      {
        step.failure = .positionTruncated
        return step
      }
      guard gaps.isEmpty else { return report(gaps, from: step.position, to: position, tokens) }
      if try reader.skipRemoved(&position, logs, isWanted) {
        guard request.skipsLoss else {
          step.failure = .positionTruncated
          return step
        }
        // The records in removed segments cannot be counted.
        step.batches.add(OrderBatch(lost: 1))
        step.batches.resume(at: position, tokens)
      }
      try reader.read(&position, through: last, logs, isWanted, only: topics) { found in
        guard bytes < Self.stepBytes else { return nil }
        guard found.lost == 0 || request.skipsLoss else {
          step.failure = .offsetTruncated(
            offset: found.lostOffsets.lowerBound, start: found.offsets.lowerBound,
            of: LogName.explicit(found.log.name, among: found.partitions))
          return nil
        }
        var taken = 0
        var rest = found.run
        repeat {
          let run = rest.prefix(maxRecords: limits.records, maxBytes: limits.bytes)
          rest = rest.rest(after: run)
          if add(run, of: found, lost: taken == 0 ? found.lost : 0, filter, to: &step.batches) {
            step.batches.resume(at: found.position(before: run.endOffset), tokens)
            step.batches.reserveIfLong(bytes: Self.stepBytes + Self.stepBytes / 8)
            bytes += step.batches.all.last?.position.count ?? 0
          }
          bytes += run.bytes.count + 64
          taken += run.count
        } while rest.count > 0 && bytes < Self.stepBytes
        return taken
      }
    } catch .offsetTruncated {
      // Retention was faster. The next step skips what it has removed.
    } catch {
      // Batches do not wait for the bucket. The next step does.
      if error != .needsStore || step.batches.all.isEmpty { step.failure = core.failure(of: error) }
    }
    step.position = position
    // Past the records of other logs: their segment may be gone when the consumer comes back.
    step.batches.resume(at: position, tokens)
    return step
  }

  /// Only the last batch has the new position, so a consumer that is interrupted before it gets the reports again.
  private func report(
    _ all: [OrderGap], from old: OrderPosition, to new: OrderPosition, _ tokens: PositionTokens
  ) -> Step {
    var gaps = all.filter { $0.isLoss || request.reportsAllGaps }
    if gaps.count > Self.maxNamedGaps {
      gaps = OrderGap.Cause.allCases.compactMap { [gaps] cause in
        let same = gaps.filter { $0.cause == cause }
        return same.isEmpty ? nil : OrderGap(cause, isLoss: same.contains(where: \.isLoss))
      }
    }
    var step = Step(position: new)
    for (number, gap) in gaps.enumerated() {
      step.batches.add(
        OrderBatch(logID: gap.logID, lost: gap.isLoss ? 1 : 0, gap: gap.cause),
        of: LogName.explicit(gap.log, among: core.log(id: gap.logID)?.partitions ?? 0))
      step.batches.resume(at: number == gaps.count - 1 ? new : old, tokens)
    }
    return step
  }

  /// Adds a batch with `run`, which is among the records of `found`. Returns false instead if a filter leaves nothing.
  private func add(
    _ run: RecordRun, of found: OrderReader<LinuxDisk>.Found, lost: UInt64, _ filter: RecordFilter?,
    to batches: inout OrderBatches
  ) -> Bool {
    let tracer = DeliveryTracer(tracer, of: found.log.name, to: subject, at: address)
    let name: String = LogName.explicit(found.log.name, among: found.partitions)
    let batch = OrderBatch(
      logID: found.log.id, offsets: found.offsets, nextOffset: run.endOffset,
      partitions: found.partitions > 1 ? found.partitions : 0, lost: lost)
    guard let filter else {
      tracer?.sent(run)
      batches.add(batch, of: name, records: run.bytes)
      return true
    }
    var passed = ConsumeResponse()
    filter.apply(run, &passed.records)
    guard !passed.records.isEmpty || lost > 0 else { return false }
    tracer?.sent(passed.records)
    passed.serialized().withUnsafeBytes { batches.add(batch, of: name, records: $0) }
    return true
  }
}
