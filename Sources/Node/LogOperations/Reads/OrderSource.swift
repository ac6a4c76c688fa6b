import ClusterProtocol
import CommitLog
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Serving
import Terms

/// Several logs as the source of a `ReadSession`, in the order of their commits. Reads on the scan thread.
package final class OrderSource: ReadSource {
  /// The most records that a start with a filter can count back, since their offsets are kept for each partition.
  private static let maxFilteredTail: UInt64 = 10_000

  package let context: ReadContext
  private let core: LogServiceCore
  private var scan: OrderScan
  private var position = OrderPosition(index: 1)
  /// By the rules of the last step. Nil until the start is known.
  private var permitted: PermittedLogs?
  /// The history in the request's position, until this server has reached that position.
  private var uncheckedHistory: UInt64?
  /// The last entry to read.
  private var last = UInt64.max
  /// The result of a step, until it is delivered.
  private var scanned: OrderScan.Step?
  /// Whether `scanned` has what cursors have lost. A client must not get a position that is past these reports.
  private var hasLossAtStart = false
  /// Nil if the read stops at the end.
  private var subscription: SourceWatch.Subscription?
  /// Set for a follower of keys or tags in a topic.
  private var matches: TermSubscription?
  /// Set if the last `read` has stopped before an open record.
  package private(set) var transactionWait: TransactionWait?

  package init(
    _ request: OrderRequest, _ limits: BatchLimits, _ context: ReadContext
  ) throws(OperationError) {
    self.context = context
    core = context.loop.core
    scan = OrderScan(
      core: core, request: request, limits: limits, subject: context.subject,
      address: context.address, tracer: context.tracer,
      list: TopicList(names: request.selection.names, prefixes: request.selection.prefixes))
    guard !request.position.isEmpty else { return }
    scan.resumed = try OrderPosition(
      request.position, core.runner.identity, topic: request.selection.topic)
    uncheckedHistory = OrderPosition.history(in: request.position)
  }

  /// Where a client resumes that has got all batches.
  package var token: [UInt8] {
    uncheckedHistory == nil && !hasLossAtStart
      ? position.token(core.runner, topic: scan.selection.topic) : scan.request.position
  }

  /// The entry that is read in part; otherwise an empty range at the next one.
  var entryInProgress: Range<UInt64> {
    position.index..<position.index + (position.record > 0 || position.part > 0 ? 1 : 0)
  }

  /// The first partition of a whole topic, as this server has it now; nil for other selections.
  package var topic: LogHandle? {
    scan.selection.topic == nil ? nil : scan.required.first.flatMap { core.log(id: $0.id) }
  }

  /// The number of partitions of a whole topic; 0 for other selections.
  package var partitions: UInt32 {
    scan.selection.topic == nil ? 0 : max(1, topic?.partitions ?? 0)
  }

  /// Whether the logs are closed, and have no entries after the position.
  package var isAtClosedEnd: Bool {
    let logs = core.runner.logs
    guard scan.selection.areAllClosed(in: logs.named) else { return false }
    return scan.list?.logs(in: logs.named).allSatisfy { $0.parts.lastEntry ?? 0 < position.index }
      ?? false
  }

  // MARK: - Beginning

  /// Only logs that the request names. A reader of a prefix would keep all logs with it from expiring.
  package var keptLogs: [UInt64] { scan.selection.ids(in: core.runner.logs.named) }

  package var catchUp: CatchUp {
    // A cursor must not be older than the last commit of its consumer.
    if case .cursor = scan.request.start { return .required }
    if case .firstPartition = scan.request.start, scan.resumed == nil { return .required }
    let hasUnknownLog = scan.selection.names.contains(where: core.mayBeNew)
    // A server that is behind would find the wrong end, or a log that has been created again since.
    let mustReachPosition =
      scan.request.stopsAtEnd || scan.selection.hasExactName || scan.resumed?.timeStart != nil
    let isBehind = scan.resumed?.lastSeen ?? 0 > core.runner.logs.index
    if scan.request.isLinearizable || mustReachPosition && isBehind || hasUnknownLog && !skips {
      return .required
    }
    return hasUnknownLog || core.runner.lacksAcknowledged ? .preferred : .needless
  }

  /// A consumer that goes on, and skips what is deleted, may name a log that no longer exists.
  private var skips: Bool {
    scan.resumed != nil && scan.request.skipsLoss && scan.selection.topic == nil
  }

  package func begin(doubt: OperationError?) throws(OperationError) -> ReadStep {
    let logs = core.runner.logs
    try checkHistory(in: logs)
    for name in scan.selection.names.sorted() {
      if let id = logs.named.id(of: name) {
        scan.required.append((id, name))
      } else if !skips {
        throw .noSuchLog(name, field: "logs")
      }
    }
    if scan.request.stopsAtEnd {
      last = logs.index
    } else {
      subscription = .init(
        names: scan.selection.names, prefixes: scan.selection.prefixes, on: context.loop)
      if let topic, !scan.request.terms.isEmpty {
        matches = TermSubscription(
          scan.request.terms, in: .topic(topic), end: logs.index + 1, on: context.loop)
      }
    }
    if case .firstPartition(let start, let id) = scan.request.start {
      guard let log = topic, log.id == id else { throw .logDeleted(scan.selection.topic ?? "") }
      if scan.resumed == nil {
        try start.check(in: logs.histories, of: id, end: log.offsets.upperBound)
      }
      let ids: [UInt64] = logs.named.ids(ofTopic: log.name)
      scan.cursors = Dictionary(uniqueKeysWithValues: ids.map { ($0, $0 == id ? start.offset : 0) })
    }
    if case .tail(let count) = scan.request.start, count > 0, !scan.request.terms.isEmpty,
      scan.resumed == nil, let topic = scan.selection.topic
    {
      return try findLast(count, in: logs.named.ids(ofTopic: topic).compactMap { core.log(id: $0) })
    }
    guard case .cursor(let name) = scan.request.start, let topic = scan.selection.topic else {
      return findStart()
    }
    try Cursors.check(topic, name, field: "cursor")
    try core.refuseQueue(topic, lacking: "cursors")
    guard context.mayReadCursors(topic) else {
      throw .aclDenied(subject: context.subject, action: "cursor", object: topic)
    }
    return context.step { [core] in
      await TopicCursor(name, of: topic, core)
    } then: { [self] found throws(OperationError) in
      guard let found else { throw .stopping }
      scan.cursors = found.offsets
      for (log, cursor) in found.partitions { scan.missedEnds[log.id] = cursor?.missedEnd }
      return findStart()
    }
  }

  /// Searches one partition after the other for its last records that match.
  private func findLast(_ count: UInt64, in partitions: [LogHandle]) throws(OperationError)
    -> ReadStep
  {
    guard count < partitions.reduce(0, { $0 + $1.recordCount() }) else { return findStart() }
    guard count <= Self.maxFilteredTail else {
      throw .invalid(
        "tail",
        "with a filter, a whole topic is read from its last \(Self.maxFilteredTail) records at most"
      )
    }
    scan.lastMatches = [:]
    func search(_ rest: ArraySlice<LogHandle>) throws(OperationError) -> ReadStep {
      guard let log = rest.first else { return findStart() }
      let tail: TailSearch = TailSearch(last: count, with: scan.request.terms, in: log, context) {
        self.scan.lastMatches?[log.id, default: []].append($0)
      }
      return try tail.run(mayStay: false) { () throws(OperationError) -> ReadStep in
        try search(rest.dropFirst())
      }
    }
    return try search(partitions[...])
  }

  private func findStart() -> ReadStep {
    context.step(on: core.scans) { [scan, rights = context.rights()] attempt in
      Result { () throws(OperationError) -> (OrderScan.Step, PermittedLogs) in
        let permitted = PermittedLogs(scan.selection, rights)
        return (try scan.start(attempt.readers.orderReader, permitted), permitted)
      }
    } then: { [self] result throws(OperationError) in
      let start = try result.get()
      if let failure = start.0.failure { throw failure }
      (position, permitted, scan.lastMatches) = (start.0.position, start.1, nil)
      if !start.0.batches.all.isEmpty { (scanned, hasLossAtStart) = (start.0, true) }
      return .more
    }
  }

  /// Throws if the consumer has seen entries that were given up.
  private func checkHistory(in logs: CommittedLogs) throws(OperationError) {
    guard let held = uncheckedHistory, let seen = scan.resumed?.lastSeen else { return }
    let isReached = seen <= logs.index
    if Histories.isAbandoned(held, own: logs.histories.id(ofEntry: seen), isReached: isReached) {
      throw .foreignPosition
    }
    if isReached { uncheckedHistory = nil }
  }

  // MARK: - Reading

  package func refresh() throws(OperationError) -> Bool {
    try advance(in: core.runner.logs)
  }

  /// Moves past entries that need not be read. Returns whether new rules have to be reported.
  private func advance(in logs: CommittedLogs) throws(OperationError) -> Bool {
    try checkHistory(in: logs)
    // A step reports what new rules change. It needs an entry to read.
    let hasNewRules =
      position.rights != permitted?.fingerprint || permitted?.version != context.rights().version
    skipUntouched(upTo: hasNewRules ? logs.index : logs.index + 1, logs)
    return hasNewRules && position.neededIndex <= logs.index
  }

  /// Whether the position comes from a server that is ahead of this one.
  private func isAhead(of logs: CommittedLogs) -> Bool { position.lastSeen > logs.index }

  private func skipUntouched(upTo limit: UInt64, _ logs: CommittedLogs) {
    guard let subscription, !isAhead(of: logs),
      case let untouched = subscription.skip(from: position.index),
      case let next = min(limit, matches?.skip(from: untouched) ?? untouched),
      next > position.index
    else { return }
    if position.reportedAsOf >= position.index - 1 {
      position.reportedAsOf = max(position.reportedAsOf, next - 1)
    }
    (position.index, position.record) = (next, 0)
  }

  package func read(_ deliver: (OrderBatches) -> Void) throws(OperationError) -> ReadStep {
    transactionWait = nil
    if var step = scanned.take() {
      if case let partitions = partitions, partitions > 0 {
        let histories = core.runner.histories
        step.batches.all = step.batches.all.map { batch in
          var batch = batch
          batch.partitions = max(batch.partitions, partitions)
          batch.history = histories.id(before: batch.nextOffset, of: batch.logID)
          return batch
        }
      }
      if !step.batches.all.isEmpty { deliver(step.batches) }
      (position, hasLossAtStart) = (step.position, false)
      if let failure = step.failure { throw failure }
      return position.index <= last ? .more : .finished
    }
    guard position.index <= last, let former = permitted else { return .finished }
    let logs = core.runner.logs
    let hasNewRules: Bool = try advance(in: logs)
    guard position.neededIndex <= logs.index else {
      let isOver = position.index > logs.index && scan.selection.areAllClosed(in: logs.named)
      return isOver ? .finished : .atEnd
    }
    if !hasNewRules,
      let open = logs.named.firstOpen(
        from: position.index, names: scan.selection.names, prefixes: scan.selection.prefixes,
        where: { former.contains($0) }),
      open.index <= position.index
    {
      transactionWait = TransactionWait(in: open.log, of: logs.named)
      return .atEnd
    }
    if !hasNewRules, isQuiet { return .atEnd }
    return context.step(on: core.scans) {
      [scan, position, last, rights = context.rights()] attempt -> Scanned in
      let (reader, current) = (attempt.readers.orderReader, former.updated(to: rights))
      let step: OrderScan.Step = scan.step(
        from: position, through: last, reader, current, former: former)
      return Scanned(step: step, permitted: current)
    } then: { [self] result throws(OperationError) in
      (scanned, permitted) = (result.step, result.permitted)
      return .more
    }
  }

  private var isQuiet: Bool {
    uncheckedHistory == nil && matches?.isQuiet(from: position.index) == true
  }

  package func wait(_ waiter: any TailWaiter) {
    if isQuiet {
      matches?.wait(waiter)
      return
    }
    if let open = transactionWait {
      return context.loop.logWaiters.wait(waiter, for: open.log.id, past: open.stableEnd)
    }
    if let subscription, uncheckedHistory == nil, position.neededIndex == position.index {
      return subscription.wait(waiter, from: position.neededIndex)
    }
    context.loop.logWaiters.wait(waiter, for: LogWaiters.anyLog, past: position.neededIndex)
  }

  package func stopWaiting(_ waiter: any TailWaiter) {
    matches?.stopWaiting()
    subscription?.stopWaiting()
    context.loop.logWaiters.stopWaiting(waiter, for: transactionWait?.log.id ?? LogWaiters.anyLog)
  }

  package func close() { matches.take()?.cancel() }
}

/// A step, and the logs that were permitted in it.
private struct Scanned: ReadResult {
  let step: OrderScan.Step
  let permitted: PermittedLogs

  var needsBucket: Bool { step.failure?.needsBucket == true }
}
