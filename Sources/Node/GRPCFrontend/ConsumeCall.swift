import ClusterProtocol
import CommitLog
import GRPCWire
import GroupRunner
import LogAPI
import LogGroup
import LogState
import NIOCore
import RPC

/// One call of the gRPC method ConsumeStream or Consume. ConsumeStream sends records as fast as flow control permits,
/// then waits for new ones. Consume ends with its first message, for which it waits up to `wait_ms`.
///
/// The next message is read from the log only when at least half of the previous one was sent. So a consumer that does
/// not read occupies the memory of about one message and does not slow down others.
final class ConsumeCall: ServerCallHandler, TailWaiter, OpenCall {
  private enum Phase {
    /// A message may be sent as soon as flow control permits.
    case sending
    /// Waiting for new records at the end of the log.
    case waiting
    /// Waiting for the request, for the leader's answer to a linearizable read, or for the disk.
    case reading
    case over
  }

  private let service: LogServiceCore
  private let loop: ServiceLoop
  private let call: ServerCall
  private let isStream: Bool
  private var phase = Phase.reading
  /// The named log, as it was at the last look; nil for the default log.
  private var log: NamedLog?
  /// The runner's `logsVersion` at that look, and the offsets that could be read then.
  private var look: (version: Int, available: Range<UInt64>)?
  private var use: ReadReports.Use?
  /// Runs when this server has caught up. It has the request, whose memory must be freed when the call ends.
  private var afterCatchUp: ((Status?) -> Void)?
  /// Takes over if the request is for several logs.
  private var several: ConsumeSeveralCall?
  private var cursor = LogCursor(nextOffset: 0)
  /// Whether the start position is known. Before, `cursor` has no meaning and must not be sent to the client.
  private var hasBegun = false
  /// Whether the client does not know yet which offset its start means.
  private var owesStart = false
  private var reply: ConsumeReply?
  private var stopOffset: UInt64?
  private var lost: UInt64 = 0
  /// Where the reader resumes, until this server has reached that offset.
  private var resumed: HistoryOffset?
  private var heartbeat: HeartbeatTimer?
  /// Whether a timer ends this Consume call if no record arrives within `wait_ms`.
  private var hasWaitTimer = false
  private var hasWaited = false
  private var backpressure = Backpressure()
  private var coldReads = 0
  /// The read in progress on the reader thread.
  private var read: ReaderThread.Job?

  init(_ service: LogServiceCore, _ loop: ServiceLoop, _ call: ServerCall) {
    self.service = service
    self.loop = loop
    self.call = call
    isStream = call.shape == .serverStreaming
    if isStream { loop.opened(self) }
  }

  // MARK: - Opening

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    if let refusal = call.reserveMemory(forRequest: message) { return finish(refusal) }
    let request: ConsumeRequest
    switch ConsumeRequest.decoded(message) {
    case .failure(let status): return finish(status)
    case .success(let decoded): request = decoded
    }
    guard request.logs.isEmpty else { return handOver(request) }
    if let refusal = call.refusal(on: [LogName.meant(by: request.log)]) { return finish(refusal) }
    reply = ConsumeReply(request, limits: service.limits, isStream: isStream)
    if !isStream, request.waitMs > 0 { beginToWait(request.waitMs) }
    if isStream, request.heartbeatMs > 0 {
      owesStart = request.start != .offset
      heartbeat = HeartbeatTimer(every: request.heartbeatMs, on: call, loop.timers) { [weak self] in
        self?.sendHeartbeat()
      }
    }
    // A cursor must not be older than the last commit of its consumer.
    let mustBeCurrent = request.consistency == .linearizable || request.start == .cursor
    let needsLeader =
      mustBeCurrent || service.mayBeNew(request.log)
      || request.logID > service.runner.logs.named.lastID
    // A client that has written through this server expects to find its records here.
    guard needsLeader || service.runner.lacksAcknowledged && dependsOnEnd(request) else {
      return plan(request)
    }
    afterCatchUp = { [weak self] refusal in self?.caughtUp(request, needsLeader ? refusal : nil) }
    loop.catchUp { [weak self] refusal in self?.afterCatchUp.take()?(refusal) }
  }

  private func handOver(_ request: ConsumeRequest) {
    do throws(Status) {
      several = try ConsumeSeveralCall(request, service, loop, call)
    } catch {
      return finish(error)
    }
    release()
    several?.begin()
  }

  /// Whether a read would have another result if this server had more records now.
  private func dependsOnEnd(_ request: ConsumeRequest) -> Bool {
    guard request.stop != .end, request.start == .offset || request.start == .earliest else {
      return true
    }
    guard !isStream else { return false }
    let available = service.available(try? service.log(named: request.log))
    return max(request.offset, available.lowerBound) >= available.upperBound
  }

  private func caughtUp(_ request: ConsumeRequest, _ refusal: Status?) {
    call.runFairly { [self] in
      guard phase == .reading else { return }
      if let refusal {
        finish(refusal)
      } else if request.start == .cursor {
        findCursor(request)
      } else {
        plan(request)
      }
    }
  }

  private func findCursor(_ request: ConsumeRequest) {
    if let refusal = service.cursorRefusal(request.log, request.cursor, field: "cursor") {
      return finish(refusal)
    }
    // The response shows the cursor's position.
    let name = LogName.meant(by: request.log)
    guard call.authorization?.laterCheck(of: LogMethod.getCursor.path)(name) != false else {
      return finish(.aclDenied(subject: call.subject, action: "cursor", object: name))
    }
    do throws(Status) { log = try service.log(named: name) } catch { return finish(error) }
    let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
    Task { [runner = service.runner, id = log?.id ?? 0] in
      let cursor = await runner.cursor(named: request.cursor, of: id)
      bound.eventLoop.execute {
        guard bound.value.phase == .reading else { return }
        var request = request
        request.start = cursor == nil ? .earliest : .offset
        request.offset = cursor?.nextOffset ?? 0
        bound.value.plan(request)
      }
    }
  }

  private func beginToWait(_ milliseconds: UInt32) {
    loop.opened(self)
    call.waitsOnPurpose = true
    let longest = TimeAmount(service.limits.maxWait)
    let amount = min(.milliseconds(Int64(milliseconds)), longest)
    hasWaitTimer = true
    loop.timers.set(for: call, at: .now() + amount) { [weak self] in
      guard let self else { return }
      self.hasWaited = true
      if self.hasBegun { self.finishEmpty() }
    }
  }

  private func plan(_ request: ConsumeRequest) {
    do throws(Status) {
      // Only a server that is behind the others does not know the id.
      guard request.logID < service.runner.logs.named.nextID else { throw Status(.noLeader) }
      // With a cursor, the log is known: its position must not be used in a new log of the same name.
      if log == nil { log = try service.log(named: request.log) } else { try refresh() }
      guard request.logID == 0 || request.logID == log?.id else {
        throw Status.logDeleted(request.log)
      }
      if request.start == .offset, let history = request.history {
        resumed = HistoryOffset(request.offset, history: history)
        try checkHistory(end: end)
      }
      let plan = try ConsumePlan(request, available: available)
      stopOffset = plan.stopOffset
      lost = plan.lost
      switch plan.start {
      case .at(let offset): begin(at: offset)
      case .timestamp(let time): begin(atTime: time)
      }
    } catch {
      finish(error)
    }
  }

  private func checkHistory(end: UInt64) throws(Status) {
    guard let resumed else { return }
    try resumed.check(in: service.runner.histories, of: log?.id ?? 0, end: end)
    if resumed.offset <= end { self.resumed = nil }
  }

  private var available: Range<UInt64> { look?.available ?? service.available(log) }
  private var end: UInt64 { log == nil ? service.committedEnd : available.upperBound }

  /// Takes the named log's newest committed state.
  private func refresh() throws(Status) {
    let version = service.runner.logsVersion
    guard version != look?.version, let old = log else { return }
    guard let new = service.runner.log(id: old.id) else {
      throw .logDeleted(old.name)
    }
    log = new
    let hasSameStart = look?.available.lowerBound == new.offsets.lowerBound
    look = (version, hasSameStart ? new.offsets : service.available(new))
    if phase != .over { loop.readReports.keep(new, with: &use, by: call.subject) }
  }

  func keepLogs() {
    guard phase != .over, let id = log?.id else { return }
    loop.readReports.keep(service.runner.log(id: id), with: &use, by: call.subject)
  }

  private func begin(at offset: UInt64) {
    cursor = LogCursor(nextOffset: offset)
    hasBegun = true
    resume()
  }

  private func begin(atTime time: UInt64) {
    read = service.coldReads.run(for: call) { [service, log] _ in
      Result { () throws(CommitLogError) in try service.findOffset(at: time, in: log).offset }
    } then: { [weak self] result in
      guard let self else { return }
      switch result {
      case .failure(let error): self.finish(self.service.status(of: error))
      case .success(let offset): self.begin(at: offset)
      }
    }
  }

  // MARK: - Sending

  func readyToSend(on call: ServerCall) {
    several?.readyToSend()
    backpressure.clientHasRead()
    pump()
  }

  func recordsCommitted() {
    call.runFairly { [self] in
      guard phase == .waiting else { return }
      phase = .sending
      pump()
    }
  }

  /// Continues to send after a timestamp look-up or a read from disk.
  private func resume() {
    guard phase == .reading else { return }
    phase = .sending
    pump()
  }

  private func pump() {
    guard let reply else { return }
    let began = NIODeadline.now()
    while phase == .sending, hasCapacity() {
      do throws(Status) { try refresh() } catch { return finish(error) }
      let end = end
      do throws(Status) { try checkHistory(end: end) } catch { return finish(error) }
      let limit = min(end, stopOffset ?? end)
      if let stopOffset, cursor.nextOffset >= stopOffset { return finishEmpty() }
      let start = log?.offsets.lowerBound ?? service.runner.committedStart
      if cursor.nextOffset < start {
        return finish(.offsetTruncated(offset: cursor.nextOffset, start: start))
      }
      guard cursor.nextOffset < limit else { return wait(past: max(end, cursor.nextOffset)) }
      step(reply, limit: limit, end: end)
      if phase == .sending, loop.reader.hasTakenLong(since: began) {
        phase = .reading
        return call.runFairly { self.resume() }
      }
    }
  }

  private func hasCapacity() -> Bool {
    guard isStream else { return call.mayRespond() }
    return backpressure.allows(self, call, messageBytes: service.limits.streamMessageBytes, loop)
  }

  private func wait(past offset: UInt64) {
    guard isStream || hasWaitTimer && !hasWaited, log?.isClosed != true else {
      return finishEmpty()
    }
    // After a lost connection, a start such as "earliest" could mean a later offset.
    if owesStart { sendPosition() }
    phase = .waiting
    loop.logWaiters.wait(self, for: log?.id ?? 0, past: offset)
  }

  private func step(_ reply: ConsumeReply, limit: UInt64, end: UInt64) {
    let limits = RunBatcher.Limits(
      log: log?.parts, offset: limit,
      records: isStream && reply.isSingle ? service.limits.batchRecords : reply.maxRecords,
      bytes: reply.maxBytes)
    if let filter = reply.filter { return scan(reply, limits, filter) }
    let position = position(end: end)
    let delivery = deliveryTracer()
    do throws(CommitLogError) {
      let outcome = try loop.reader.read(
        &cursor, limits, mayBlock: coldReads >= ReaderThread.maxWarmUps
      ) { run in
        if reply.isSingle {
          reply.sendSingles(run, position, on: call)
        } else {
          reply.sendBatch(run, position, on: call)
        }
        delivery?.sent(run)
      }
      switch outcome {
      case .run:
        coldReads = 0
        sent()
      case .atEnd: wait(past: end)
      case .wouldBlock: readCold(limit: limit, reply)
      }
    } catch {
      finish(service.status(of: error))
    }
  }

  private func deliveryTracer() -> DeliveryTracer? {
    DeliveryTracer(
      service.tracer, of: log?.name ?? LogName.default, to: call.subject,
      at: call.connection.remoteAddress)
  }

  private func position(end: UInt64) -> ConsumeReply.Position {
    let (id, next) = (log?.id ?? 0, cursor.nextOffset)
    return .init(
      end: end, start: available.lowerBound, lost: lost, logID: id,
      histories: service.runner.histories,
      historyAhead: resumed?.history ?? (next > end ? service.history(before: next, of: id) : nil))
  }

  private func sent() {
    (lost, owesStart) = (0, false)
    heartbeat?.sent()
    if !isStream { finish(.ok) }
  }

  /// Reads and filters records on the scan thread, then sends the matching ones.
  private func scan(
    _ reply: ConsumeReply, _ limits: RunBatcher.Limits, _ filter: RecordFilter
  ) {
    phase = .reading
    let delivery = deliveryTracer()
    read = service.scans.run(from: cursor, limits, filter, for: call) { [weak self] part in
      guard let self, self.phase == .reading else { return }
      if let failure = part.failure { return self.finish(self.service.status(of: failure)) }
      self.cursor = part.cursor
      if !part.records.isEmpty {
        reply.send(
          part.records, next: part.cursor.nextOffset, self.position(end: self.end),
          on: self.call)
        delivery?.sent(part.records)
        self.sent()
      }
      if part.hasStopped { return self.finishEmpty() }
      self.resume()
    }
  }

  /// Reads records on the reader thread, only to bring them into the page cache: this event loop, which then reads them
  /// again, must not wait for the disk.
  private func readCold(limit: UInt64, _ reply: ConsumeReply) {
    phase = .reading
    coldReads += 1
    read = service.coldReads.run(for: call) { [service, parts = log?.parts, cursor] _ in
      service.warm(from: cursor, of: parts, below: limit, bytes: reply.maxBytes)
    } then: { [weak self] in
      self?.resume()
    }
  }

  private func sendHeartbeat() {
    // Also sends heartbeats during a long filtered scan. Otherwise the client would assume that the stream hangs.
    guard hasBegun, phase != .sending, call.bufferedBytes == 0 else { return }
    do throws(Status) { try checkHistory(end: end) } catch { return finish(error) }
    sendPosition(isStalled: phase == .waiting && service.runner.status.isStalled)
  }

  private func sendPosition(isStalled: Bool = false) {
    reply?.sendPosition(
      next: cursor.nextOffset, position(end: available.upperBound), heartbeat: isStream,
      isStalled: isStalled, on: call)
    (lost, owesStart) = (0, false)
  }

  // MARK: - Ending

  func ended(_ reason: CallEnd, on call: ServerCall) {
    several.take()?.release()
    release()
  }

  func drain() { finish(.stopping) }

  func check(_ now: NIODeadline) {
    if let refusal = service.memberRefusal { return finish(refusal) }
    backpressure.endIfStalled(call, at: now, after: service.limits.consumerStall, release: release)
    {
      .consumerStalled(nextOffset: cursor.nextOffset, after: $0)
    }
  }

  /// Ends the call when there is no record to send. This is an error for Consume, as in proglog, unless the request has
  /// a wait time, a stop position or a filter: the response then contains only the position.
  private func finishEmpty() {
    if phase == .over { return }
    guard !isStream else {
      // A client that takes heartbeats learns of the records that were skipped after the last one sent.
      if heartbeat != nil, reply?.filter != nil || lost > 0 { sendPosition() }
      return finish(.ok)
    }
    guard hasWaitTimer || stopOffset != nil || reply?.filter != nil else {
      return finish(.offsetOutOfRange(offset: cursor.nextOffset, available: available))
    }
    sendPosition()
    finish(.ok)
  }

  private func finish(_ status: Status) {
    guard release() else { return }
    call.finish(status)
  }

  /// Stops all timers and reads of the call. Returns false if the call had already ended.
  @discardableResult
  private func release() -> Bool {
    if phase == .over { return false }
    phase = .over
    (use, afterCatchUp) = (nil, nil)
    read?.cancel()
    if hasWaitTimer { loop.timers.cancel(for: call) }
    heartbeat?.stop()
    heartbeat = nil
    loop.logWaiters.stopWaiting(self, for: log?.id ?? 0)
    loop.closed(self)
    return true
  }
}
