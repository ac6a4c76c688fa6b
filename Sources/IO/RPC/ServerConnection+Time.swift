import HTTP2
import Logging
import NIOCore
import Synchronization
import TLS

extension ServerConnection {
  // MARK: - Deadlines

  /// Sets the deadline timer to `deadline`, unless it fires earlier already. One timer serves all calls of a
  /// connection. It is not changed when calls end.
  func armDeadline(_ deadline: NIODeadline?) {
    guard let deadline, deadline < deadlineTimerAt, let context else { return }
    deadlineTimer?.cancel()
    deadlineTimerAt = deadline
    deadlineTimer = context.eventLoop.assumeIsolated().scheduleTask(deadline: deadline) {
      self.deadlineTimer = nil
      self.deadlineTimerAt = .distantFuture
      // Callers take turns, because thousands of calls may have the same deadline.
      self.loop.turns.run(for: self.info.caller) { self.endLateCalls(.now()) }
    }
  }

  /// When a call's deadline has passed, the client has this long to read earlier responses. Then the stream is reset.
  private static let lateTimeout = TimeAmount.seconds(1)

  private func endLateCalls(_ now: NIODeadline) {
    var next: NIODeadline?
    forEachCall { call, stream in
      guard let deadline = call.deadline else { return }
      if call.isOpen, deadline <= now { call.deadlinePassed() }
      let end = call.isOpen ? deadline : deadline + Self.lateTimeout
      if end <= now { reset(stream) } else { next = min(next ?? end, end) }
    }
    armDeadline(next.map { max($0, now + .milliseconds(1)) })
  }

  // MARK: - Once a second

  /// Checks timeouts and the client's certificate. Called once a second. `today`: the current time in seconds since
  /// 1970.
  func tick(_ now: NIODeadline, today: Int64) {
    let limits = loop.configuration
    settleLease()
    if let closingSince {
      // `keepaliveTimeout` also limits how long a closing connection waits for the client to read the last output.
      if now - closingSince > limits.keepaliveTimeout { abandon() }
      return
    }
    if !hasSettings, now - openedAt > limits.handshakeTimeout {
      return cutOff("no HTTP/2 SETTINGS frame within \(limits.handshakeTimeout)")
    }
    if let pingedAt, now - pingedAt > limits.keepaliveTimeout {
      logClosing("no answer to a PING")
      return abandon()
    }
    guard let session, hasSettings else { return }
    updateIdleness(session)
    if let identity = info.identity, identity.notAfter < today {
      return closeUnauthorized("the certificate expired while the client was connected")
    }
    if hasStalledHeaderBlock(session, now) {
      return cutOff("a header block was incomplete for \(limits.handshakeTimeout)")
    }
    if pingedAt == nil, now - readAt > limits.keepaliveInterval {
      pingedAt = now
      session.ping(0)
      needsFlush()
    }
    if hasEndingRights { forEachCall { call, _ in call.recheckEndedRights(today: today) } }
    resetStalledResponses(now)
    if case .announced(let at) = drainState, now - at > .seconds(1) { refuseNewCalls() }
    if session.streamCount == 0, now - idleSince > limits.idleTimeout { drain() }
    closeWhenDrained()
  }

  /// Frees the spare call objects of an idle connection, and marks its slot as idle for `ConnectionLimit`.
  private func updateIdleness(_ session: HTTP2Session) {
    let isIdle = session.streamCount == 0
    if isIdle { spareCalls = [] }
    slot?.isIdle.store(isIdle, ordering: .relaxed)
  }

  /// Whether a header block has been incomplete for longer than `handshakeTimeout`. Well-behaved clients send a block
  /// without a pause, because no other frame may come in between (RFC 9113 section 6.10).
  private func hasStalledHeaderBlock(_ session: HTTP2Session, _ now: NIODeadline) -> Bool {
    let stream = session.openHeaderBlock
    guard stream != 0, stream == openHeaderBlock else {
      openHeaderBlock = stream
      openHeaderBlockAt = now
      return false
    }
    return now - openHeaderBlockAt > loop.configuration.handshakeTimeout
  }

  /// Closes the connection at once and drops queued output.
  func abandon() {
    tearDown()
    context?.close(promise: nil)
  }

  // MARK: - Draining

  /// Starts a graceful shutdown: asks the client to use another connection, and closes this one after its last call.
  func drain() {
    guard case .serving = drainState else { return }
    guard let session else { return close("draining") }
    drainState = .announced(at: .now())
    session.announceShutdown()
    session.ping(1)
    needsFlush()
  }

  /// Asks another server to connect anew if it knows this one by an earlier certificate. Otherwise it would cut the
  /// connection, with writes in flight, once that certificate is revoked.
  func drainIfOutdated() {
    guard isPeer, session != nil, tls?.context.certificate != loop.tls?.certificate else { return }
    drain()
  }

  func refuseNewCalls() {
    drainState = .refusing
    session?.goAway()
    needsFlush()
    closeWhenDrained()
  }

  /// Closes a draining connection after its last call. `leaving`: ended streams that the session still counts.
  func closeWhenDrained(leaving: Int = 0) {
    guard case .refusing = drainState, let session, session.streamCount == leaving else { return }
    close(nil)
  }

  /// Ends all open calls, then closes the connection.
  func stop() {
    forEachCall { call, _ in call.stop() }
    session?.goAway()
    close("stopping")
  }
}
