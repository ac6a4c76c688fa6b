import Foundation
import Logging
import NIOCore
import NIOHTTP1
import RPC
import TLS

/// A client's connection: assembles each request, passes it to the server's handler, and sends the response. Requests
/// are handled one after the other.
final class HTTPConnection: ChannelInboundHandler {
  typealias InboundIn = HTTPServerRequestPart

  enum Phase {
    /// Waiting for a request, at first also for the TLS handshake. Past `deadline`, the connection is closed.
    case waiting
    /// `memory` counts the body of the request.
    case receiving(HTTPRequestHead, HTTPRequest, memory: HTTPMemory)
    case handling(HTTPExchange)
    case sending(closes: Bool)
    /// The connection will be closed. All input is ignored.
    case closing
  }

  private enum Input {
    case part(HTTPServerRequestPart)
    case malformed
  }

  let loop: HTTPLoop
  private let tls: TLSSession?
  let address: String
  private(set) var phase = Phase.waiting
  private var context: ChannelHandlerContext?
  /// When the client must have sent its request, or read its response.
  private(set) var deadline = NIODeadline.now() + HTTPLimits.firstRequest
  /// When the client connected, or got its last response.
  private var idleSince: NIODeadline = .now()
  /// When the request must be complete, however steadily it arrives.
  private var requestEnd = NIODeadline.distantFuture
  /// Counts the response that the client has not read yet.
  private var unread: HTTPMemory?
  /// Whether the kernel has taken all pieces of the response that were written.
  var isFlushed: Bool { waitingPieces == 0 }
  private var waitingPieces = 0
  private var direct: DirectOutput?
  /// The head of a response in pieces. The first piece takes it along.
  private var unsentHead: ByteBuffer?
  /// The TLS configuration by which the client's certificate was last checked.
  private var checkedBy: TLSContext?
  /// Parts of the next request, which came before the client had read the last response. Nothing more is read meanwhile:
  /// a client that sends requests and reads nothing would fill the memory with responses.
  private var early: ArraySlice<Input> = []
  /// Whether the client has closed its sending side. It may still wait for a response.
  private var hasInputEnded = false
  /// The same, but set at once, even if earlier input still waits.
  private var hasClientFinished = false
  /// Holds the input that `inputAllowance` does not let through.
  var input: FairInput?
  /// The part of the current request's declared length that has not arrived.
  private(set) var missingBytes = 0
  /// The request, while `Handlers.admit` has not decided about its body.
  private var undecided: HTTPExchange?
  /// Memory for the head of the current request.
  private var headBytes = 0
  /// Whether the client has got as far as the head of a request.
  private(set) var hasAsked = false
  /// Whether the client asked for another protocol. The decoder then stops, so nothing may be read after this request.
  private var isLastRequest = false

  init(_ loop: HTTPLoop, _ tls: TLSSession?, address: String) {
    self.loop = loop
    self.tls = tls
    self.address = address
    checkedBy = tls?.context
  }

  /// The client's name for limits: its certificate's subject or, without a certificate, its host. Compared by bytes.
  var caller: [UInt8] { Array(callerName.utf8) }
  var callerName: String {
    tls?.peerIdentity?.holder ?? ServerConnectionInfo.host(in: address)
  }
  var isIdle: Bool { if case .waiting = phase { early.isEmpty } else { false } }

  var isTransferring: Bool {
    switch phase {
    case .receiving, .handling, .sending: true
    case .waiting, .closing: false
    }
  }

  private var isResponding: Bool {
    switch phase {
    case .handling, .sending: true
    case .waiting, .receiving, .closing: false
    }
  }

  /// How many bytes the decoder may get now: none while a request is open, and never many of the next ones.
  var inputAllowance: Int {
    switch phase {
    case .waiting: early.isEmpty ? 512 : 0
    case .receiving: undecided == nil ? max(512, missingBytes) : 0
    case .handling, .sending, .closing: 0
    }
  }

  /// Returns true if input is of no use any more. The decoder must not get it: after a request for another protocol, it
  /// would keep all of it.
  func discardsInput() -> Bool {
    guard case .closing = phase else { return false }
    // Many clients read the response to a refused request only after they have sent everything.
    deadline = min(.now() + HTTPLimits.lastInput, requestEnd)
    return true
  }

  // MARK: - Channel events

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    direct = input?.context.flatMap { DirectOutput(after: $0, scratch: loop.scratch) }
  }

  func channelActive(context: ChannelHandlerContext) {
    if !loop.add(self) { context.close(promise: nil) }
  }

  func channelInactive(context: ChannelHandlerContext) { end() }

  func handlerRemoved(context: ChannelHandlerContext) {
    end()
    (self.context, direct) = (nil, nil)
  }

  private func end() {
    let last = phase
    phase = .closing
    loop.remove(self)
    undecided.take()?.cancel()
    unread = nil
    if case .handling(let exchange) = last { exchange.cancel() }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    loop.configuration.logger.debug(
      "a connection failed", metadata: ["peer": "\(address)", "error": "\(error)"])
    if error is HTTPParserError { take(.malformed, context) } else { context.close(promise: nil) }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard event as? ChannelEvent == .inputClosed else {
      return context.fireUserInboundEventTriggered(event)
    }
    hasInputEnded = true
    closeIfUnneeded()
  }

  func clientHasFinished() {
    hasClientFinished = true
    closeIfUnneeded()
  }

  /// Closes the connection if the client has closed its sending side, and waits for no response.
  func closeIfUnneeded() {
    if hasClientFinished, isLive { return close(nil) }
    guard hasInputEnded, early.isEmpty else { return }
    switch phase {
    case .waiting, .receiving, .closing: close(nil)
    // The connection is closed after the response.
    case .handling, .sending: break
    }
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    take(.part(unwrapInboundIn(data)), context)
  }

  private func take(_ next: Input, _ context: ChannelHandlerContext) {
    if early.isEmpty {
      guard isResponding else { return receive(next) }
      read(false, context)
    }
    early.append(next)
  }

  private func read(_ isOn: Bool, _ context: ChannelHandlerContext) {
    // Fails only if the connection is closed.
    try? context.channel.syncOptions?.setOption(.autoRead, value: isOn && !isLastRequest)
  }

  private func receive(_ next: Input) {
    guard case .part(let part) = next else { return refuseMalformedRequest() }
    if case .body(let bytes) = part { return receive(body: bytes) }
    switch (part, phase) {
    case (.head(let head), .waiting): begin(head)
    case (.end, .receiving(let head, let request, let memory)):
      if head.method == .CONNECT || request.firstValue("upgrade") != nil {
        isLastRequest = true
        if let context { read(false, context) }
      }
      // A short body comes with its head.
      undecided.take()?.cancel()
      let exchange = exchange(head, request, memory)
      phase = .handling(exchange)
      deadline = .distantFuture
      loop.handlers.serve(exchange)
    default: break
    }
  }

  private func receive(body part: ByteBuffer) {
    missingBytes = max(0, missingBytes - part.readableBytes)
    // Moves the request out of `phase`. With a second reference, as a switch keeps one, each part would copy the whole body.
    guard case .receiving = phase,
      case .receiving(let head, var request, let memory) = Swift.exchange(&phase, with: .waiting)
    else { return }
    request.body.writeImmutableBuffer(part)
    phase = .receiving(head, request, memory: memory)
    deadline = min(.now() + HTTPLimits.nextPart, requestEnd)
    if request.body.readableBytes > HTTPLimits.bodyBytes {
      refuse(413, "the request's body exceeds \(HTTPLimits.bodyBytes) bytes")
    } else if !memory.hold(headBytes + request.body.readableBytes) {
      refuse(503, "the server has no memory left for this request: try again later")
    }
  }

  // MARK: - Requests

  private func begin(_ head: HTTPRequestHead) {
    guard hasValidCertificate() else { return close("its certificate is no longer valid") }
    requestEnd = .now() + HTTPLimits.request
    let memory = memory()
    guard let request = HTTPRequest(head) else {
      phase = .receiving(head, HTTPRequest(), memory: memory)
      return refuse(
        400,
        "the request's URI or headers are not valid ASCII text, or its query has too many parameters"
      )
    }
    phase = .receiving(head, request, memory: memory)
    guard head.uri.utf8.count <= HTTPLimits.uriBytes else {
      return refuse(414, "the request's URI exceeds \(HTTPLimits.uriBytes) bytes")
    }
    // The head is kept as it came, and parsed.
    headBytes =
      4
      * head.headers.reduce(head.uri.utf8.count) {
        $0 + $1.name.utf8.count + $1.value.utf8.count
      }
    guard memory.hold(headBytes) else {
      return refuse(503, "the server has no memory left for this request: try again later")
    }
    deadline = .now() + HTTPLimits.nextPart
    let length = request.firstValue("content-length").flatMap { Int($0) } ?? 0
    (missingBytes, hasAsked) = (length, true)
    guard length > 0 || request.firstValue("transfer-encoding") != nil else { return }
    guard length <= HTTPLimits.bodyBytes else {
      return refuse(
        413, "the request's body has \(length) bytes; the limit is \(HTTPLimits.bodyBytes)")
    }
    // A caller without the necessary rights must not make the server hold a body.
    let preview = exchange(head, request, memory, closes: true)
    loop.handlers.admit(preview)
    if preview.isOpen { undecided = preview }
  }

  func admitted(_ head: HTTPRequestHead, _ request: HTTPRequest) {
    if undecided.take() != nil {
      deadline = .now() + HTTPLimits.nextPart
      resumeInput()
    }
    if request.firstValue("expect")?.lowercased() == "100-continue" {
      write(ByteBuffer(string: "\(head.version) 100 Continue\r\n\r\n"))
    }
  }

  /// Whether the client's certificate has not expired, and is accepted by the current TLS configuration: that may have
  /// been replaced during the handshake.
  private func hasValidCertificate() -> Bool {
    guard let tls, let identity = tls.peerIdentity else { return true }
    if let current = loop.tls, checkedBy !== current {
      if tls.recheckPeer(by: current) != nil { return false }
      checkedBy = current
    }
    return identity.notAfter >= Int64(time(nil))
  }

  private func exchange(
    _ head: HTTPRequestHead, _ request: HTTPRequest, _ memory: HTTPMemory, closes: Bool = false
  ) -> HTTPExchange {
    let client = HTTPClient(
      identity: tls?.peerIdentity, address: address, usesTLS: tls != nil,
      externalHosts: tls?.externalHosts)
    return HTTPExchange(head, request, client, on: self, memory, closes: closes)
  }

  func memory() -> HTTPMemory {
    let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
    return HTTPMemory(loop.configuration.memory, caller: callerName) {
      bound.eventLoop.execute { bound.value.close("the server's memory for clients is used up") }
    }
  }

  // MARK: - Responses

  private func refuse(_ status: Int, _ reason: String) {
    guard case .receiving(let head, let request, _) = phase else { return }
    loop.logRefusal(address, reason)
    let own: HTTPResponse? = status == 413 ? loop.handlers.refuseBody(request, reason) : nil
    send(own ?? .text(status, reason + "\n"), head, id: request.id, closes: true)
  }

  private func refuseMalformedRequest() {
    if case .closing = phase { return close(nil) }
    let response = HTTPResponse(400)
    response.head(.http1_1, id: nil, date: loop.date.current(), length: 0, closes: true).map(write)
    phase = .closing
    close(nil)
  }

  func send(_ response: HTTPResponse, _ head: HTTPRequestHead, id: String, closes: Bool) {
    undecided.take()?.cancel()
    let closes = closes || !head.isKeepAlive || loop.isDraining || isLastRequest
    // The response to HEAD may be made without the body that GET would have.
    let hasLength =
      response.status != 204 && response.status != 304
      && (head.method != .HEAD || !response.body.isEmpty)
    let length: Int? = hasLength ? response.body.count : nil
    guard var bytes = encodedHead(response, head, id: id, length: length, closes: closes) else {
      return
    }
    if head.method != .HEAD { bytes.writeBytes(response.body) }
    write(bytes)
    endResponse(closes: closes)
  }

  /// Closes the connection if a header is invalid.
  private func encodedHead(
    _ response: HTTPResponse, _ head: HTTPRequestHead, id: String, length: Int?, closes: Bool
  ) -> ByteBuffer? {
    let bytes: ByteBuffer? = response.head(
      head.version, id: id, date: loop.date.current(), length: length, closes: closes)
    if bytes == nil { close("a header of the response has a control character") }
    return bytes
  }

  func endResponse(closes: Bool) {
    if let head = unsentHead.take() { write(head) }
    if case .closing = phase { return }
    phase = .sending(closes: closes)
    if isFlushed { sent() } else { deadline = .now() + HTTPLimits.response }
  }

  /// The body has no chunks, and ends with the connection: so each piece takes one TLS record and one system call.
  func beginStream(_ response: HTTPResponse, _ head: HTTPRequestHead, id: String) {
    unsentHead = encodedHead(response, head, id: id, length: nil, closes: true)
  }

  /// Passes the decoder by, which would take the bytes for parts of a response.
  func write(_ bytes: ByteBuffer) {
    if var head = unsentHead.take() {
      head.writeImmutableBuffer(bytes)
      return write(head)
    }
    if isFlushed, let direct, direct.takes(bytes.readableBytes) {
      do {
        if let rest = try direct.write(bytes) { write(rest, to: direct.context) }
      } catch {
        close("\(error)")
      }
    } else if let context = input?.context {
      write(bytes, to: context)
    }
  }

  private func write(_ bytes: ByteBuffer, to context: ChannelHandlerContext) {
    let written = context.eventLoop.makePromise(of: Void.self)
    waitingPieces += 1
    written.futureResult.assumeIsolatedUnsafeUnchecked().whenComplete {
      if case .success = $0 { self.flushed() } else { self.close(nil) }
    }
    context.writeAndFlush(NIOAny(bytes), promise: written)
    guard !isFlushed, case .handling = phase else { return }
    deadline = .now() + HTTPLimits.response
    if unread == nil { unread = memory() }
    unread?.count(bytes.readableBytes)
  }

  private func flushed() {
    waitingPieces -= 1
    guard isFlushed else { return }
    if case .sending = phase { return sent() }
    // Without `unread`, the write has not had to wait.
    guard case .handling(let exchange) = phase, unread.take() != nil else { return }
    deadline = .distantFuture
    exchange.onWritable?()
  }

  private func sent() {
    guard case .sending(let closes) = phase else { return }
    unread = nil
    guard closes || hasInputEnded && early.isEmpty else {
      phase = .waiting
      idleSince = .now()
      deadline = idleSince + HTTPLimits.idle
      if loop.isDraining { closeWhenUnused() }
      if early.isEmpty { resumeInput() } else { receiveEarly() }
      return
    }
    // Input is still read for a while: unread input would cause a TCP reset, and the client could lose the response.
    phase = .closing
    deadline = .now() + HTTPLimits.lastInput
    if hasInputEnded { return close(nil) }
    guard let context else { return }
    context.close(mode: .output, promise: nil)
    if !early.isEmpty {
      early = []
      read(true, context)
    }
    resumeInput()
  }

  /// Runs later: the decoder may still have parts that come first.
  private func resumeInput() {
    if input?.hasWaiting == true {
      loop.eventLoop.assumeIsolated().execute { self.input?.resume() }
    }
  }

  /// Continues with the request that came too early. It runs later: many short requests would otherwise nest their calls.
  private func receiveEarly() {
    loop.eventLoop.assumeIsolated().execute { [self] in
      while !isResponding, let next = early.popFirst() { receive(next) }
      if early.isEmpty, let context { read(true, context) }
      closeIfUnneeded()
      resumeInput()
    }
  }

  /// A busy client's next request may be on its way. Without a response, it could not know that nothing was written.
  func closeWhenUnused() {
    let end: NIODeadline = idleSince + HTTPLimits.idleWhenStopping
    loop.eventLoop.assumeIsolated().scheduleTask(deadline: end) {
      if self.isIdle { self.close(nil) }
    }
  }

  /// Closes the connection at once.
  func close(_ reason: String?) {
    if let reason { loop.logRefusal(address, reason) }
    context?.close(promise: nil)
  }

  /// Whether a response is under way that waits for events, for any length of time.
  var isLive: Bool { if case .handling(let exchange) = phase { exchange.isLive } else { false } }

  func endWait(ifOverAt now: NIODeadline) {
    if case .handling(let exchange) = phase { exchange.endWait(ifOverAt: now) }
  }

  /// Closes the connection if the client's certificate has expired, or the current TLS configuration does not accept it.
  func recheck() {
    if !hasValidCertificate() { close("its certificate is no longer valid") }
  }
}
