package import GRPCWire
internal import HTTP2
package import NIOCore

/// Receives the events of a client-side call, on the channel's event loop.
package protocol ClientCallHandler: AnyObject {
  /// Handles a complete response message; the bytes are valid until this returns.
  func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall)
  /// All buffered request messages were sent, so more may be sent.
  func readyToSend(on call: ClientCall)
  /// The call has ended. Always the last event.
  func ended(_ status: Status, trailers: Metadata, on call: ClientCall)
}

/// A client's gRPC call, from its start to its final status. It may first have to wait for a connection. Used on the
/// channel's event loop only.
package final class ClientCall {
  package let path: String
  package let shape: StreamingShape
  package let eventLoop: any EventLoop
  /// Whether the handler calls `giveBack` to let the server send more. If false, the end of `receive` has this effect.
  package var managesFlowControl = false
  /// Set if the call failed because there was no connection.
  package private(set) var connectError: RPCError?
  /// Whether the server certainly did not process the call, so that a retry is safe (RFC 9113 section 8.7).
  package private(set) var wasNotProcessed = false
  /// Whether this client ended the call at a limit of its own, or by `cancel`.
  private var wasEndedHere = false
  /// Time at which the call got its HTTP/2 stream; nil before.
  package private(set) var openedAt: NIODeadline?
  /// Response bytes so far, also those of a message that is not complete.
  package private(set) var receivedBytes = 0

  let metadata: [(String, String)]
  let deadline: NIODeadline?
  private let maxMessageBytes: Int
  private var handler: (any ClientCallHandler)?
  private var state: ClientCallState
  private var deframer = MessageDeframer()
  /// The call's HTTP/2 stream and its connection. Both are nil before the stream is opened and after it is closed.
  private var stream: HTTP2Stream?
  private var connection: ClientConnection?
  /// Request messages written before the call has a stream. `waitingEnd`: whether the request ends after them.
  private var waitingBytes: [UInt8] = []
  private var waitingEnd = false
  private var unsent = UnsentBytes()
  /// Message bytes that the handler still has to return with `giveBack`. 0 unless `managesFlowControl` is set.
  private var heldBytes = 0
  /// Received bytes, except `heldBytes`, that this call still has to return to the flow-control window. Negative if the
  /// handler holds a message whose first parts were returned already: a message may be larger than the window.
  private var unreturnedBytes = 0

  init(
    path: String, shape: StreamingShape, metadata: [(String, String)], deadline: NIODeadline?,
    maxMessageBytes: Int, handler: any ClientCallHandler, on eventLoop: any EventLoop
  ) {
    self.path = path
    self.shape = shape
    self.metadata = metadata
    self.deadline = deadline
    self.maxMessageBytes = maxMessageBytes
    self.handler = handler
    self.eventLoop = eventLoop
    state = ClientCallState(shape: shape)
  }

  package var isOpen: Bool { state.isOpen }

  /// The error for a call that has ended with `status`, which is not OK.
  package func error(_ status: Status) -> RPCError {
    connectError ?? (wasEndedHere ? .limit(status) : .status(status))
  }

  /// Request bytes that HTTP/2 has not sent yet.
  package var bufferedBytes: Int { (stream?.bufferedBytes ?? waitingBytes.count) + unsent.count }

  // MARK: - Sending

  /// Sends a copy of one message. Does nothing if the call has ended.
  package func send(_ message: UnsafeRawBufferPointer) {
    send(capacity: message.count) { target in
      target.copyMemory(from: message)
      return message.count
    }
  }

  /// Sends one message that `fill` writes in place, in at most `capacity` bytes. `fill` returns the message's size.
  package func send(capacity: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Int) {
    guard state.sendMessage() else { return }
    guard let stream, let connection else {
      let start = waitingBytes.count
      waitingBytes.append(contentsOf: [UInt8](repeating: 0, count: MessagePrefix.size + capacity))
      let used = waitingBytes.withUnsafeMutableBytes { bytes in
        Self.frame(UnsafeMutableRawBufferPointer(rebasing: bytes[start...]), fill)
      }
      waitingBytes.removeLast(waitingBytes.count - start - used)
      return
    }
    while !unsent.isEmpty { sendPiece() }
    connection.session.write(MessagePrefix.size + capacity, on: stream) { Self.frame($0, fill) }
    connection.outputAdded()
  }

  /// Sends a message in two parts. `rest` is copied piece by piece as the connection takes it, so several calls can share it.
  package func send(_ head: UnsafeRawBufferPointer, followedBy rest: ArraySlice<UInt8>) {
    let length = head.count + rest.count
    guard stream != nil, !unsent.isEmpty || length > UnsentBytes.pieceBytes else {
      return send(capacity: length) { target in
        target.copyMemory(from: head)
        rest.withUnsafeBytes {
          UnsafeMutableRawBufferPointer(rebasing: target[head.count...]).copyMemory(from: $0)
        }
        return length
      }
    }
    guard state.sendMessage() else { return }
    unsent.add(head, rest)
    if stream?.bufferedBytes == 0 { sendPiece() }
  }

  private func sendPiece() {
    guard let stream, let connection, !stream.isEnded else { return unsent = UnsentBytes() }
    connection.session.write(min(unsent.count, UnsentBytes.pieceBytes), on: stream) {
      unsent.move(to: $0)
    }
    connection.outputAdded()
  }

  /// Sends the connection's output now, not at the end of this event loop tick. Not for use in a `ClientCallHandler`.
  package func flush() { connection?.flushIfScheduled() }

  /// Ends the request: no more messages follow.
  package func halfClose() {
    guard state.halfClose() else { return }
    guard let stream, let connection else {
      waitingEnd = true
      return
    }
    while !unsent.isEmpty { sendPiece() }
    connection.session.end(stream)
    connection.outputAdded()
  }

  /// Cancels the call: the stream is reset, and the handler gets CANCELLED.
  package func cancel() { refused(Status(.cancelled, "cancelled by the caller")) }

  /// Returns `bytes` of held messages to the flow-control window, so that the server may send more.
  package func giveBack(_ bytes: Int) {
    let given = min(bytes, heldBytes)
    guard given > 0 else { return }
    heldBytes -= given
    unreturnedBytes += given
    guard let stream, let connection else { return }
    updateWindow(stream, connection.session)
    connection.outputAdded()
  }

  private static func frame(
    _ target: UnsafeMutableRawBufferPointer, _ fill: (UnsafeMutableRawBufferPointer) -> Int
  ) -> Int {
    guard let start = target.baseAddress else { return 0 }
    let room = UnsafeMutableRawBufferPointer(rebasing: target[MessagePrefix.size...])
    let used = fill(room)
    precondition(
      used <= room.count, "a request message of \(used) bytes exceeds its buffer of \(room.count)")
    MessagePrefix.write(length: used, to: start)
    return MessagePrefix.size + used
  }
}

// MARK: - Called by the connection

extension ClientCall {
  /// Called when the call gets its stream. Sends the messages that were written before.
  func opened(_ stream: HTTP2Stream, on connection: ClientConnection) {
    self.stream = stream
    self.connection = connection
    openedAt = .now()
    let waiting = waitingBytes
    waitingBytes = []
    if !waiting.isEmpty {
      connection.session.write(waiting.count, on: stream) { target in
        waiting.withUnsafeBytes { target.copyMemory(from: $0) }
        return waiting.count
      }
    }
    if waitingEnd { connection.session.end(stream) }
  }

  func received(_ chunk: UnsafeRawBufferPointer, on stream: HTTP2Stream, session: HTTP2Session) {
    unreturnedBytes += chunk.count
    receivedBytes += chunk.count
    if state.isOpen {
      do throws(FramingError) {
        // Use a local variable, because `feed` calls the handler, which may call methods that access `self.deframer`.
        var deframer = self.deframer
        self.deframer = MessageDeframer()
        defer { self.deframer = deframer }
        try deframer.feed(chunk, limit: maxMessageBytes) { deliver($0) }
      } catch {
        if case .messageTooLarge = error { wasEndedHere = true }
        apply(state.receivedBadFraming(error))
      }
    }
    updateWindow(stream, session)
  }

  private func deliver(_ message: UnsafeRawBufferPointer) {
    switch state.receivedMessage() {
    case .accept:
      if managesFlowControl {
        heldBytes += message.count
        unreturnedBytes -= message.count
      }
      handler?.receive(message, on: self)
    case .end(let status, let trailers, _): finish(status, trailers)
    case .ignore: break
    }
  }

  private func updateWindow(_ stream: HTTP2Stream, _ session: HTTP2Session) {
    guard unreturnedBytes > 0 else { return }
    session.giveBack(unreturnedBytes, on: stream)
    unreturnedBytes = 0
  }

  func receivedHeaders(
    _ block: borrowing HTTP2HeaderBlock, isTrailers: Bool, endStream: Bool
  ) {
    if isTrailers, endStream, ResponseMetadata.isOK(block) {
      return apply(state.receivedOK(trailers: ResponseMetadata.ok))
    }
    if !isTrailers, !endStream, ResponseMetadata.isOrdinary(block) {
      return apply(state.receivedHeaders())
    }
    apply(
      state.receivedHeaders(
        httpStatus: Int(block.value(of: ":status") ?? "") ?? 0,
        headers: ResponseMetadata.of(block), endStream: endStream))
  }

  func receivedEnd() {
    apply(state.receivedEndWithoutTrailers(isMidMessage: deframer.isMidMessage))
  }

  func readyToSend() {
    guard state.isOpen else { return }
    if unsent.isEmpty { handler?.readyToSend(on: self) } else { sendPiece() }
  }

  /// Called when the stream was closed. `notProcessed`: the server reported that it did not process the request.
  func closed(_ code: HTTP2ErrorCode, notProcessed: Bool) {
    stream = nil
    connection = nil
    wasNotProcessed = notProcessed && state.isOpen
    apply(state.receivedReset(code: code.rawValue))
  }

  func lost(_ reason: String, notProcessed: Bool) {
    stream = nil
    connection = nil
    wasNotProcessed = notProcessed && state.isOpen
    apply(state.lostConnection(reason))
  }

  /// Ends the call because no connection could be established.
  func failed(_ error: RPCError) {
    guard state.isOpen else { return }
    connectError = error
    wasNotProcessed = true
    apply(state.lostConnection(error.description))
  }

  /// Ends the call with a status that this client creates, not the server.
  func refused(_ status: Status) {
    guard state.cancel() else { return }
    wasEndedHere = true
    finish(status, Metadata())
  }

  func checkDeadline(_ now: NIODeadline) {
    guard state.isOpen, let deadline, deadline <= now else { return }
    wasEndedHere = true
    apply(state.deadlinePassed())
  }

  private func apply(_ inbound: ClientCallState.Inbound) {
    if case .end(let status, let trailers, _) = inbound { finish(status, trailers) }
  }

  /// Reports the final status to the handler. If request or response are incomplete, also resets the stream.
  private func finish(_ status: Status, _ trailers: Metadata) {
    if let stream, let connection {
      let isSent = stream.isEnded && stream.bufferedBytes == 0
      if !isSent || !stream.peerEnded {
        connection.session.reset(stream, .cancel)
        connection.outputAdded()
      }
    }
    waitingBytes = []
    guard let handler else { return }
    self.handler = nil
    handler.ended(status, trailers: trailers, on: self)
  }
}
