import CommitLog
import GRPCWire
import LogAPI
import LogGroup
import Protobuf
package import NIOCore
import GroupRunner
import RPC
import Synchronization

/// The log service's state for one event loop: produce requests, the log reader, and consumers that wait for records.
///
/// Confined to its event loop, except for methods marked "any thread".
package final class ServiceLoop: @unchecked Sendable {
  package let eventLoop: any EventLoop

  /// Whether consumers on this event loop wait for records. If not, a commit does not wake the event loop.
  private let hasTailWaiters = Atomic<Bool>(false)
  private var tailWaiters: [ObjectIdentifier: any TailWaiter] = [:]
  /// Consumers that wait for a record after the next one, with the offset of that record.
  private var farWaiters: [ObjectIdentifier: (waiter: any TailWaiter, offset: UInt64)] = [:]
  /// No consumer in `farWaiters` waits for an offset below this one.
  private var nearestFarOffset = UInt64.max
  let requests: ProduceRequestReader
  /// Produce requests received in this iteration of the event loop.
  private var batch: AppendBatch?
  /// Requests of ProduceStream calls received in this iteration of the event loop. They have a batch of their own,
  /// because their responses may have to wait for earlier ones of the same stream.
  private var streamBatch: AppendBatch?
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

  init(_ eventLoop: any EventLoop, _ core: LogServiceCore) {
    self.eventLoop = eventLoop
    self.core = core
    tracer = core.tracer.map(AppendTracer.init)
    requests = ProduceRequestReader(
      .init(records: core.limits.batchRecords, headers: core.limits.headers))
    reader = RunBatcher(LogReader(log: core.runner.log))
  }

  // MARK: - Producing

  /// Adds a produce request to the current batch, or returns the status that refuses it. At the end of this event loop
  /// iteration, the requests of all connections are passed to the log together.
  ///
  /// - Parameters:
  ///   - mayForward: whether another server may get the request if this one does not lead.
  ///   - span: the span of the call, if that is traced and has only this request.
  ///   - mayBeginTrace: whether `trace.ratio` applies to the request by itself, not to its call.
  func append(
    _ request: UnsafeRawBufferPointer, for caller: any AppendCaller, isStream: Bool,
    mayForward: Bool = true, span: Span? = nil, mayBeginTrace: Bool = false
  ) -> Status? {
    if mayForward {
      if let refusal = core.memberRefusal { return refusal }
    } else if !core.runner.isLeader {
      return Status(core.runner.changeRefusal)
    }
    let batch = (isStream ? streamBatch : batch) ?? emptyBatch()
    if isStream { streamBatch = batch } else { self.batch = batch }
    do throws(ProtobufError) {
      let view = try requests.read(request)
      if let refusal = core.validator.add(view, bytes: request.count, to: batch, for: caller) {
        return refusal
      }
      tracer?.added(view, to: batch, by: caller.subject, call: span, mayBeginTrace: mayBeginTrace)
    } catch {
      return .undecodable("ProduceRequest", error)
    }
    if !isTurnScheduled {
      isTurnScheduled = true
      eventLoop.assumeIsolated().execute { self.endTurn() }
    }
    return nil
  }

  private func endTurn() {
    isTurnScheduled = false
    let now = NIODeadline.now().uptimeNanoseconds
    for batch in [batch.take(), streamBatch.take()] {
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

  // MARK: - Waiting for records

  /// Calls `waiter.recordsCommitted()` once, when the record at `offset` is committed.
  package func wait(_ waiter: any TailWaiter, past offset: UInt64) {
    if offset > core.committedEnd {
      farWaiters[ObjectIdentifier(waiter)] = (waiter, offset)
      nearestFarOffset = min(nearestFarOffset, offset)
    } else {
      tailWaiters[ObjectIdentifier(waiter)] = waiter
    }
    _ = hasTailWaiters.exchange(true, ordering: .sequentiallyConsistent)
    // A commit just before `hasTailWaiters` was set did not wake this event loop, so check for one here.
    if core.committedEnd > offset { committed() }
  }

  /// Wakes the waiting consumers. Any thread.
  package func committed() {
    guard hasTailWaiters.exchange(false, ordering: .sequentiallyConsistent) else { return }
    // Runs later, even on this event loop, because a consumer must not continue inside its own call to `wait`.
    eventLoop.execute {
      let waiters = self.tailWaiters
      self.tailWaiters.removeAll(keepingCapacity: waiters.count < 1024)
      self.wakeFarWaiters()
      for waiter in waiters.values { waiter.recordsCommitted() }
    }
  }

  private func wakeFarWaiters() {
    guard !farWaiters.isEmpty else { return }
    // Set before `committedEnd` is read, so that a commit after that read wakes this event loop again.
    _ = hasTailWaiters.exchange(true, ordering: .sequentiallyConsistent)
    let end = core.committedEnd
    guard end > nearestFarOffset else { return }
    let reached = farWaiters.filter { end > $0.value.offset }
    for id in reached.keys { farWaiters[id] = nil }
    nearestFarOffset = farWaiters.values.lazy.map(\.offset).min() ?? .max
    for (waiter, _) in reached.values { waiter.recordsCommitted() }
  }

  /// Removes a waiter whose call has ended.
  package func stopWaiting(_ waiter: any TailWaiter) {
    tailWaiters[ObjectIdentifier(waiter)] = nil
    farWaiters[ObjectIdentifier(waiter)] = nil
  }

  // MARK: - Streams that must be ended when the server stops, or when their reader stalls

  package func opened(_ call: any OpenCall) {
    calls[ObjectIdentifier(call)] = call
    guard sweep == nil else { return }
    sweep = eventLoop.scheduleRepeatedTask(initialDelay: .seconds(1), delay: .seconds(1)) {
      [weak self] _ in
      guard let self else { return }
      let now = NIODeadline.now()
      let calls = self.core.runner.isMember ? self.blockedCalls : self.calls
      for call in calls.values { call.check(now) }
    }
  }

  /// Notes that an open call waits for its client to read. Only such calls are checked, so idle ones cost nothing.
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

/// A consumer that waits for new records at the end of the log.
package protocol TailWaiter: AnyObject {
  func recordsCommitted()
}

/// A call that can stay open for long, such as a stream or a Consume call that waits for a record.
package protocol OpenCall: AnyObject {
  /// Called when the server stops. The call answers accepted requests, then ends with DRAINING.
  func drain()
  /// Ends the call if it must not go on. Called every second once it was blocked, and while this server is not a member.
  func check(_ now: NIODeadline)
}
