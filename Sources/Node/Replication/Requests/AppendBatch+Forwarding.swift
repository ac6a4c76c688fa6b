package import ClusterProtocol
import GRPCWire
import LogState
import Raft

/// Requests that a server which does not lead passes on to the leader.
extension AppendBatch {
  /// Maximum number of traces that the leader continues for one message of another server.
  private static let maxForwardedTraces = 256

  /// Follows the name of a forwarded request's log for `Condition.needsQueue`.
  private static let queueMark: String = "@queue"

  /// Whether each request has an outcome, so that the batch can be answered.
  var isSettled: Bool { !runs.contains(where: \.isOpen) }

  /// Whether another server has committed some of the requests.
  package var hasForwarded: Bool {
    runs.contains { if case .committed = $0.outcome { true } else { false } }
  }

  /// The highest offset in the default log that another server has committed for these requests; nil if there is none.
  package var lastForwardedOffset: UInt64? {
    guard hasForwarded else { return nil }
    let refused = Set(refusals.lazy.map(\.request))
    var last: UInt64?
    for run in runs {
      guard case .committed = run.outcome else { continue }
      for index in run.range where !refused.contains(index) && requests[index].log == nil {
        last = max(last ?? 0, requests[index].lastOffset)
      }
    }
    return last
  }

  /// Adds the requests without an outcome to a message for the leader.
  ///
  /// - Parameters:
  ///   - maxBytes: records of this size are enough for one message. The requests after them need another one.
  ///   - callers: positions in `message.callers`. Requests of a call must have the same position even if
  ///     they are in different batches: after a failure, the leader writes none of the later ones.
  func forward(
    in message: inout ForwardedAppends, maxBytes: Int, _ callers: inout [ObjectIdentifier: UInt32]
  ) {
    for number in runs.indices where runs[number].isOpen {
      let caller = runs[number].caller
      if let cut = caller.cut {
        runs[number].outcome = .refused(cut)
        continue
      }
      guard message.records.count < maxBytes else { return }
      let known = callers[ObjectIdentifier(caller)]
      if known == nil { message.callers.append(caller.subject) }
      let position = known ?? UInt32(message.callers.count - 1)
      callers[ObjectIdentifier(caller)] = position
      let range = runs[number].range
      for request in requests[range] {
        message.requests.append(forwarded(request, for: position))
      }
      let start = requests[range.lowerBound].start
      let end = range.upperBound < requests.count ? requests[range.upperBound].start : used
      message.records += UnsafeRawBufferPointer(start: memory + start, count: end - start)
    }
  }

  private func forwarded(_ request: Request, for caller: UInt32) -> ForwardedAppend {
    var forwarded = ForwardedAppend()
    forwarded.caller = caller
    forwarded.recordCount = UInt32(request.count)
    forwarded.inlineFailures = request.wantsInlineFailure
    forwarded.log = log(of: request) ?? ""
    forwarded.isAtomic = request.isAtomic
    forwarded.needsOnePartition = request.needsOnePartition
    if let stream = request.stream { forwarded.stream = streams[Int(stream)] }
    guard let condition = request.condition.map({ conditions[$0] }) else { return forwarded }
    if condition.needsQueue { forwarded.log += Self.queueMark }
    forwarded.producerID = condition.producer?.id ?? 0
    forwarded.producerEpoch = condition.producer?.epoch ?? 0
    forwarded.sequence = condition.producer?.sequence ?? 0
    forwarded.expectedOffset = condition.expectedOffset
    forwarded.verdict = condition.check?.takeUnretainedValue().verdict
    if let route = condition.route?.takeUnretainedValue() {
      (forwarded.keyHashes, forwarded.partitions) = (route.hashes, route.count)
    }
    return forwarded
  }

  /// Takes the leader's outcomes for the requests that were in its message. Those that it has not written because it no
  /// longer leads stay open, and so do those that were in no message.
  func settle(_ outcomes: inout ArraySlice<ForwardedOutcome>) {
    for number in runs.indices where runs[number].isOpen {
      let range = runs[number].range
      guard outcomes.count >= range.count else { return }
      let own = outcomes.prefix(range.count)
      outcomes.removeFirst(range.count)
      if own.first?.failure?.isFromNonLeader == true { continue }
      runs[number].outcome = .committed
      for (index, outcome) in zip(range, own) {
        settle(index, of: number, Placement(outcome))
        guard let route = requests[index].route?.takeUnretainedValue() else { continue }
        (route.count, route.offsets) = (outcome.partitions, outcome.recordOffsets)
        route.partitions = outcome.recordPartitions.map { UInt32(truncatingIfNeeded: $0) }
      }
    }
  }

  /// The requests in a message from another server; nil if the message is invalid.
  ///
  /// - Parameters:
  ///   - permits: returns whether the access rules allow a client, given by its name in them, an action on a log.
  ///   - done: gets the outcomes of the requests.
  package convenience init?(
    _ message: ForwardedAppends,
    permits: (_ subject: String, _ action: String, _ log: String) -> Bool,
    then done: @escaping @Sendable (ForwardedOutcomes) -> Void
  ) {
    let answers = ForwardedAnswers()
    self.init { batch, term in
      batch.answer(term: term)
      answers.all.term = term
      done(answers.all)
    }
    isFromOtherServer = true
    traces = message.traces.prefix(Self.maxForwardedTraces).compactMap(TraceContext.init(text:))
    let callers = message.callers.map { ForwardedCaller($0, answers) }
    for request in message.requests where request.caller < callers.count {
      let (caller, log) = (callers[Int(request.caller)], Self.log(of: request).name ?? "default")
      if let stream = request.stream {
        for action in stream.actions(hasRecords: request.recordCount > 0) {
          caller.check(action, log, permits)
        }
      } else {
        caller.check("produce", log, permits)
      }
      if request.verdict?.guards.isEmpty == false { caller.check("consume", log, permits) }
    }
    let isValid = message.records.withUnsafeBytes { records in
      var rest = records
      return message.requests.allSatisfy { add($0, &rest, callers) } && rest.isEmpty
    }
    guard isValid, !isEmpty, runs.allSatisfy(isWellFormed) else { return nil }
  }

  /// The name is nil for the default log.
  private static func log(of request: ForwardedAppend) -> (name: String?, needsQueue: Bool) {
    let isMarked: Bool =
      request.log.utf8.last == queueMark.utf8.last && request.log.hasSuffix(queueMark)
    let name: String = isMarked ? String(request.log.dropLast(queueMark.count)) : request.log
    return (name.isEmpty ? nil : name, isMarked)
  }

  /// Whether a run is no atomic append, or a whole one for different logs.
  private func isWellFormed(_ run: Run) -> Bool {
    let own = requests[run.range]
    return !own.contains(where: \.isAtomic)
      || own.allSatisfy(\.isAtomic) && (2...Self.maxAtomicRequests).contains(own.count)
        && Set(own.map(log(of:))).count == own.count
  }

  /// Adds a request whose records are at the start of `records`. Returns false if it is invalid.
  private func add(
    _ request: ForwardedAppend, _ records: inout UnsafeRawBufferPointer,
    _ callers: [ForwardedCaller]
  ) -> Bool {
    let (log, needsQueue): (String?, Bool) = Self.log(of: request)
    guard request.caller < callers.count,
      request.stream == nil ? request.recordCount > 0 : log != nil
    else { return false }
    let size = records.count
    begin()
    for _ in 0..<request.recordCount {
      guard let record = BatchRecords.read(from: &records) else { return false }
      add(record)
    }
    var condition = Condition(expectedOffset: request.expectedOffset)
    condition.needsQueue = needsQueue
    condition.needsOnePartition = request.needsOnePartition
    let route =
      request.keyHashes.isEmpty
      ? nil : KeyRoute(hashes: request.keyHashes, among: request.partitions)
    let check: WriteCheck? = request.verdict.map { WriteCheck($0) }
    defer { withExtendedLifetime((route, check)) {} }
    condition.check = check.map(Unmanaged.passUnretained)
    if let route {
      guard route.hashes.count == request.recordCount else { return false }
      condition.route = .passUnretained(route)
    }
    if let stream = request.stream, let log {
      keep(
        stream, bytes: size - records.count, log: log, condition: condition,
        for: callers[Int(request.caller)])
      return !stream.isRead || request.recordCount == 0 && stream.creates == nil
    }
    if request.producerID != 0 {
      condition.producer = ProducerStamp(
        id: request.producerID, epoch: request.producerEpoch, sequence: request.sequence)
    }
    keep(
      bytes: size - records.count, log: log,
      isAtomic: request.isAtomic, wantsInlineFailure: request.inlineFailures,
      condition: condition, for: callers[Int(request.caller)])
    return true
  }
}

/// The outcomes of the requests of a batch that another server has passed on. Has one owner at a time, as the batch.
private final class ForwardedAnswers: @unchecked Sendable {
  var all = ForwardedOutcomes()
}

/// Another server's client, for which that server waits.
private final class ForwardedCaller: AppendCaller {
  let subject: String
  var cut: LogFailure?
  /// Always false: a server passes on no request that has to be answered after an earlier one.
  var hasUnanswered: Bool { false }
  private let answers: ForwardedAnswers

  /// The client's right that was checked last.
  private var checked = (action: "", log: "")

  init(_ subject: String, _ answers: ForwardedAnswers) {
    self.subject = subject
    self.answers = answers
  }

  /// Rejects all requests of the client in this message, unless it may perform `action` on `log`.
  func check(_ action: String, _ log: String, _ permits: (String, String, String) -> Bool) {
    guard cut == nil, checked != (action, log) else { return }
    checked = (action, log)
    if !permits(subject, action, log) {
      cut = .caller(.denied(subject: subject, action: action, object: log))
    }
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    for request in requests {
      var outcome = ForwardedOutcome()
      outcome.firstOffset = request.firstOffset
      outcome.timestamp = request.timestamp
      outcome.isDuplicate = request.isDuplicate
      outcome.partitions = UInt32(request.partitions)
      if let route = request.route?.takeUnretainedValue() {
        (outcome.partitions, outcome.recordOffsets) = (route.count, route.offsets)
        outcome.recordPartitions = route.partitions.map { UInt64($0) }
      }
      answers.all.outcomes.append(outcome)
    }
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    var outcome = ForwardedOutcome()
    outcome.failure = failure.forwarded
    answers.all.outcomes.append(outcome)
  }
}

extension AppendBatch.Placement {
  fileprivate init(_ outcome: ForwardedOutcome) {
    if let failure = outcome.failure {
      self = .refused(LogFailure(failure))
    } else if outcome.isDuplicate {
      self = .duplicate(firstOffset: outcome.firstOffset)
    } else {
      self = .placed(
        firstOffset: outcome.firstOffset, timestamp: outcome.timestamp,
        partitions: outcome.partitions)
    }
  }
}
