package import GRPCWire
import HTTP2
package import NIOCore
package import Serving
import Synchronization

/// A server-side gRPC call, from its request headers to its trailers. Used on its connection's event loop only. Methods
/// called after the end of the call have no effect, so a handler need not check before it responds. All state is in one
/// object to save allocations: a server starts and ends hundreds of thousands of calls.
package final class ServerCall {
  package let connection: ServerConnectionInfo
  /// Request metadata, without gRPC's own headers. Emptied when `RPCMethod.start` returns, because a client could make
  /// the server keep 16 KiB for each of many calls.
  package internal(set) var metadata = Metadata()
  // Unchecked properties are plain values that each call sets, and that nothing accesses across a function call.
  @exclusivity(unchecked) package internal(set) var deadline: NIODeadline?
  /// Whether the handler calls `giveBack` to let the client send more, so that a slow handler slows the client down. If
  /// false, the end of `receive` has this effect.
  @exclusivity(unchecked) package var managesFlowControl = false
  /// Whether request messages are discarded. The handler is then notified only of the end of the request.
  @exclusivity(unchecked) package var dropsRequest = false
  /// Whether the call is meant to take long, as one that waits for new records. It is not logged as slow.
  @exclusivity(unchecked) package var waitsOnPurpose = false

  /// The caller that the access token or password of this call identifies; nil if the call has none.
  package var tokenAuthorization: (any CallAuthorization)?
  /// Where this call is counted while it is open.
  var counted: OpenCalls.Count?

  /// What the call is about, such as the names of logs; see `refusal(on:)`.
  package internal(set) var objects: [String] = []
  /// Set by `RPCMethod.refusal` if the rules allow the call whatever it is about.
  @exclusivity(unchecked) package var mayUseAllObjects = false

  /// Nil unless the call is traced (`beginSpan`).
  package internal(set) var span: Span?

  private let loop: ServerLoop
  private(set) var route: ServiceRouter.Route
  // Not checked for overlapping accesses, which would cost each message: a change of the state calls nothing.
  @exclusivity(unchecked) var state: ServerCallState
  var deframer = MessageDeframer()
  var handler: (any ServerCallHandler)?
  /// The call's HTTP/2 stream and its connection. Both are nil once the stream is closed. A `BridgedCall` has no stream.
  @exclusivity(unchecked) var stream: HTTP2Stream?
  unowned(unsafe) var owner: ServerConnection?
  /// Received bytes, except those that the handler holds, that this call still has to return to the flow-control
  /// window. Negative if the handler holds a message whose first parts were returned already.
  @exclusivity(unchecked) private(set) var unreturnedBytes = 0
  /// Buffered bytes of the incomplete request. Also part of the connection's `queuedBytes`.
  var queuedBytes = 0
  /// Bytes that the handler has reserved with `reserveMemory`.
  var reservedBytes = 0
  /// Version of the access rules (`Route.generation`) at the last check of the caller's authorization.
  private var authorizedGeneration = -1
  /// When the caller's authorization must be checked again, in seconds since 1970.
  private var rightsEnd = Int64.max
  private var receivedBytes = 0
  @exclusivity(unchecked) private(set) var startedAt: NIODeadline
  /// The request message of a method with a single request, until the client has half-closed the call.
  var heldMessage: (bytes: ArraySlice<UInt8>, isCompressed: Bool)?
  /// Nil while the handler gets each message as it arrives.
  @exclusivity(unchecked) var backlog: RequestBacklog?
  /// Whether the call has a `grpc-encoding`, so that its messages may be compressed.
  @exclusivity(unchecked) var hasEncoding = false
  /// Size in bytes of a large response that the client has not completely received; otherwise 0.
  var undeliveredBytes = 0
  /// Whether this call must not respond yet, because the client has not received large responses to its other calls.
  @exclusivity(unchecked) var isWaitingToRespond = false
  /// Number of response bytes not yet sent, at the last check. `lastProgressAt`: when this number last changed.
  @exclusivity(unchecked) var bufferedAtLastTick = 0
  var lastProgressAt = NIODeadline.uptimeNanoseconds(0)

  init(_ route: ServiceRouter.Route, on stream: HTTP2Stream?, of owner: ServerConnection) {
    self.route = route
    self.stream = stream
    self.owner = owner
    loop = owner.loop
    connection = owner.info
    startedAt = owner.readAt
    state = ServerCallState(shape: route.method.shape)
  }

  /// Resets an ended call of the same connection for a new request.
  func reuse(_ route: ServiceRouter.Route, on stream: HTTP2Stream, of owner: ServerConnection) {
    precondition(!state.isOpen && connection === owner.info)
    if self.route !== route { self.route = route }
    self.stream = stream
    self.owner = owner
    state = ServerCallState(shape: route.method.shape)
    startedAt = owner.readAt
    deadline = nil
    managesFlowControl = false
    dropsRequest = false
    waitsOnPurpose = false
    tokenAuthorization = nil
    if !objects.isEmpty { objects = [] }
    mayUseAllObjects = false
    span = nil
    rightsEnd = .max
    unreturnedBytes = 0
    authorizedGeneration = -1
    receivedBytes = 0
    heldMessage = nil
    isWaitingToRespond = false
    bufferedAtLastTick = 0
  }

  package var eventLoop: any EventLoop { connection.eventLoop }
  package var path: String { route.method.path }
  package var shape: StreamingShape { route.method.shape }
  package var isOpen: Bool { state.isOpen }
  /// Number of the call's HTTP/2 stream; 0 once that is closed.
  var streamID: Int32 { stream?.id ?? 0 }

  /// Response bytes that HTTP/2 has not sent yet.
  package var bufferedBytes: Int { stream?.bufferedBytes ?? 0 }

  package func send(_ message: UnsafeRawBufferPointer) {
    send(capacity: message.count) { target in
      target.copyMemory(from: message)
      return message.count
    }
  }

  /// Sends one message. `fill` writes it into the output buffer, in at most `capacity` bytes, and returns its size.
  package func send(capacity: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Int) {
    send(messages: 1, inAtMost: capacity) { _, target in fill(target) }
  }

  /// Sends `count` messages together, which costs less than one by one. `fill` writes each into the output buffer, and
  /// returns its size. All together have at most `capacity` bytes. If the client reads too slowly and the memory limit is
  /// reached, the call ends with RESOURCE_EXHAUSTED.
  package func send(
    messages count: Int, inAtMost capacity: Int,
    _ fill: (_ index: Int, UnsafeMutableRawBufferPointer) -> Int
  ) {
    let size = count * MessagePrefix.size + capacity
    guard maySend(size) else { return fail(.noMemory(limit: loop.maxHeldBytes)) }
    let outbound = state.sendMessage()
    if case .ignore = outbound { return }
    guard let stream, let owner, let session = owner.session else {
      self.owner?.bridge?.respond(capacity: capacity, fill)
      return
    }
    precondition(
      count == 1 || state.shape.streamsResponses, "a call with a single response has \(count)")
    if case .headersAndMessage = outbound {
      if owner.hasNamedEncodings, !hasEncoding {
        session.respond(loop.headers.begin, endStream: false, on: stream)
      } else {
        owner.hasNamedEncodings = true
        session.respond(loop.headers.beginWithEncodings, endStream: false, on: stream)
      }
      guard !stream.isEnded else { return }
    }
    session.write(size, on: stream) { target in
      guard let base = target.baseAddress else { return 0 }
      var (used, left) = (0, capacity)
      for index in 0..<count {
        let room = UnsafeMutableRawBufferPointer(
          start: base + used + MessagePrefix.size, count: left)
        let length = fill(index, room)
        precondition(length <= left, "a message of \(length) bytes exceeds its buffer of \(left)")
        MessagePrefix.write(length: length, to: base + used)
        used += MessagePrefix.size + length
        left -= length
      }
      return used
    }
    countResponse(capacity)
    owner.needsFlush()
  }

  /// Runs `body` at once or, if the event loop is busy, when the caller's turn comes. Use this for work that many calls
  /// start at the same moment. A call's bodies run in the order of its `runFairly` calls.
  package func runFairly(_ body: @escaping () -> Void) {
    guard let owner else { return body() }
    owner.loop.turns.run(for: connection.caller, at: path, body)
  }

  /// Whether `runFairly` would run a body at once. Asking first saves allocating the closure.
  package var mayRunNow: Bool { stream == nil && owner == nil || loop.turns.mayRunNow }

  /// Lets the client send `bytes` more. Handlers that set `managesFlowControl` call this for each message.
  package func giveBack(_ bytes: Int) {
    unreturnedBytes += bytes
    if backlog != nil { handlerHasAnswered() }
    updateWindow()
  }

  /// Ends the call with `status`. Messages sent before still reach the client.
  package func finish(_ status: Status = .ok) {
    guard status.code == .permissionDenied, let authorization else { return end(status) }
    end(authorization.explaining(status))
  }

  private func end(_ status: Status) {
    guard state.isOpen, let stream, let owner else {
      self.owner?.bridge?.finish(status)
      return
    }
    loop.countEnd(of: self, status)
    if state.finishIfPlain(status) {
      owner.session?.end(stream, trailers: loop.headers.ok)
    } else {
      switch state.finish(status) {
      case .ignore: break
      case .trailers(let status):
        owner.session?.end(stream, trailers: loop.headers.trailers(status))
      case .trailersOnly(let status):
        owner.session?.respond(loop.headers.trailersOnly(status), endStream: true, on: stream)
      }
    }
    handler = nil
    if queuedBytes > 0 || backlog != nil { dropQueued() }
    if reservedBytes > 0 { releaseMemory(reservedBytes) }
    if owner.session != nil { owner.needsFlush() }
  }

  /// Ends the call like `finish(_:)`, but resets the stream if the client has not read all responses after
  /// `drainTimeout`. So a client that does not read cannot occupy memory for long.
  package func finish(_ status: Status, orResetAfter drainTimeout: TimeAmount) {
    let id = stream?.id
    finish(status)
    guard let id else { return }
    eventLoop.assumeIsolated().scheduleTask(in: drainTimeout) { [weak self] in
      // When the timer fires, this object may already serve another call, which must not be reset.
      guard let self, let stream = self.stream, stream.id == id else { return }
      guard let owner = self.owner, let session = owner.session else { return }
      session.reset(stream, .cancel)
      owner.needsFlush()
    }
  }

  // MARK: - Authorization

  /// Checks the current access rules. Returns nil if they allow this call, or else the status that rejects it.
  package func refusal() -> Status? {
    // Read the version before checking the rules: if they change meanwhile, the next message triggers a new check.
    let generation = route.generation.load(ordering: .acquiring)
    guard authorizedGeneration != generation else { return nil }
    if let refusal = route.method.refusal(self) { return refusal }
    authorizedGeneration = generation
    return nil
  }

  /// Checks the authorization again once `time`, in seconds since 1970, has passed. So a call ends when its access
  /// token expires.
  package func recheckRights(after time: Int64) {
    rightsEnd = time
    owner?.hasEndingRights = true
  }

  /// Checks the authorization if `rightsEnd` has passed.
  func recheckEndedRights(today: Int64) {
    guard rightsEnd < today else { return }
    authorizedGeneration = -1
    recheckRights()
  }

  /// Ends the call if the current access rules do not allow it. Skips a call whose single request is incomplete,
  /// because the rules are checked when the request is complete.
  func recheckRights() {
    guard isOpen, postponed == nil, state.hasRequest || state.shape.streamsRequests else { return }
    guard let refusal = refusal(), case .fail(let status) = state.broke(refusal) else { return }
    dropQueued()
    handler?.authorizationRevoked(status, on: self)
  }

  // MARK: - Called by the connection

  func received(_ chunk: UnsafeRawBufferPointer) {
    if let postponed {
      postponed.keep(chunk)
      return countQueued()
    }
    unreturnedBytes += chunk.count
    receivedBytes += chunk.count
    guard state.takesInput, !dropsRequest else {
      (handler as? DeniedCall)?.skim(chunk, on: self)
      return updateWindow()
    }
    let missing: Int = min(deframer.missingBytes, chunk.count)
    var rest: UnsafeRawBufferPointer = chunk
    if missing > 0 {
      deframe(UnsafeRawBufferPointer(rebasing: chunk[..<missing]))
      rest = UnsafeRawBufferPointer(rebasing: chunk[missing...])
    }
    if missing == 0 || state.takesInput && !deframer.isMidMessage { deliverWhole(&rest) }
    if rest.count > 0, state.takesInput { deframe(rest) }
    if missing > 0 || rest.count > 0 || heldMessage != nil || backlog != nil { countQueued() }
    updateWindow()
  }

  /// Processes bytes of messages that may be incomplete, compressed or invalid.
  private func deframe(_ bytes: UnsafeRawBufferPointer) {
    do throws(FramingError) {
      // Use a local variable, because `feed` calls the handler, which may call methods that access `self.deframer`.
      var deframer = self.deframer
      self.deframer = MessageDeframer()
      deframer.trustsLengths = owner?.isPeer == true
      // If the call accepts no more input, the deframer is dropped with its buffer.
      defer { if state.takesInput { self.deframer = deframer } }
      try deframer.feed(bytes, limit: route.maxMessageBytes, hasEncoding: hasEncoding) { message in
        // Passing the method itself would allocate.
        deliver(message.bytes, isCompressed: message.isCompressed) { message.kept() }
      }
    } catch {
      failInOrder(state.receivedBadFraming(error))
    }
  }

  /// Removes the complete, uncompressed messages from the start of `rest`, and delivers them without a copy.
  private func deliverWhole(_ rest: inout UnsafeRawBufferPointer) {
    let limit = route.maxMessageBytes
    while let (message, after) = MessagePrefix.split(rest, limit: limit) {
      deliver(message, isCompressed: false) { [UInt8](message)[...] }
      rest = after.isEmpty ? after : deliverFollowing(after)
    }
  }

  /// Passes further small messages of a stream to the handler, as long as `deliver` would do nothing else. Returns the rest.
  private func deliverFollowing(_ bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
    guard let owner, let handler else { return bytes }
    let route: ServiceRouter.Route = self.route
    let limit: Int = min(route.maxMessageBytes, Self.largeMessageBytes - 1)
    var rest: UnsafeRawBufferPointer = bytes
    while let (message, after) = MessagePrefix.split(rest, limit: limit), state.isStreaming,
      backlog == nil, authorizedGeneration == route.generation.load(ordering: .acquiring),
      owner.countsWithoutCheck(message.count)
    {
      handler.receive(message, on: self)
      if managesFlowControl { unreturnedBytes -= message.count }
      rest = after
    }
    return rest
  }

  func receivedEnd() {
    guard !dropsRequest else {
      handler?.receiveEnd(on: self)
      return
    }
    let inbound = state.receivedHalfClose(isMidMessage: deframer.isMidMessage)
    guard case .deliver = inbound else { return failInOrder(inbound) }
    if let message = heldMessage {
      if let refusal = refusal() { return fail(state.broke(refusal)) }
      dropQueued()
      message.bytes.withUnsafeBytes {
        pass($0, isCompressed: message.isCompressed) { message.bytes }
      }
    }
    if let backlog {
      backlog.end = .halfClose
      countQueued()
    } else if state.takesInput {
      handler?.receiveEnd(on: self)
    }
  }

  /// Called when the HTTP/2 stream was closed. If the call had not ended, its handler is notified with `reason`.
  func closed(_ reason: CallEnd) {
    if state.isOpen { loop.countEnd(of: self, Status(.cancelled, "")) }
    let inbound = state.receivedReset()
    if let counted = counted.take() { loop.openCalls.end(counted) }
    if queuedBytes > 0 || backlog != nil { dropQueued() }
    if reservedBytes > 0 { releaseMemory(reservedBytes) }
    if undeliveredBytes > 0 { uncountResponse() }
    stream = nil
    owner = nil
    guard case .deliver = inbound else { return }
    let last = handler
    handler = nil
    last?.ended(reason, on: self)
  }

  func deadlinePassed() {
    guard isOpen else { return }
    let last = handler
    finish(last?.statusAtDeadline(on: self) ?? Status(.deadlineExceeded, "the deadline passed"))
    last?.ended(.deadline, on: self)
  }

  func stop() {
    guard isOpen else { return }
    let last = handler
    finish(last?.statusWhenStopping(on: self) ?? .stopping)
    last?.ended(.stopping, on: self)
  }

  func readyToSend() {
    guard isOpen else { return }
    updateWindow()
    handler?.readyToSend(on: self)
  }

  // MARK: - Details

  /// A check that is added here or to `pass` must also end the loop of `deliverFollowing`.
  @inline(__always)
  private func deliver(
    _ message: UnsafeRawBufferPointer, isCompressed: Bool, kept: () -> ArraySlice<UInt8>
  ) {
    if let refusal = refusal() { return fail(state.broke(refusal)) }
    let inbound = state.receivedMessage()
    guard case .deliver = inbound else { return fail(inbound) }
    guard state.shape.streamsRequests || isWhole(message) else {
      heldMessage = (kept(), isCompressed)
      return
    }
    pass(message, isCompressed: isCompressed, kept: kept)
  }

  /// Passes a message to the handler: at once, or through the backlog.
  @inline(__always)
  private func pass(
    _ message: UnsafeRawBufferPointer, isCompressed: Bool, kept: () -> ArraySlice<UInt8>
  ) {
    guard backlog == nil, !isCompressed,
      owner?.countsWithoutCheck(message.count) != false
        || owner?.hasTimeByClock(for: message.count) != false
    else { return enqueue(kept(), isCompressed: isCompressed) }
    guard message.count >= Self.largeMessageBytes else { return handle(message) }
    handler?.receive(message, on: self, kept: kept)
    if managesFlowControl { unreturnedBytes -= message.count }
  }

  /// Smaller messages are cheap to copy.
  private static let largeMessageBytes = 16 << 10

  @inline(__always)
  func handle(_ message: UnsafeRawBufferPointer) {
    handler?.receive(message, on: self)
    if managesFlowControl { unreturnedBytes -= message.count }
  }

  /// Whether `message` is known to be the whole request. Then nothing can follow that makes the request invalid, so the
  /// handler may process it at once.
  private func isWhole(_ message: UnsafeRawBufferPointer) -> Bool {
    receivedBytes == MessagePrefix.size + message.count && stream?.isLastChunk == true
  }

  func fail(_ inbound: ServerCallState.Inbound) {
    guard case .fail(let status) = inbound else { return }
    dropQueued()
    handler?.receiveFailed(status, on: self)
  }

  /// Ends the call with `status`. Notifies its handler, so that the handler stops any work in progress.
  package func fail(_ status: Status) {
    let last = handler
    finish(status)
    last?.ended(.failed(status), on: self)
  }

  /// Maximum unsent response bytes of this call. Above it, the client may not send more requests until it reads.
  private static let maxUnsentBytes = 1 << 20

  func updateWindow() {
    guard unreturnedBytes > 0, backlog == nil, bufferedBytes <= Self.maxUnsentBytes else { return }
    if let stream, !stream.isLastChunk, let owner, let session = owner.session {
      // Other handlers would turn a larger window into more unread responses.
      let resizes: Bool = managesFlowControl || !state.shape.streamsResponses
      session.giveBack(unreturnedBytes, on: stream, resizes: resizes)
      if !owner.isReading { owner.needsFlush() }
    }
    unreturnedBytes = 0
  }
}
