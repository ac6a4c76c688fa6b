import AccessGate
import Glibc
import GroupCoordinator
import KafkaWire
import LogOperations
import NIOCore
import RPC
import Synchronization
import TLS
import TransactionOperations

/// A client's connection: starts its requests, and sends their responses in the same order.
///
/// Events only change the queues and call `advance`, so no handler runs inside another. The socket is read only while no
/// complete request waits.
final class KafkaConnection: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private enum Phase {
    case serving
    /// Open calls are answered; input is discarded.
    case finishing
    /// All is sent; see `PortLimits.linger`.
    case lingering
    case closed
  }

  let port: PortLoop
  let address: String
  let localPort: Int
  let session: ClientSession
  let memory: ConnectionMemory
  /// Lets the coordinators recognize a request that was delayed on an abandoned connection.
  private(set) var stamp: ConnectionStamp = ConnectionStamp()
  /// The client's name for limits: that of its credentials or, without any, its host.
  private(set) var callerName: String
  private(set) var lastActive = NIODeadline.now()
  /// As the kernel has measured it in the TCP handshake.
  private(set) var roundTrip: TimeAmount = .zero
  private let connected = NIODeadline.now()
  let tls: TLSSession?
  private var context: ChannelHandlerContext?
  private var phase = Phase.serving
  /// The transactional id of the last AddOffsetsToTxn.
  private var addedOffsets: String?
  /// From ApiVersions.
  private var clientID: String?
  /// Whether the client has only asked about the cluster, as librdkafka does when it connects.
  private var isSpare: Bool = true
  /// Whether the client has sent records or offsets.
  private var isWriter: Bool = false
  /// Checks a password. No request starts meanwhile.
  private var login: Task<Void, Never>?

  /// Data moves through these four queues in order.
  private var received = CircularBuffer<ByteBuffer>(initialCapacity: 4)
  private var frames: FrameQueue
  private var calls = CircularBuffer<AnyKafkaCall>(initialCapacity: 4)
  private var output: OutputQueue

  private var states: [ObjectIdentifier: any KafkaConnectionState] = [:]
  /// The start of the write that the kernel has not taken yet.
  private var writingSince: NIODeadline?
  private var isReadPaused = false
  private var hasInputEnded = false
  /// Whether `work` is running or scheduled.
  private var isAdvancing = false

  init(_ channel: any Channel, _ port: PortLoop) throws {
    let address = ServerConnectionInfo.address(of: channel)
    self.port = port
    self.address = address
    localPort = channel.localAddress?.port ?? 0
    callerName = ServerConnectionInfo.host(in: address)
    tls = try port.tls.map { try TLSSession($0, role: .server, peer: address) }
    session = ClientSession(port.configuration.gate, tls, host: callerName)
    memory = ConnectionMemory(port.configuration.memory)
    frames = FrameQueue(memory)
    output = OutputQueue(memory)
  }

  var isEstablished: Bool { session.isTrusted && (session.isInUse || session.name != nil) }

  // MARK: - Channel events

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }

  func channelActive(context: ChannelHandlerContext) {
    openAccount()
    port.add(self)
    if let loop = port.routes?.loop { stamp = loop.core.transactions.stampConnection() }
    (context.channel as? any SocketOptionProvider)?.getTCPInfo().assumeIsolated().whenSuccess {
      self.roundTrip = .microseconds(Int64($0.tcpi_rtt))
    }
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard phase == .serving else { return }
    let bytes = unwrapInboundIn(data)
    port.log.receivedBytes.add(bytes.readableBytes, ordering: .relaxed)
    memory.count(bytes.readableBytes)
    received.append(bytes)
    port.turns.notePoll()
    advance()
  }

  func read(context: ChannelHandlerContext) {
    isReadPaused = hasWaitingInput
    if !isReadPaused { context.read() }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard event as? ChannelEvent == .inputClosed else { return }
    hasInputEnded = true
    advance()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { close(nil) }
  func channelInactive(context: ChannelHandlerContext) { end() }

  func handlerRemoved(context: ChannelHandlerContext) {
    end()
    self.context = nil
  }

  // MARK: - For calls

  func opened(_ call: AnyKafkaCall) {
    calls.append(call)
    if call.api != .metadata, call.api != .findCoordinator { isSpare = false }
    if call.api == .produce || call.api == .offsetCommit { isWriter = true }
  }

  /// Call before the answer to AddOffsetsToTxn.
  func awaitOffsets(of name: String) {
    if let addedOffsets { port.awaitedOffsets.forget(addedOffsets, on: stamp.number) }
    addedOffsets = name
    port.awaitedOffsets.expect(name, on: stamp.number, of: client, at: .now())
  }

  func state<State: KafkaConnectionState>(_ make: () -> State) -> State {
    if let known = states[ObjectIdentifier(State.self)] as? State { return known }
    let new = make()
    if phase != .closed { states[ObjectIdentifier(State.self)] = new }
    return new
  }

  /// Runs later, so that calls which end together share one write.
  func advanceSoon() {
    guard !exchange(&isAdvancing, with: true) else { return }
    port.eventLoop.assumeIsolatedUnsafeUnchecked().execute(awaitTurn)
  }

  // MARK: - Moving data

  private var hasWaitingInput: Bool {
    phase == .serving && (!received.isEmpty || frames.first != nil)
  }

  private func advance() { if !exchange(&isAdvancing, with: true) { awaitTurn() } }
  private func awaitTurn() { port.turns.run(for: callerName, work) }

  private func work() {
    let turnEnd = NIODeadline.now() + PortLimits.turn
    do {
      while try step() {
        lastActive = .now()
        guard lastActive > turnEnd else { continue }
        _ = try write()
        return awaitTurn()
      }
    } catch {
      close(error)
    }
    if phase == .serving, calls.isEmpty, writingSince == nil {
      for state in states.values { state.idle() }
    }
    isAdvancing = false
    closeIfDone()
    if isReadPaused, !hasWaitingInput {
      isReadPaused = false
      frames.restartClock()
      context?.read()
    }
  }

  /// Returns false if there is nothing to do.
  private func step() throws(CloseReason) -> Bool {
    if calls.first?.isOver == true {
      // Credentials that end during a call look like missing rights in its response, and clients give up on those.
      try checkCredentials()
      output.append(calls.removeFirst().takeOutput())
    } else if phase == .serving, let frame = frames.first, mayStartNext {
      frames.removeFirst()
      try start(frame)
    } else if phase == .serving, frames.first == nil, let bytes = received.popFirst() {
      memory.count(-bytes.readableBytes)
      if let reason = bytes.withUnsafeReadableBytes(decrypt) { throw reason }
      updateCallerName()
    } else {
      return try write()
    }
    return true
  }

  /// A user that replaces its own password still gets the answer.
  private func checkCredentials() throws(CloseReason) {
    if calls.first?.api != .alterUserScramCredentials { try session.check(by: port.tls) }
  }

  private func decrypt(_ bytes: UnsafeRawBufferPointer) -> CloseReason? {
    var failure: CloseReason?
    func deliver(_ plain: UnsafeRawBufferPointer) {
      guard failure == nil else { return }
      do { try frames.append(plain) { session.isTrusted } } catch { failure = error }
    }
    guard let tls else {
      deliver(bytes)
      return failure
    }
    let isFirst = tls.state == .handshaking
    do { try tls.receive(bytes, scratch: port.scratch, deliver) } catch {
      let hint = "the client does not use TLS: set its security.protocol to SSL or SASL_SSL"
      return CloseReason(.tls, isFirst && bytes.starts(with: [0, 0]) ? hint : "\(error)")
    }
    if tls.state == .closedByPeer { hasInputEnded = true }
    return failure
  }

  private var isProduceNext: Bool { frames.first?.starts(with: [0, 0]) ?? false }

  private var mayStartNext: Bool {
    guard login == nil, output.byteCount < PortLimits.writeBytes else { return false }
    guard let last = calls.last else { return true }
    return isProduceNext && last.api == .produce && calls.count < PortLimits.pipelinedRequests
      && memory.usedBytes < PortLimits.pipelinedBytes && !memory.isScarce
      && !calls.contains { $0.holdsLaterRequests }
  }

  private func start(_ frame: [UInt8]) throws(CloseReason) {
    try session.check(by: port.tls)
    if session.awaitsBareMessage { return send(Negotiation(bare: frame, session), since: .now()) }
    var reader = KafkaReader(frame)
    let header: RequestHeader
    do {
      let started = NIODeadline.now()
      header = try RequestHeader(from: &reader)
      if header.api == .apiVersions { clientID = header.clientId }
      if let answer = try Negotiation(header, &reader, session) {
        return send(answer, since: started)
      }
    } catch {
      throw CloseReason(.malformed, "a request is malformed: \(error)")
    }
    guard let api = header.api, let route = port.routes?[header] else {
      let name = header.api?.name ?? "the request with the key \(header.apiKey)"
      throw CloseReason(.unsupported, "version \(header.apiVersion) of \(name) is not supported")
    }
    try session.use()
    do { try route(header, &reader, self) } catch {
      throw CloseReason(.malformed, "a \(api.name) request is malformed: \(error)")
    }
  }

  private func send(_ answer: Negotiation, since started: NIODeadline) {
    if let check = answer.pending {
      let verdict = port.eventLoop.makePromise(of: SASLStep.Verdict.self)
      login = Task { verdict.succeed(await check()) }
      return verdict.futureResult.assumeIsolated().whenSuccess { [self] in
        login = nil
        guard phase == .serving else { return }
        var answer: Negotiation = answer
        answer.complete($0, session)
        send(answer, since: started)
        advance()
      }
    }
    if let api = answer.header?.api {
      port.log.ended(api, session.caller?.subject ?? "", at: address, took: .now() - started)
    }
    memory.count(answer.response.reduce(0) { $0 + $1.count })
    output.append(answer.response)
    guard let failure = answer.failure else { return updateCallerName() }
    port.log.closed(
      address, of: session.caller?.subject, CloseReason(.authentication, failure.message))
    phase = .finishing
  }

  private func write() throws(CloseReason) -> Bool {
    guard phase == .serving || phase == .finishing, writingSince == nil,
      output.byteCount > 0 || tls?.pendingBytes ?? 0 > 0, let context
    else { return false }
    let wire: ByteBuffer
    do { wire = try output.take(through: tls) } catch { throw CloseReason(.tls, "\(error)") }
    let count = wire.readableBytes
    port.log.sentBytes.add(count, ordering: .relaxed)
    memory.count(count)
    writingSince = .now()
    let written = context.eventLoop.makePromise(of: Void.self)
    written.futureResult.assumeIsolatedUnsafeUnchecked().whenComplete { [self] result in
      guard case .success = result else { return close(nil) }
      memory.count(-count)
      writingSince = nil
      advanceSoon()
    }
    context.writeAndFlush(wrapOutboundOut(wire), promise: written)
    return true
  }

  private func updateCallerName() {
    guard !session.isInUse, let name = session.name, !name.utf8.elementsEqual(callerName.utf8)
    else { return }
    callerName = name
    openAccount()
  }

  private func openAccount() {
    let bound = NIOLoopBound(self, eventLoop: port.eventLoop)
    memory.charge(
      to: MemoryBudget.Account(caller: callerName) {
        bound.eventLoop.execute { bound.value.close(.outOfMemory) }
      })
  }

  // MARK: - Closing

  /// Closes the connection if its credentials are no longer valid, or its client is too slow.
  func check(at now: NIODeadline) {
    do { try checkCredentials() } catch { return close(error) }
    if now > connected + PortLimits.authentication, !session.isInUse, session.caller == nil {
      close(CloseReason(.slow, "the client has not authenticated in time"))
    } else if let writingSince, now > writingSince + port.configuration.responseStall {
      close(CloseReason(.slow, "the client does not read its responses"))
    } else if !hasWaitingInput, let since = frames.incompleteSince,
      now > min(lastActive + PortLimits.nextPart, since + PortLimits.request)
    {
      close(CloseReason(.slow, "the rest of a request has not arrived in time"))
    } else if calls.isEmpty, wakesProducer(at: now) {
      close(CloseReason(.slow, "no offsets have followed AddOffsetsToTxn: the client may be stuck"))
    } else if calls.isEmpty, now > lastActive + PortLimits.idle {
      close(nil)
    }
  }

  private func wakesProducer(at now: NIODeadline) -> Bool {
    guard isSpare || addedOffsets != nil else { return false }
    let awaited: AwaitedOffsets = port.awaitedOffsets
    if let addedOffsets { return awaited.wakes(addedOffsets, on: stamp.number, at: now) }
    guard let client else { return false }
    if awaited.wakes(client, connectedAt: connected, at: now) { return true }
    guard let subject = session.caller?.subject else { return false }
    return awaited.wakes(subject: subject, on: stamp.number, connectedAt: connected, at: now)
  }

  private var client: AwaitedOffsets.Client? {
    clientID.map {
      AwaitedOffsets.Client(
        caller: callerName, host: ServerConnectionInfo.host(in: address), id: $0)
    }
  }

  /// A busy writer's next request may be on its way. Without a response, it could not know that nothing was written.
  func drain(by end: NIODeadline = .now() + PortLimits.lastWrites) {
    guard phase == .serving else { return }
    let quiet: NIODeadline = (calls.isEmpty ? lastActive : .now()) + PortLimits.quiet
    if isWriter || isSpare, case let next = min(quiet, end), next > .now() {
      port.eventLoop.assumeIsolated().scheduleTask(deadline: next) { self.drain(by: end) }
    } else {
      phase = .finishing
    }
    for call in calls { call.onDrain.take()?() }
    advance()
  }

  /// Whether the current or the next request is one after which a client may close its connection without waiting.
  private var hasUnawaitedRequest: Bool {
    [APIKey.produce, .offsetCommit, .leaveGroup, .consumerGroupHeartbeat].contains { api in
      calls.first?.api == api
        || phase == .serving && frames.first?.starts(with: [0, UInt8(api.rawValue)]) == true
    }
  }

  private func closeIfDone() {
    if hasInputEnded, !hasUnawaitedRequest { return close(nil) }
    guard phase == .finishing, calls.isEmpty, writingSince == nil else { return }
    endTLS()
    guard phase == .finishing else { return }
    phase = .lingering
    context?.close(mode: .output, promise: nil)
    port.eventLoop.assumeIsolated().scheduleTask(in: PortLimits.linger) { self.close(nil) }
  }

  /// Closes the connection at once, and cancels its calls.
  func close(_ reason: CloseReason?) {
    guard phase != .closed else { return }
    if let reason { port.log.closed(address, of: session.caller?.subject, reason) }
    let mayWrite = phase != .lingering
    end()
    if mayWrite { endTLS() }
    context?.close(promise: nil)
  }

  /// Sends close_notify, or the alert that explains a failed handshake. Call when `output` is empty.
  private func endTLS() {
    tls?.close()
    guard let alert = try? output.take(through: tls), alert.readableBytes > 0 else { return }
    context?.writeAndFlush(wrapOutboundOut(alert), promise: nil)
  }

  private func end() {
    guard exchange(&phase, with: .closed) != .closed else { return }
    login?.cancel()
    memory.charge(to: nil)
    if let addedOffsets { port.awaitedOffsets.lose(addedOffsets, on: stamp.number, at: .now()) }
    received.removeAll()
    (frames, output) = (FrameQueue(memory), OutputQueue(memory))
    while let call = calls.popFirst() { call.cancel() }
    for state in exchange(&states, with: [:]).values { state.closed() }
    port.remove(self)
  }
}
