import ClusterProtocol
import CommitLog
import GRPCWire
import GroupRunner
import LogAPI
import LogGroup
import LogState
import NIOCore
import RPC

/// A ConsumeStream call for several logs, whose records it sends in the order of their commits. The scan thread reads the
/// next ones when at least half of a message is sent, so a consumer that does not read slows down no other.
final class ConsumeSeveralCall: TailWaiter, OpenCall {
  private let service: LogServiceCore
  private let loop: ServiceLoop
  private let call: ServerCall
  private var scan: OrderScan
  /// Nil until the start is known.
  private var position: OrderPosition?
  /// By the rules of the last step. Nil until the start is known.
  private var permitted: PermittedLogs?
  /// The history in the request's position, until this server has reached that position.
  private var uncheckedHistory: UInt64?
  /// The last entry to read.
  private var last = UInt64.max
  private var read: ReaderThread.Job?
  private var heartbeat: HeartbeatTimer?
  private var backpressure = Backpressure()
  /// Of the logs that the request names. A reader of a prefix would keep all logs with it from expiring.
  private var uses: [String: ReadReports.Use] = [:]
  private var isWaiting = false
  private var isOver = false

  init(
    _ request: ConsumeRequest, _ service: LogServiceCore, _ loop: ServiceLoop, _ call: ServerCall
  ) throws(Status) {
    try Self.validate(request, isStream: call.shape == .serverStreaming)
    self.service = service
    self.loop = loop
    self.call = call
    scan = OrderScan(
      core: service, request: request,
      reply: ConsumeReply(request, limits: service.limits, isStream: true),
      selection: try LogSelection(request.logs), subject: call.subject,
      address: call.connection.remoteAddress)
    if let refusal = call.refusal(on: scan.selection.names.sorted()) { throw refusal }
    if !request.position.isEmpty {
      scan.resumed = try OrderPosition(request.position, service.runner.identity)
      uncheckedHistory = OrderPosition.history(in: request.position)
    }
  }

  private static func validate(_ request: ConsumeRequest, isStream: Bool) throws(Status) {
    guard isStream else { throw .invalid("logs", "only ConsumeStream reads several logs") }
    for (field, isInvalid) in [
      ("log", !request.log.isEmpty), ("log_id", request.logID != 0),
      ("offset", request.offset != 0),
      ("cursor", !request.cursor.isEmpty), ("key_filter", !request.keyFilter.isEmpty),
      ("omit_values", request.omitValues),
    ] where isInvalid {
      throw .invalid(field, "cannot be combined with `logs`")
    }
    for (field, isValid, valid) in [
      (
        "start", [.offset, .earliest, .next, .timestamp].contains(request.start),
        "START_EARLIEST, START_NEXT or START_TIMESTAMP"
      ),
      ("stop", [.never, .end].contains(request.stop), "STOP_NEVER or STOP_END"),
      (
        "on_truncated", [.fail, .earliest].contains(request.onTruncated),
        "ON_TRUNCATED_FAIL or ON_TRUNCATED_EARLIEST"
      ),
      (
        "consistency", [.local, .linearizable].contains(request.consistency),
        "READ_LOCAL or READ_LINEARIZABLE"
      ),
    ] where !isValid {
      throw .invalid(field, "with `logs`, it must be \(valid)")
    }
  }

  func begin() {
    loop.opened(self)
    let hasUnknownLog = scan.selection.names.contains(where: service.mayBeNew)
    // A server that is behind would find the wrong end, or a log that has been created again since.
    let mustReachPosition = scan.request.stop == .end || scan.selection.hasExactName
    let needsLeader =
      scan.request.consistency == .linearizable || mustReachPosition && isBehindPosition
      || hasUnknownLog && !skips
    guard needsLeader || hasUnknownLog || service.runner.lacksAcknowledged else {
      return findStart()
    }
    loop.catchUp { [weak self] refusal in
      guard let self, !self.isOver else { return }
      if let refusal, needsLeader { self.finish(refusal) } else { self.findStart() }
    }
  }

  /// A consumer that goes on, and skips what is deleted, may name a log that no longer exists.
  private var skips: Bool { scan.resumed != nil && scan.request.onTruncated != .fail }

  /// Whether the consumer has seen entries that this server has not applied.
  private var isBehindPosition: Bool {
    scan.resumed?.lastSeen ?? 0 > service.runner.logs.index
  }

  /// Ends the call if the consumer has seen entries that were given up. Returns whether it goes on.
  private func checkHistory(in logs: CommittedLogs) -> Bool {
    guard let held = uncheckedHistory, let seen = scan.resumed?.lastSeen else { return true }
    let isReached = seen <= logs.index
    if isReached { uncheckedHistory = nil }
    if Histories.isAbandoned(held, own: logs.histories.id(ofEntry: seen), isReached: isReached) {
      finish(.positionMismatch)
    }
    return !isOver
  }

  /// Which logs the caller may consume by the current rules. The result may be used on any thread.
  private var rights: ObjectRights { call.authorization?.rights(of: call.path) ?? .all }

  private func findStart() {
    let logs = service.runner.logs
    guard checkHistory(in: logs) else { return }
    for name in scan.selection.names.sorted() where !LogName.isDefault(name) {
      if let log = logs.named[name] {
        scan.required.append((log.id, name))
        loop.readReports.keep(log, with: &uses[name], by: call.subject)
      } else if !skips {
        return finish(.noSuchLog(name, field: "logs"))
      }
    }
    if scan.request.stop == .end { last = logs.index }
    read = service.scans.inOrder(for: call) { [scan, rights] reader in
      Result { () throws(Status) -> (OrderPosition, PermittedLogs) in
        let permitted = PermittedLogs(scan.selection, rights)
        return (try scan.start(reader, permitted), permitted)
      }
    } then: { [weak self] result in
      guard let self, !self.isOver else { return }
      self.read = nil
      switch result {
      case .failure(let status): self.finish(status)
      case .success((let position, let permitted)):
        self.permitted = permitted
        self.start(at: position)
      }
    }
  }

  func keepLogs() {
    call.runFairly { [self] in
      guard !isOver else { return }
      let logs = service.runner.logs.named
      for name in scan.selection.names {
        loop.readReports.keep(logs[name], with: &uses[name], by: call.subject)
      }
    }
  }

  private func start(at position: OrderPosition) {
    self.position = position
    if scan.request.heartbeatMs > 0 {
      heartbeat = HeartbeatTimer(every: scan.request.heartbeatMs, on: call, loop.timers) {
        [weak self] in
        if self?.call.bufferedBytes == 0 { self?.sendPosition() }
      }
      // Without this, a consumer that starts at the end could not go on there if it lost the connection now.
      sendPosition()
    }
    pump()
  }

  // MARK: - Sending

  func readyToSend() {
    backpressure.clientHasRead()
    pump()
  }

  func recordsCommitted() {
    call.runFairly { [self] in
      isWaiting = false
      pump()
    }
  }

  private func pump() {
    guard !isOver, !isWaiting, read == nil, let position, let permitted else { return }
    guard position.index <= last else {
      if heartbeat != nil { sendPosition() }
      return finish(.ok)
    }
    guard backpressure.allows(self, call, messageBytes: service.limits.streamMessageBytes, loop)
    else { return }
    let logs = service.runner.logs
    guard checkHistory(in: logs) else { return }
    guard position.neededIndex <= logs.index else {
      guard position.index <= logs.index || !areAllClosed(in: logs.named) else {
        last = logs.index
        return pump()
      }
      isWaiting = true
      return loop.logWaiters.wait(self, for: LogWaiters.anyLog, past: position.neededIndex)
    }
    read = service.scans.inOrder(for: call) {
      [scan, rights, last] reader -> (OrderScan.Step, PermittedLogs) in
      let current = permitted.updated(to: rights)
      return (scan.step(from: position, through: last, reader, current, former: permitted), current)
    } then: { [weak self] result in
      guard let self, !self.isOver else { return }
      let (step, current) = result
      self.permitted = current
      for message in step.messages { message.withUnsafeBytes { self.call.send($0) } }
      if !step.messages.isEmpty { self.heartbeat?.sent() }
      self.position = step.position
      self.read = nil
      if let failure = step.failure { self.finish(failure) } else { self.pump() }
    }
  }

  /// Whether the consumer can get no further records.
  private func areAllClosed(in logs: LogTable) -> Bool {
    scan.selection.prefixes.isEmpty
      && scan.selection.names.allSatisfy { logs[$0]?.settings.isClosed == true }
  }

  private func sendPosition() {
    guard checkHistory(in: service.runner.logs) else { return }
    var response = ConsumeResponse()
    response.heartbeat = true
    response.position =
      uncheckedHistory == nil ? position?.token(service.runner) ?? [] : scan.request.position
    response.stalled = isWaiting && service.runner.status.isStalled
    call.send(response)
  }

  // MARK: - Ending

  func drain() { finish(.stopping) }

  func check(_ now: NIODeadline) {
    if let refusal = service.memberRefusal { return finish(refusal) }
    backpressure.endIfStalled(call, at: now, after: service.limits.consumerStall, release: release)
    {
      Status(
        .aborted, "the client read nothing for \($0): resume at the last position",
        reason: "CONSUMER_STALLED")
    }
  }

  private func finish(_ status: Status) {
    if release() { call.finish(status) }
  }

  /// Stops all timers and reads of the call. Returns false if the call had already ended.
  @discardableResult
  func release() -> Bool {
    if isOver { return false }
    isOver = true
    uses = [:]
    read?.cancel()
    heartbeat.take()?.stop()
    loop.logWaiters.stopWaiting(self, for: LogWaiters.anyLog)
    loop.closed(self)
    return true
  }
}
