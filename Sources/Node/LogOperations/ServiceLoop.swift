import ClusterProtocol
import CommitLog
import GRPCWire
import LogAPI
import LogGroup
import Protobuf
package import NIOCore
import GroupRunner
import RPC

/// The log service's state for one event loop: produce requests, the log reader, and consumers that wait for records.
///
/// Confined to its event loop, except for methods marked "any thread".
package final class ServiceLoop: @unchecked Sendable {
  package let eventLoop: any EventLoop

  let logWaiters: LogWaiters
  let timers: CallTimers
  private(set) lazy var readReports = ReadReports(self, core)
  var sharedRecords: [SharedRecords] = []
  let requests: ProduceRequestReader
  /// The last valid name of a named log in a produce request.
  private var lastLog: String?
  /// Until when `refusalOfNamedLogs` relies on the feature level that a leader has confirmed.
  private var levelLeaseEnd = ContinuousClock.now
  /// Produce requests received in this iteration of the event loop.
  private var batch: AppendBatch?
  /// Requests of ProduceStream calls received in this iteration of the event loop. They have a batch of their own,
  /// because their responses may have to wait for earlier ones of the same stream.
  private var streamBatch: AppendBatch?
  /// Earlier batches of this turn, which took no more requests.
  private var fullBatches: [AppendBatch] = []
  private var spares: [AppendBatch] = []
  private var isTurnScheduled = false
  /// Nil if tracing is off.
  private let tracer: AppendTracer?
  var failureAnswers = FailureAnswers()
  /// Callbacks of the linearizable reads that were requested in this iteration of the event loop.
  private var linearizableReads: [(Status?) -> Void] = []
  /// Whether the server is stopping. New streams then end at once.
  private(set) var isDraining = false
  private let core: LogServiceCore
  /// Reads the log for all consumers of this event loop, which share its cache of verified data.
  let reader: RunBatcher
  private var calls: [ObjectIdentifier: any OpenCall] = [:]
  /// Those of `calls` that have had to wait for their client to read.
  private var blockedCalls: [ObjectIdentifier: any OpenCall] = [:]
  private var sweep: RepeatedTask?
  /// `GroupRunner.expiryVersion` at the last check of open calls.
  private var expiryVersion = 0
  /// Whether this server got no new records at the last check of open calls, and whether at the one before, too.
  private var wasStalled = false
  private(set) var isStalled = false

  init(_ eventLoop: any EventLoop, _ core: LogServiceCore) {
    self.eventLoop = eventLoop
    self.core = core
    logWaiters = LogWaiters(eventLoop, core.runner)
    timers = CallTimers(eventLoop)
    tracer = core.tracer.map(AppendTracer.init)
    requests = ProduceRequestReader(
      .init(records: core.limits.batchRecords, headers: core.limits.headers))
    reader = RunBatcher(LogReader(log: core.runner.log))
  }

  // MARK: - Producing

  var validator: RequestValidator { core.validator }

  /// Adds a produce request to the current batch, or returns the status that refuses it. At the end of this event loop
  /// iteration, the requests of all connections are passed to the log together.
  ///
  /// - Parameters:
  ///   - call: the call whose rights are checked for the request's log; nil if that was done.
  ///   - mayForward: whether another server may get the request if this one does not lead.
  ///   - span: the span of the call, if that is traced and has only this request.
  ///   - mayBeginTrace: whether `trace.ratio` applies to the request by itself, not to its call.
  func append(
    _ request: ParsedRequest, for caller: any AppendCaller, on call: ServerCall?,
    isStream: Bool,
    mayForward: Bool = true, span: Span? = nil, mayBeginTrace: Bool = false
  ) -> Status? {
    let view: ProduceRequestView
    let log: String?
    do throws(Status) {
      view = try read(request)
      log = try self.log(of: view, on: call)
    } catch {
      return error
    }
    if let refusal = writeRefusal(mayForward) { return refusal }
    let batch = currentBatch(isStream: isStream)
    if let refusal = core.validator.add(
      view, bytes: request.bytes, log: log, prepared: request.prepared, to: batch, for: caller)
    {
      return refusal
    }
    tracer?.added(request, to: batch, by: caller.subject, call: span, mayBeginTrace: mayBeginTrace)
    endTurnSoon()
    return nil
  }

  /// Adds the requests of an atomic append to the current batch: all, or none if one is refused.
  /// - Returns: whether they are those of an idempotent producer.
  func append(
    all requests: [ParsedRequest], for caller: any AppendCaller, on call: ServerCall,
    mayForward: Bool
  ) throws(Status) -> Bool {
    var logs: [String?] = []
    var (records, isIdempotent) = (0, false)
    for (place, request) in requests.enumerated() {
      let view = try read(request)
      let log = try log(of: view, on: call)
      if let refusal = request.prepared.map({ $0.refusal }) ?? core.validator.check(view) {
        throw refusal
      }
      guard !logs.contains(log) else {
        throw .invalid(
          "requests[\(place)].log", "an earlier request has the same log: join their records")
      }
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
    let batch = currentBatch(isStream: false)
    for (request, log) in zip(requests, logs) {
      let view = try read(request)
      if let refusal = core.validator.add(
        view, bytes: request.bytes, log: log, isAtomic: requests.count > 1,
        prepared: request.prepared, to: batch, for: caller)
      {
        precondition(
          requests.count == 1, "a request of an atomic append was refused after its check")
        throw refusal
      }
      tracer?.added(request, to: batch, by: caller.subject, call: call.span, mayBeginTrace: false)
    }
    endTurnSoon()
    return isIdempotent
  }

  /// Adds a request of the Durable Streams protocol to the current batch, or returns the status that refuses it.
  /// - Parameter log: a valid name. The default log takes only the values.
  func append(
    _ values: [UnsafeRawBufferPointer], _ write: StreamWrite, to log: String,
    for caller: any AppendCaller, span: Span? = nil
  ) -> Status? {
    if let refusal = core.memberRefusal { return refusal }
    let batch = currentBatch(isStream: false)
    batch.begin()
    let none = UnsafeRawBufferPointer(start: nil, count: 0)
    for value in values {
      batch.add(RecordFields(value: value, key: none, headers: none, timestamp: 0, crc32c: 0))
    }
    if LogName.isDefault(log) {
      batch.keep(bytes: 0, for: caller)
    } else {
      batch.keep(write, bytes: 0, log: log, for: caller)
    }
    tracer?.added(
      ParsedRequest(bytes: 0), to: batch, by: caller.subject, call: span, mayBeginTrace: false)
    endTurnSoon()
    return nil
  }

  @inline(__always)
  private func read(_ request: ParsedRequest) throws(Status) -> ProduceRequestView {
    if let error = request.error { throw .undecodable("ProduceRequest", error) }
    return request.view
  }

  /// The name of a request's log, nil for the default log. Throws if the rules do not let the caller append to it.
  /// - Parameter call: nil if the rules were checked already.
  @inline(__always)
  private func log(of request: ProduceRequestView, on call: ServerCall?) throws(Status) -> String? {
    let name = LogName.isDefault(request.log) ? nil : try namedLog(request.log)
    guard let call, !call.mayUseAllObjects, call.objects.first != name ?? LogName.default,
      let refusal = call.refusal(on: [name ?? LogName.default])
    else { return name }
    throw refusal
  }

  private func namedLog(_ bytes: UnsafeRawBufferPointer) throws(Status) -> String {
    if let lastLog, lastLog.isExactly(bytes) { return lastLog }
    let name = String(decoding: bytes.prefix(129), as: UTF8.self)
    guard LogName.isValid(name) else { throw .noSuchLog(name) }
    // A leader of an earlier version would append the records of a forwarded request to the default log.
    guard lastLog != nil || core.runner.logs.hasNamedLogs else { throw refusalOfNamedLogs() }
    lastLog = name
    return name
  }

  /// Clients do not retry after `FEATURE_LEVEL`. So a follower answers it only if it has just caught up with a leader:
  /// otherwise the entry that raises the level may be on its way.
  private func refusalOfNamedLogs() -> Status {
    let status = core.runner.status
    guard status.leader != nil else { return Status(.noLeader) }
    let now = ContinuousClock.now
    // The data folder gets the new level before its entry is committed.
    let isRising = core.runner.log.engine.featureLevel >= FeatureLevel.namedLogs
    if status.isReady || now < levelLeaseEnd && !isRising, !core.runner.logs.hasNamedLogs {
      return core.needsLevel(.logs)
    }
    catchUp { [weak self] refusal in
      if refusal == nil { self?.levelLeaseEnd = now + GroupRunner.levelLease }
    }
    return Status(
      .unavailable, "this server is asking the leader whether the feature level allows named logs",
      reason: "NOT_READY", retryAfter: .milliseconds(200))
  }

  @inline(__always)
  private func writeRefusal(_ mayForward: Bool) -> Status? {
    mayForward ? core.memberRefusal : core.runner.isLeader ? nil : Status(core.runner.changeRefusal)
  }

  @inline(__always)
  private func currentBatch(isStream: Bool) -> AppendBatch {
    var batch = (isStream ? streamBatch : batch) ?? emptyBatch()
    if batch.isFull { fullBatches.append(exchange(&batch, with: emptyBatch())) }
    if isStream { streamBatch = batch } else { self.batch = batch }
    return batch
  }

  @inline(__always)
  private func endTurnSoon() {
    guard !isTurnScheduled else { return }
    isTurnScheduled = true
    eventLoop.assumeIsolated().execute { self.endTurn() }
  }

  private func endTurn() {
    isTurnScheduled = false
    let now = NIODeadline.now().uptimeNanoseconds
    for batch in exchange(&fullBatches, with: []) + [batch.take(), streamBatch.take()] {
      batch?.receivedAt = now
      if let batch { core.runner.append(batch) }
    }
  }

  private func emptyBatch() -> AppendBatch {
    spares.popLast() ?? AppendBatch { [weak self] in self?.takeBack($0, term: $1) }
  }

  /// Answers the requests of a batch when their outcome is known, and keeps the batch for reuse. Any thread.
  private func takeBack(_ batch: AppendBatch, term: UInt64) {
    guard eventLoop.inEventLoop else {
      return eventLoop.execute { self.takeBack(batch, term: term) }
    }
    if batch.writtenAt > 0 {
      let now = NIODeadline.now().uptimeNanoseconds
      core.onWrite(
        WriteTimes(
          requests: batch.count, queued: batch.writtenAt - min(batch.writtenAt, batch.receivedAt),
          committed: now - min(now, batch.writtenAt)))
    }
    batch.answer(term: term) { [self] in
      tracer?.answered(batch)
      batch.reset()
      if spares.count < 4 { spares.append(batch) }
    }
  }

  // MARK: - Linearizable reads

  /// Prepares a linearizable read: calls `done(nil)` when this server has all records that the cluster acknowledged
  /// before `catchUp` was called. If no leader could be asked, passes a status to `done`. All reads of one event loop
  /// iteration share one request to the leader.
  func catchUp(_ done: @escaping (Status?) -> Void) {
    if linearizableReads.isEmpty { eventLoop.assumeIsolated().execute { self.catchUp() } }
    linearizableReads.append(done)
  }

  private func catchUp() {
    let reads = UncheckedBox(linearizableReads)
    linearizableReads = []
    Task { [core, eventLoop] in
      let isDone = await core.runner.linearizableEnd() != nil
      eventLoop.execute { for done in reads.value { done(isDone ? nil : .noLeaderToAsk) } }
    }
  }

  // MARK: - Streams that must be ended when the server stops, or when their reader stalls

  package func opened(_ call: any OpenCall) {
    calls[ObjectIdentifier(call)] = call
    guard sweep == nil else { return }
    sweep = eventLoop.scheduleRepeatedTask(initialDelay: .seconds(1), delay: .seconds(1)) {
      [weak self] _ in
      guard let self else { return }
      let now = NIODeadline.now()
      let wasStalled = exchange(&self.wasStalled, with: self.core.runner.status.isStalled)
      self.isStalled = wasStalled && self.wasStalled
      let calls = self.core.runner.isMember ? self.blockedCalls : self.calls
      for call in calls.values { call.check(now) }
      let version = self.core.runner.expiryVersion
      if exchange(&self.expiryVersion, with: version) != version {
        for call in Array(self.calls.values) { call.keepLogs() }
      }
    }
  }

  /// Has an open call checked every second, as when it waits for its client to read.
  /// Other calls are visited only after a log has begun to expire, or while this server is not a member.
  func blocked(_ call: any OpenCall) {
    blockedCalls[ObjectIdentifier(call)] = calls[ObjectIdentifier(call)]
  }

  package func closed(_ call: any OpenCall) {
    blockedCalls[ObjectIdentifier(call)] = nil
    calls[ObjectIdentifier(call)] = nil
    guard calls.isEmpty else { return }
    sweep?.cancel()
    sweep = nil
  }

  /// Notifies the clients that watch the list of servers. Call on the event loop.
  func serversChanged() {
    for case let watch as WatchServersCall in Array(calls.values) { watch.serversChanged() }
  }

  /// Ends all streams of this event loop. Accepted requests are still answered. Call on the event loop.
  package func drain() {
    isDraining = true
    for call in Array(calls.values) { call.drain() }
  }
}

/// A call that can stay open for long, such as a stream or a Consume call that waits for a record.
package protocol OpenCall: AnyObject {
  /// Called when the server stops. The call answers accepted requests, then ends with DRAINING.
  func drain()
  /// Ends the call if it must not go on. Called every second once it was blocked, and while this server is not a member.
  func check(_ now: NIODeadline)
  /// Keeps the logs that the call reads from expiring. Called within a second after any log has begun to expire when idle.
  func keepLogs()
}

extension OpenCall {
  package func keepLogs() {}
}
