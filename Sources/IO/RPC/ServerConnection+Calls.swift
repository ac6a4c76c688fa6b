import GRPCWire
import HTTP2
import NIOCore

extension ServerConnection: HTTP2SessionDelegate {
  func received(
    _ block: borrowing HTTP2HeaderBlock, _ kind: HTTP2HeaderKind, on stream: HTTP2Stream,
    endStream: Bool
  ) {
    if kind == .request {
      if let last = lastPlainRequest, last.revision == block.revision {
        start(last.route, timeout: last.timeout, metadata: nil, on: stream)
      } else {
        startCall(RequestFields(block, loop.router), block, on: stream)
      }
      // A few bytes of HPACK can repeat long headers, and a token that has to be verified.
      if !hasTime(for: Self.workOfHeaders) { session?.pauseAtNextHeader() }
    }
    if endStream { receivedEnd(on: stream) }
  }

  func received(_ chunk: UnsafeRawBufferPointer, on stream: HTTP2Stream) {
    guard let pointer = stream.context else { return }
    Unmanaged<ServerCall>.fromOpaque(pointer)._withUnsafeGuaranteedRef { $0.received(chunk) }
  }

  func receivedEnd(on stream: HTTP2Stream) {
    guard let pointer = stream.context else { return }
    Unmanaged<ServerCall>.fromOpaque(pointer)._withUnsafeGuaranteedRef { $0.receivedEnd() }
  }

  func streamClosed(_ stream: HTTP2Stream, _ code: HTTP2ErrorCode) {
    if session?.streamCount == 1 {
      idleSince = readAt
      closeWhenDrained(leaving: 1)
    }
    guard let pointer = stream.context else { return }
    stream.context = nil
    var call = Unmanaged<ServerCall>.fromOpaque(pointer).takeRetainedValue()
    call.closed(.cancelled)
    if spareCalls.count < Self.maxSpareCalls, isKnownUniquelyReferenced(&call) {
      spareCalls.append(call)
    }
  }

  func receivedPingAcknowledgement(_ payload: UInt64) {
    if case .announced = drainState { refuseNewCalls() }
  }

  func receivedGoAway(lastStreamID: Int32, _ code: HTTP2ErrorCode) {}

  func receivedSettings() { hasSettings = true }

  // MARK: - Starting a call

  private func startCall(
    _ fields: RequestFields, _ block: borrowing HTTP2HeaderBlock, on stream: HTTP2Stream
  ) {
    guard !block.isTooLarge else {
      let limit = loop.configuration.http2.maxHeaderListSize
      let status = Status(
        reason: .messageTooLarge, "the request headers exceed the limit of \(limit) bytes",
        metadata: [("limit", "\(limit)")])
      return refuse(loop.headers.trailersOnly(status), stream)
    }
    guard let route = fields.route, fields.isPlain else {
      return startUnusualCall(fields, block, on: stream)
    }
    lastPlainRequest = (block.revision, route, fields.timeout)
    start(route, timeout: fields.timeout, metadata: nil, on: stream)
  }

  /// Starts or rejects a call whose headers need full validation.
  private func startUnusualCall(
    _ fields: RequestFields, _ block: borrowing HTTP2HeaderBlock, on stream: HTTP2Stream
  ) {
    let (head, metadata) = fields.full(block)
    switch head.verdict(isKnown: fields.route != nil, metadata: metadata) {
    case .refuseHTTP(let status): refuse(loop.headers.http(status: status), stream)
    case .refuse(let status, let extra):
      refuse(loop.headers.trailersOnly(status, extra: extra), stream)
    case .accept(let timeout):
      guard let route = fields.route else { return }
      start(route, timeout: timeout, metadata: metadata, hasEncoding: head.isCompressed, on: stream)
    }
  }

  private func refuse(_ headers: HTTP2HeaderList, _ stream: HTTP2Stream) {
    session?.respond(headers, endStream: true, on: stream)
  }

  private func start(
    _ route: ServiceRouter.Route, timeout: Duration?, metadata: Metadata?,
    hasEncoding: Bool = false, on stream: HTTP2Stream
  ) {
    if let timeout, timeout <= .zero {
      let status = Status(.deadlineExceeded, "the deadline passed before the call arrived")
      return refuse(loop.headers.trailersOnly(status), stream)
    }
    let call = makeCall(route, on: stream)
    call.hasEncoding = hasEncoding
    loop.statistics.began(route.position)
    if let metadata { call.metadata = metadata }
    stream.context = Unmanaged.passRetained(call).toOpaque()
    if let timeout {
      call.deadline = Self.deadline(readAt, timeout)
      armDeadline(call.deadline)
    }
    admit(call)
  }

  /// Checks a call's rights, and gives it its handler.
  @inline(__always)
  func admit(_ call: ServerCall) {
    let refusal = call.refusal()
    // A refused call stays open until its request has ended, so it counts, too.
    if !isPeer, let excess = loop.openCalls.begin(call, on: self) {
      call.fail(excess)
    } else if call.postponed == nil {
      let handler =
        refusal.map { call.route.method.reject(call, with: $0) } ?? call.route.method.start(call)
      if call.isOpen { call.handler = handler }
    }
    guard call.postponed == nil else { return call.countQueued() }
    if !call.metadata.isEmpty { call.metadata = Metadata() }
  }

  private static let maxSpareCalls = 32

  private func makeCall(_ route: ServiceRouter.Route, on stream: HTTP2Stream) -> ServerCall {
    guard let call = spareCalls.popLast() else {
      return ServerCall(route, on: stream, of: self)
    }
    call.reuse(route, on: stream, of: self)
    return call
  }

  /// Converts a timeout to a point in time. A timeout of 2^32 s (136 years) or more counts as none.
  private static func deadline(_ now: NIODeadline, _ timeout: Duration) -> NIODeadline {
    let (seconds, attoseconds) = timeout.components
    guard seconds < 1 << 32 else { return .distantFuture }
    return now + .nanoseconds(seconds * 1_000_000_000 + attoseconds / 1_000_000_000)
  }
}
