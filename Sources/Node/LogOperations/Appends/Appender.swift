package import ClusterProtocol
import CommitLog
package import TextFormats
import ReplicaAccess
package import LogAPI
package import Replication
import LogState
package import NIOCore
import Protobuf
import Raft
package import Serving

/// The access rules of a caller that may append only to some logs.
package protocol AppendRights: AnyObject {
  func refusal(ofAppendingTo log: String) -> OperationError?
}

/// Validates the appends of one event loop, and copies their records to batches. At the end of each iteration of the event
/// loop, passes those of all connections to the Raft group together. Confined to that event loop.
package final class Appender: @unchecked Sendable {
  private let eventLoop: any EventLoop
  private let core: LogServiceCore
  private let runner: any ReplicaAccess
  private let validator: RequestValidator
  /// The last valid name of a named log in a produce request.
  private var lastLog: String?
  /// Produce requests received in this iteration of the event loop.
  private var batch: AppendBatch?
  /// Requests of pipelined calls received in this iteration of the event loop. They have a batch of their own,
  /// because their responses may have to wait for earlier ones of the same stream.
  private var streamBatch: AppendBatch?
  /// Earlier batches of this turn, which took no more requests, and those of Kafka's producers.
  private var fullBatches: [AppendBatch] = []
  private var spares: [AppendBatch] = []
  private var guarded: GuardedAppends = GuardedAppends()
  private let pacer: WritePacer
  private var isTurnScheduled = false
  private lazy var tickQueue: TickQueue = .of(eventLoop)
  /// Nil if tracing is off.
  private let tracer: AppendTracer?
  /// The owner. Closures reach the appender through it: a weak reference to the appender itself would make each request's
  /// reference counting slower.
  weak var loop: ServiceLoop?

  init(_ eventLoop: any EventLoop, _ core: LogServiceCore) {
    self.eventLoop = eventLoop
    self.core = core
    runner = core.runner
    validator = core.validator
    pacer = WritePacer(eventLoop, core)
    tracer = core.tracer.map(AppendTracer.init)
  }

  /// Adds a request to the current batch, or returns why it is refused.
  ///
  /// - Parameters:
  ///   - rights: nil if the caller may append to any log.
  ///   - isStream: whether the caller sends further requests before this one is answered.
  ///   - mayForward: whether another server may get the request if this one does not lead.
  ///   - span: the span of the call, if that is traced and has only this request.
  ///   - mayBeginTrace: whether `trace.ratio` applies to the request by itself, not to its call.
  package func append(
    _ request: inout ParsedRequest, for caller: any AppendCaller, rights: (any AppendRights)?,
    isStream: Bool, mayForward: Bool = true, span: Span? = nil, mayBeginTrace: Bool = false
  ) -> OperationError? {
    let log: String?
    do throws(OperationError) { log = try self.log(of: request, rights) } catch { return error }
    if let refusal = writeRefusal(mayForward) { return refusal }
    if request.view.mayNeedVerdict, !isStream, needsVerdict(request.view, to: log) {
      do throws(OperationError) {
        if let refusal = request.prepared.map({ $0.refusal }) ?? validator.check(request.view) {
          throw refusal
        }
        try add([request], to: [log], needsVerdict: true, for: caller, span)
        return nil
      } catch { return error }
    }
    let batch = currentBatch(isStream: isStream)
    if !validator.addSingle(&request, log: log, to: batch, for: caller),
      let refusal = validator.add(
        &request, log: log, to: batch, for: caller,
        partitions: core.partitionCount(of: log ?? LogName.default))
    {
      return refusal
    }
    tracer?.added(request, to: batch, by: caller.subject, call: span, mayBeginTrace: mayBeginTrace)
    endTurnSoon()
    return nil
  }

  /// Adds the requests of an atomic append to the current batch: all, or none if one is refused.
  /// - Returns: whether they are those of an idempotent producer.
  package func append(
    all requests: [ParsedRequest], for caller: any AppendCaller, rights: (any AppendRights)?,
    mayForward: Bool = true, span: Span? = nil
  ) throws(OperationError) -> Bool {
    var logs: [String?] = []
    var distinct = DistinctLogs()
    var (records, isIdempotent) = (0, false)
    for (place, request) in requests.enumerated() {
      let view = request.view
      let log = try log(of: request, rights)
      if let refusal = request.prepared.map({ $0.refusal }) ?? validator.check(view) {
        throw refusal
      }
      try distinct.add(log ?? LogName.default, view.partitioner, field: "requests[\(place)].log")
      guard place == 0 || view.producerID == 0 else {
        throw .invalid(
          "requests[\(place)].producer_id", "only the first request can name the producer")
      }
      guard !view.inlineFailures else {
        throw .invalid("requests[\(place)].inline_failures", "only for ProduceStream")
      }
      logs.append(log)
      records += max(1, view.recordCount)
      isIdempotent = isIdempotent || view.producerID != 0
    }
    guard records <= core.limits.batchRecords else {
      throw .invalid("requests", "more than \(core.limits.batchRecords) records in all")
    }
    if let refusal = writeRefusal(mayForward) { throw refusal }
    let isGuarded: Bool = zip(requests, logs).contains { needsVerdict($0.view, to: $1) }
    try add(requests, to: logs, needsVerdict: isGuarded, for: caller, span)
    return isIdempotent
  }

  /// Adds the valid requests of one call.
  private func add(
    _ requests: [ParsedRequest], to logs: [String?], needsVerdict: Bool,
    for caller: any AppendCaller, _ span: Span?
  ) throws(OperationError) {
    let checks: [WriteCheck]? = try needsVerdict ? WriteCheck.all(of: requests) : nil
    let batch: AppendBatch =
      try needsVerdict ? guardedBatch(for: caller) : currentBatch(isStream: false)
    for (place, var request) in requests.enumerated() {
      let log: String? = logs[place]
      if let refusal = validator.add(
        &request, log: log, isAtomic: requests.count > 1, to: batch, for: caller,
        check: checks?[place],
        partitions: core.partitionCount(of: log ?? LogName.default))
      {
        precondition(
          requests.count == 1, "a request of an atomic append was refused after its check")
        throw refusal
      }
      tracer?.added(request, to: batch, by: caller.subject, call: span, mayBeginTrace: false)
    }
    if needsVerdict { begin(guarded: batch, for: caller) } else { endTurnSoon() }
  }

  /// The ids of jobs are their queue's business.
  private func needsVerdict(_ request: ProduceRequestView, to log: String?) -> Bool {
    request.hasGuards || request.mayNeedVerdict && mayBeIndexed(log)
  }

  /// This server may not know yet that the index is on.
  private func mayBeIndexed(_ log: String?) -> Bool {
    log.map { runner.logs.named[$0]?.isQueue != true } ?? false
  }

  private func guardedBatch(for caller: any AppendCaller) throws(OperationError) -> AppendBatch {
    guard !guarded.isFull(for: caller.subject) else {
      throw OperationError(.overloaded(limit: GuardedAppends.maxBytes))
    }
    return guarded.takeSpare() ?? newBatch()
  }

  private func begin(guarded batch: AppendBatch, for caller: any AppendCaller) {
    guard let loop else { return }
    let write: GuardedAppend = GuardedAppend(batch, by: caller.subject, on: loop)
    guarded.add(write)
    write.start()
  }

  /// Appends records to a log, all or none. The caller has checked the access rules.
  /// - Parameter done: gets the offset of the first record when they are committed. Called once, on the event loop.
  package func append(
    _ records: CheckedRecords, to name: String, expectedOffset: UInt64? = nil,
    as producer: StreamProducer? = nil, by subject: String,
    span: Span? = nil, _ done: @escaping (Result<UInt64, OperationError>) -> Void
  ) {
    do throws(OperationError) {
      let caller = SingleAppend(subject, isIdempotent: producer != nil, done)
      try add(records, to: name, as: producer, for: caller, span) { _ in
        AppendBatch.Condition(expectedOffset: expectedOffset)
      }
    } catch {
      done(.failure(error))
    }
  }

  /// The same for a topic: each record goes to the partition of its key.
  package func append(
    _ records: CheckedRecords, to topic: String, with partitioner: KeyPartitioner,
    as producer: StreamProducer? = nil,
    by subject: String, span: Span? = nil,
    _ done: @escaping (Result<KeyRoute, OperationError>) -> Void
  ) {
    var route = KeyRoute(hashes: [], among: 1)
    let caller = SingleAppend(subject, isIdempotent: producer != nil) {
      done($0.map { _ in route })
    }
    do throws(OperationError) {
      try add(records, to: LogName.wholeTopic(topic), as: producer, for: caller, span) { views in
        route = validator.route(of: views, by: partitioner, among: core.partitionCount(of: topic))
        var condition = AppendBatch.Condition()
        condition.route = .passUnretained(route)
        return condition
      }
    } catch {
      done(.failure(error))
    }
  }

  private func add(
    _ records: CheckedRecords, to name: String, as producer: StreamProducer?,
    for caller: SingleAppend, _ span: Span?,
    condition: ([RecordView]) -> AppendBatch.Condition
  ) throws(OperationError) {
    guard LogName.isLog(LogName.meant(by: name)) else { throw .noSuchLog(name) }
    let log = LogName.stored(name)
    guard producer == nil || log != nil else {
      throw .invalid("Producer-Id", "the log \"default\" knows no producers: use a named log")
    }
    guard records.count > 0 else { throw .invalid("records", "the request has no record") }
    if !core.runner.isMember, let refusal = core.memberRefusal { throw refusal }
    var check: WriteCheck?
    if !records.guards.isEmpty || records.hasID && mayBeIndexed(log) {
      check = try records.withViews { views in
        Result { () throws(OperationError) in try WriteCheck(records.guards, for: views) }
      }.get()
    }
    let batch: AppendBatch =
      try check == nil ? currentBatch(isStream: false) : guardedBatch(for: caller)
    records.withViews { views in
      batch.begin()
      for record in views { batch.add(view: record) }
      var condition: AppendBatch.Condition = condition(views)
      condition.needsQueue = records.needsQueue
      condition.check = check.map(Unmanaged.passUnretained)
      condition.needsOnePartition =
        condition.route == nil && LogName.isPlain(name)
        && (condition.expectedOffset != nil || views.contains(where: \.hasKey))
      if let producer, let log {
        var write = StreamWrite()
        write.producer = producer
        batch.keep(write, bytes: 0, log: log, condition: condition, for: caller)
      } else {
        batch.keep(bytes: 0, log: log, condition: condition, for: caller)
      }
      tracer?.added(views, to: batch, by: caller.subject, call: span)
    }
    if check == nil { endTurnSoon() } else { begin(guarded: batch, for: caller) }
  }

  /// Carries out a write to a stream. The caller has checked the access rules.
  /// - Parameters:
  ///   - values: where the records are in `body`.
  ///   - done: gets the offset after the records when they are committed. Called once, on the event loop.
  package func write(
    _ request: StreamRequest, _ values: [Range<Int>], of body: ByteBuffer, by subject: String,
    span: Span? = nil, _ done: @escaping (Result<UInt64, OperationError>) -> Void
  ) {
    let write: StreamWrite
    do throws(OperationError) { write = try validator.check(request, values) } catch {
      return done(.failure(error))
    }
    let log = LogName.stored(request.log)
    if !core.runner.isMember, let refusal = core.memberRefusal { return done(.failure(refusal)) }
    let caller = SingleAppend(subject, isIdempotent: request.isIdempotent) {
      done($0.map { $0 + UInt64(values.count) })
    }
    let batch = currentBatch(isStream: false)
    batch.begin()
    body.withUnsafeReadableBytes { bytes in
      request.encodedHeaders.withUnsafeBytes { headers in
        var record = RecordView()
        (record.headers, record.headerCount) = (headers, request.eventHeaders?.count ?? 0)
        for value in values {
          record.value = UnsafeRawBufferPointer(rebasing: bytes[value])
          batch.add(view: record)
        }
      }
    }
    if let log {
      batch.keep(write, bytes: 0, log: log, for: caller)
    } else {
      batch.keep(bytes: 0, for: caller)
    }
    tracer?.added([], to: batch, by: subject, call: span)
    endTurnSoon()
  }

  /// The batch for the records of Kafka's producers in this turn. The caller checks rights and records, and adds them at once.
  package func sequencedBatch() -> AppendBatch {
    if let last = fullBatches.last, last.isSequenced, !last.isFull { return last }
    let batch = detachedSequencedBatch()
    submit(batch)
    return batch
  }

  /// A batch like `sequencedBatch` that another thread may fill, for `submit`.
  package func detachedSequencedBatch() -> AppendBatch {
    let batch = emptyBatch()
    batch.isSequenced = true
    return batch
  }

  /// Appends the requests of a batch at the end of this turn, after those of earlier calls of this method.
  package func submit(_ batch: AppendBatch) {
    fullBatches.append(batch)
    endTurnSoon()
  }

  /// Traces a request in a batch of Kafka's producers, before the end of the turn in which the batch is submitted.
  /// - Parameter contexts: those of its records that are sampled, one for each trace.
  package func trace(
    _ request: Int, of batch: AppendBatch, _ contexts: [TraceContext], by subject: String,
    call: Span?
  ) {
    tracer?.added(contexts, as: request, to: batch, by: subject, call: call)
  }

  /// Reports that a log which expires when idle is read. Returns false if this server cannot.
  func reportRead(of log: String, for caller: any AppendCaller) -> Bool {
    guard runner.isMember else { return false }
    var write = StreamWrite()
    write.isRead = true
    let batch = currentBatch(isStream: false)
    batch.begin()
    batch.keep(write, bytes: 0, log: log, for: caller)
    endTurnSoon()
    return true
  }

  /// The stored name of a request's log (`LogName.stored`). Throws if the rules do not let the caller append to it.
  @inline(__always)
  private func log(of request: ParsedRequest, _ rights: (any AppendRights)?) throws(OperationError)
    -> String?
  {
    if let error = request.error { throw .undecodable("ProduceRequest", error) }
    let (bytes, partitioner) = (request.view.log, request.view.partitioner)
    let name =
      partitioner == .unspecified && LogName.isDefault(bytes) ? nil : try log(bytes, partitioner)
    if let refusal = rights?.refusal(ofAppendingTo: name ?? LogName.default) { throw refusal }
    return name
  }

  private func log(_ bytes: UnsafeRawBufferPointer, _ partitioner: KeyPartitioner)
    throws(OperationError) -> String?
  {
    if partitioner == .unspecified, let lastLog, lastLog.isExactly(bytes) { return lastLog }
    let name = try LogName.produced(to: bytes, with: partitioner)
    guard !LogName.isDefault(name) else { return nil }
    lastLog = name
    return name
  }

  @inline(__always)
  private func writeRefusal(_ mayForward: Bool) -> OperationError? {
    if mayForward ? runner.isMember : runner.isLeader { return nil }
    return mayForward ? core.memberRefusal : OperationError(runner.changeRefusal)
  }

  @inline(__always)
  private func currentBatch(isStream: Bool) -> AppendBatch {
    if let batch = isStream ? streamBatch : batch, !batch.isFull { return batch }
    return nextBatch(isStream: isStream)
  }

  private func emptyBatch() -> AppendBatch { spares.popLast() ?? newBatch() }

  private func newBatch() -> AppendBatch {
    AppendBatch { [weak loop] in loop?.appender.takeBack($0, term: $1) }
  }

  private func nextBatch(isStream: Bool) -> AppendBatch {
    let next = emptyBatch()
    if let full = isStream ? exchange(&streamBatch, with: next) : exchange(&batch, with: next) {
      fullBatches.append(full)
    }
    return next
  }

  @inline(__always)
  private func endTurnSoon() {
    guard !isTurnScheduled else { return }
    isTurnScheduled = true
    tickQueue.add { self.endTurn() }
  }

  private func endTurn() {
    isTurnScheduled = false
    let now = NIODeadline.now().uptimeNanoseconds
    func submit(_ batch: AppendBatch?) {
      guard let batch else { return }
      batch.receivedAt = now
      runner.append(batch)
    }
    // All are taken first: a batch that is refused at once may cause new requests.
    let (full, unary, streamed) = (
      exchange(&fullBatches, with: []), batch.take(), streamBatch.take()
    )
    for batch in full { submit(batch) }
    submit(unary)
    submit(streamed)
  }

  /// Answers the requests of a batch when their outcome is known, and keeps the batch for reuse. Any thread.
  private func takeBack(_ batch: AppendBatch, term: UInt64) {
    guard eventLoop.inEventLoop else {
      return eventLoop.execute { self.takeBack(batch, term: term) }
    }
    let write: GuardedAppend? = guarded.isEmpty ? nil : guarded[batch]
    if let write {
      guard !write.goesOn() else { return }
      guarded.remove(write)
    }
    let now = NIODeadline.now().uptimeNanoseconds
    if batch.writtenAt > 0 {
      core.onWrite(
        WriteTimes(
          requests: batch.count, queued: batch.writtenAt - min(batch.writtenAt, batch.receivedAt),
          committed: now - min(now, batch.writtenAt)))
    }
    guard write == nil, let time = pacer.time(of: batch, at: now) else {
      return answer(batch, term: term, isGuarded: write != nil)
    }
    pacer.hold(until: time) { self.answer(batch, term: term, isGuarded: false) }
  }

  private func answer(_ batch: AppendBatch, term: UInt64, isGuarded: Bool) {
    guard let rest = batch.answerAtOnce(term: term) else { return recycle(batch, isGuarded) }
    batch.answerFairly(rest, term: term) { self.recycle(batch, isGuarded) }
  }

  private func recycle(_ batch: AppendBatch, _ isGuarded: Bool) {
    tracer?.answered(batch)
    guard !isGuarded else { return guarded.recycle(batch) }
    batch.reset()
    if spares.count < 4 { spares.append(batch) }
  }
}
