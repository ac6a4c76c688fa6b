import GRPCWire
import HTTP2
import Logging
import NIOCore
import Serving
import TLS

/// A client's connection to the server: TLS, HTTP/2 and the gRPC calls in one channel handler. Input is processed as it
/// arrives. All responses to it are written together, at the end of the read. All state is in one object: more objects
/// would cost memory per connection and reference counting per read.
final class ServerConnection: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  let loop: ServerLoop
  let info: ServerConnectionInfo
  let tls: TLSSession?
  /// The HTTP/2 session. nil before the TLS handshake is complete and after the connection has ended.
  var session: HTTP2Session?
  var context: ChannelHandlerContext?
  private(set) var socket: SocketWriter?
  /// The open call of a connection that has neither socket nor session.
  var bridge: BridgedCall?
  /// Index of this connection in `ServerLoop.connections`.
  var listIndex: Int?
  /// Whether the client is another server of the cluster. Set when the client is admitted.
  private(set) var isPeer = false
  /// The slot that this connection uses in `ConnectionLimit`. nil before admission, and for servers of the cluster.
  var slot: ConnectionLimit.Slot?
  /// Saves looking up the count for each call without a token.
  var callsOfCaller: OpenCalls.Count?
  /// The same for the last call with a token or password.
  var callsOfToken: (caller: any CallAuthorization, count: OpenCalls.Count?)?
  /// Whether the connection is in the loop's `HandshakeList`, a linked list. The next two properties are its links.
  var isHandshaking = false
  unowned(unsafe) var olderHandshake: ServerConnection?
  var newerHandshake: ServerConnection?

  /// Whether input is being processed. Output is then sent at the end of the read.
  private(set) var isReading = false { didSet { loop.isBusy = isReading } }
  var isFlushing = false
  /// Whether a flush is scheduled (`ServerLoop.markDirty`).
  var isDirty = false
  /// Whether the last write filled a TLS record. If so, the next output waits for the connection's turn.
  var hadLargeWrite = false
  /// Whether the connection waits for its turn to send (`LoopTurns`).
  var isWaitingToSend = false
  /// Received data that waits for the connection's turn. Meanwhile nothing more is read from the socket.
  private var waiting = CircularBuffer<ByteBuffer>(initialCapacity: 0)
  private(set) var waitingBytes = 0
  private var isReadDeferred = false
  /// What is left of a read that took too long: calls with a backlog, and decrypted input. Both come before `waiting`.
  private var waitingCalls: [ServerCall] = []
  private var unparsed: [UInt8]?
  /// Whether the connection is in the queue of `LoopTurns`.
  private var isWaitingToReceive = false
  /// Work on requests since the clock was last read, in bytes.
  @exclusivity(unchecked) private var uncheckedWork = 0
  /// Time at which the server started to close the connection; nil before.
  private(set) var closingSince: NIODeadline?
  var isClosing: Bool { closingSince != nil }

  /// Start time of the latest read. Used as the current time, to save system calls.
  var readAt = NIODeadline.now()
  let openedAt: NIODeadline
  var hasSettings = false
  /// Whether the client has sent anything. Its first bytes show whether it speaks TLS or plain text.
  private var hasInput = false
  /// The error response to a client that speaks plain HTTP; nil if it speaks TLS.
  private var plainText: PlainTextResponse?
  var speaksPlainText: Bool { plainText != nil }
  /// Time since which no call is open on this connection. Has no meaning while one is.
  var idleSince: NIODeadline
  var pingedAt: NIODeadline?
  /// Stream with an incomplete header block at the last check, or 0. `openHeaderBlockAt`: when first found.
  var openHeaderBlock: Int32 = 0
  var openHeaderBlockAt: NIODeadline
  /// What the latest ordinary request has asked for, and the revision of its header block. The next one is often the same.
  var lastPlainRequest: (revision: Int, route: ServiceRouter.Route, timeout: Duration?)?
  /// Whether a response has had `grpc-accept-encoding`.
  var hasNamedEncodings: Bool = false
  /// Objects of ended calls, to be used again for new calls.
  var spareCalls: [ServerCall] = []
  /// Buffered bytes of incomplete requests, over all calls.
  var queuedBytes = 0
  /// Bytes reserved by handlers, over all calls.
  var reservedBytes = 0
  /// Memory in bytes that the connection has reserved from the memory budget.
  var leasedBytes = 0
  /// Whether the memory budget has refused more memory to this connection since the last tick.
  var isRefusedMemory = false
  /// Identifies the connection in the memory budget. nil before admission and after the connection has ended.
  var account: MemoryBudget.Account?
  /// Bytes of large responses that the client has not received yet, over all calls.
  var undeliveredBytes = 0
  /// Whether there are calls that may respond only after the client has received earlier responses.
  var hasWaitingResponses = false
  /// Whether there were calls whose authorization ends at a certain time, as that of an access token does.
  var hasEndingRights = false
  var drainState = DrainState.serving
  var deadlineTimer: Scheduled<Void>?
  var deadlineTimerAt = NIODeadline.distantFuture

  enum DrainState {
    case serving
    /// The first GOAWAY was sent, with a PING. New calls are accepted until the PING is acknowledged or 1 s has passed.
    case announced(at: NIODeadline)
    /// The final GOAWAY was sent. New calls are refused.
    case refusing
  }

  convenience init(_ loop: ServerLoop, remoteAddress: String) throws(TLSError) {
    let tls: TLSSession? = try loop.tls.map { context throws(TLSError) in
      try TLSSession(context, role: .server, peer: remoteAddress)
    }
    self.init(loop, remoteAddress: remoteAddress, tls: tls)
  }

  init(_ loop: ServerLoop, remoteAddress: String, tls: TLSSession?) {
    self.loop = loop
    openedAt = .now()
    idleSince = openedAt
    openHeaderBlockAt = openedAt
    info = ServerConnectionInfo(
      eventLoop: loop.eventLoop, remoteAddress: remoteAddress)
    self.tls = tls
  }

  // MARK: - Channel events

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    socket = SocketWriter(context.channel)
  }

  func channelActive(context: ChannelHandlerContext) {
    guard loop.add(self) else {
      startClosing()
      context.close(promise: nil)
      return
    }
    if tls == nil { admit() }
    flush()
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let bytes = unwrapInboundIn(data)
    guard !isWaitingToReceive, isPeer || loop.turns.hasTimeForInput() else { return wait(bytes) }
    guard isPeer, !loop.isBusy else { return receive(bytes) }
    // What a server's message causes, such as the response to a write, does not wait for the other sockets.
    loop.tickQueue.runAdded {
      receive(bytes)
      isReading = false
    }
  }

  private func receive(_ bytes: ByteBuffer) {
    isReading = true
    loop.statistics.endTime = nil
    readAt = .now()
    pingedAt = nil
    guard !isClosing else { return }
    bytes.withUnsafeReadableBytes { feed($0) }
  }

  private func wait(_ bytes: ByteBuffer) {
    guard !isClosing else { return }
    waitToReceive()
    waiting.append(bytes)
    waitingBytes += bytes.readableBytes
  }

  private func waitToReceive() {
    if !exchange(&isWaitingToReceive, with: true) { loop.turns.waitToReceive(self) }
  }

  func waitForTurn(_ call: ServerCall) {
    waitingCalls.append(call)
    waitToReceive()
  }

  /// The clock is read after this much work, in bytes of messages. A message and a header block count as the next two.
  private static let workPerCheck = 16 << 10
  private static let workOfMessage = 128
  static let workOfHeaders = 1 << 10

  /// Counts a message of this size. Returns false if it has to wait for a later turn of the event loop.
  @inline(__always)
  func hasTime(for bytes: Int) -> Bool { countsWithoutCheck(bytes) || hasTimeByClock(for: bytes) }

  /// The usual case of `hasTime`. It calls nothing, so a caller need not retain the connection.
  @inline(__always)
  func countsWithoutCheck(_ bytes: Int) -> Bool {
    uncheckedWork += bytes + Self.workOfMessage
    return uncheckedWork < Self.workPerCheck
  }

  func hasTimeByClock(for bytes: Int) -> Bool {
    guard isPeer || !loop.turns.isInputOverdue() else { return false }
    uncheckedWork = bytes
    return true
  }

  /// Processes the oldest input that waits. Called when the connection's turn comes.
  func receiveWaiting() {
    isWaitingToReceive = false
    if bridge != nil { waitingCalls.popLast()?.takeTurn() }
    guard let context else { return }
    isReading = true
    loop.statistics.endTime = nil
    if !waitingCalls.isEmpty {
      let call = waitingCalls.removeFirst()
      call.takeTurn()
    } else if let plain = unparsed.take() {
      waitingBytes -= plain.count
      plain.withUnsafeBytes { parse($0) }
    } else if let bytes = waiting.popFirst() {
      waitingBytes -= bytes.readableBytes
      receive(bytes)
    }
    isReading = false
    flush()
    if !waitingCalls.isEmpty || unparsed != nil || !waiting.isEmpty {
      waitToReceive()
    } else if isReadDeferred {
      isReadDeferred = false
      context.read()
    }
  }

  func read(context: ChannelHandlerContext) {
    if isWaitingToReceive { isReadDeferred = true } else { context.read() }
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    isReading = false
    flush()
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable { flush() }
  }

  func channelInactive(context: ChannelHandlerContext) { tearDown() }

  func handlerRemoved(context: ChannelHandlerContext) {
    tearDown()
    self.context = nil
    socket = nil
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    logClosing("\(error)")
    context.close(promise: nil)
  }

  // MARK: - Input

  private func feed(_ bytes: UnsafeRawBufferPointer) {
    guard let tls else { return receive(bytes) }
    if !hasInput {
      hasInput = true
      if let answer = PlainTextResponse(to: bytes) { startPlainTextResponse(answer) }
    }
    if plainText != nil { return finishPlainTextResponse(bytes) }
    let wasEstablished = tls.isEstablished
    do throws(TLSError) {
      try tls.receive(bytes, scratch: loop.scratch) { plain in
        if !wasEstablished, session == nil { admit() }
        receive(plain)
      }
      if !wasEstablished, tls.state == .established, session == nil { admit() }
    } catch {
      if wasEstablished { cutOff("\(error)") } else { refuse("\(error)") }
    }
    if case .closedByPeer = tls.state { close(nil) }
  }

  private func receive(_ plain: UnsafeRawBufferPointer) {
    guard session != nil, !isClosing else { return }
    loop.statistics.receivedBytes += UInt64(plain.count)
    guard unparsed != nil else { return parse(plain) }
    unparsed?.append(contentsOf: plain)
    waitingBytes += plain.count
  }

  private func parse(_ plain: UnsafeRawBufferPointer) {
    guard let session, !isClosing else { return }
    do throws(HTTP2Error) {
      try session.receive(plain, now: readAt.uptimeNanoseconds)
      guard let position = session.pausedAt else { return }
      unparsed = Array(UnsafeRawBufferPointer(rebasing: plain[position...]))
      waitingBytes += plain.count - position
      waitToReceive()
    } catch {
      cutOff("\(error)")
    }
  }

  /// Called after the TLS handshake, before any request: checks the client's certificate and the connection limit.
  private func admit() {
    guard !isClosing else { return }
    if tls != nil { loop.statistics.handshakes += 1 }
    info.identity = tls?.peerIdentity
    info.externalHosts = tls?.externalHosts
    isPeer = loop.configuration.isPeer(info)
    // If certificates were reloaded during the handshake, this client's may no longer be accepted.
    if let current = loop.tls, tls?.context !== current { recheckRights(by: current) }
    guard !isClosing else { return }
    guard loop.admit(self) else { return close(nil) }
    openAccount()
    do throws(HTTP2Error) {
      var settings: HTTP2Settings = loop.configuration.http2
      // Servers limit what they send each other, and must not wait for a window to grow after an election.
      if isPeer { settings.streamWindow = ReceiveWindow.maxBytes }
      let session = try HTTP2Session(
        role: .server, settings: settings, pool: loop.pool, windows: isPeer ? nil : loop.windows)
      session.delegate = self
      self.session = session
      drainIfOutdated()
    } catch {
      close("\(error)")
    }
  }

  // MARK: - Closing

  /// Discards further input. `tick` closes the connection if the client does not read the remaining output.
  func startClosing() { if !isClosing { closingSince = .now() } }

  /// Closes the connection of a client that has exceeded a limit or broken the protocol, and logs that for operators.
  func cutOff(_ reason: String) {
    if !isClosing { loop.logRefusal(self, reason) }
    // That line is left out in a flood. The one at level debug is not.
    close(reason)
  }

  /// Closes the connection after pending output was sent, such as a GOAWAY or a TLS alert.
  func close(_ reason: String?) {
    guard !isClosing else { return }
    startClosing()
    if let reason { logClosing(reason) }
    needsFlush()
  }

  /// Closes the connection if `context` rejects the client's certificate. Open calls end with UNAVAILABLE, so that the
  /// client reconnects and learns the reason from the TLS handshake.
  func recheckRights(by context: TLSContext) {
    guard !isClosing, let tls, tls.state == .established || tls.state == .closedByPeer,
      let reason = tls.recheckPeer(by: context)
    else { return }
    closeUnauthorized("\(reason)")
  }

  /// Closes the connection because the client's certificate has expired or is no longer accepted.
  func closeUnauthorized(_ reason: String) {
    loop.configuration.logger?.warning(
      "a connection is closed, because its client certificate is no longer valid",
      metadata: ["peer": "\(info.remoteAddress)", "reason": "\(reason)"])
    stopWithTimeout()
  }

  /// Closes the connection because `ConnectionLimit` has given its slot to another client.
  func evict() {
    guard !isClosing else { return }
    loop.logRefusal(self, "limits.connections is reached, and this client has the most connections")
    stopWithTimeout()
  }

  private func stopWithTimeout() {
    stop()
    // A client that does not read its last responses is disconnected after `drainTimeout`.
    loop.eventLoop.assumeIsolated().scheduleTask(in: Self.drainTimeout) {
      if self.context != nil { self.abandon() }
    }
  }

  /// Time for a client to read its last responses after its connection was evicted or its certificate became invalid.
  private static let drainTimeout = TimeAmount.seconds(2)

  /// Closes the connection of a client that failed the TLS handshake. Unlike `close`, logs the reason for operators.
  private func refuse(_ reason: String) {
    guard !isClosing else { return }
    loop.statistics.failedHandshakes += 1
    loop.logRefusal(self, reason)
    close(nil)
  }

  /// Starts the response to a client that speaks plain HTTP instead of TLS.
  private func startPlainTextResponse(_ answer: PlainTextResponse) {
    guard let socket, !isClosing else { return }
    loop.logRefusal(self, "it speaks \(answer.what), not TLS")
    plainText = answer
    socket.send(ByteBuffer(bytes: answer.opening))
  }

  /// Sends the rest of the error response and closes the output side. Input is still read for a while: unread input
  /// would cause a TCP reset, and the client could lose the response.
  private func finishPlainTextResponse(_ bytes: UnsafeRawBufferPointer) {
    guard let context, !isClosing, let rest = plainText?.receive(bytes) else { return }
    startClosing()
    socket?.send(ByteBuffer(bytes: rest))
    context.close(mode: .output, promise: nil)
  }

  func logClosing(_ reason: String) {
    loop.configuration.logger?.debug(
      "a connection is closed",
      metadata: ["peer": "\(info.remoteAddress)", "reason": "\(reason)"])
  }

  /// Ends all calls and frees the connection's memory. May be called repeatedly.
  func tearDown() {
    loop.remove(self)
    deadlineTimer?.cancel()
    deadlineTimer = nil
    startClosing()
    spareCalls = []
    waiting = CircularBuffer(initialCapacity: 0)
    (waitingCalls, unparsed) = ([], nil)
    waitingBytes = 0
    endLease()
    guard let session else { return }
    self.session = nil
    session.delegate = nil
    session.forEachStream { stream in
      guard let pointer = stream.context else { return }
      stream.context = nil
      Unmanaged<ServerCall>.fromOpaque(pointer).takeRetainedValue().closed(.connectionLost)
    }
  }
}
