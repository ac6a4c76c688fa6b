/// Server's state of one gRPC call. Checks that messages are received and sent in a valid order. Created when the
/// request headers are accepted. Kept small, because a server has one for each open stream.
package struct ServerCallState: Equatable, Sendable {
  package let shape: StreamingShape
  private var requests = 0
  private var responses = 0
  private var input = Input.open
  private var headersSent = false
  package private(set) var isOpen = true

  private enum Input {
    case open
    case ended
    /// The client violated the protocol. All further input is ignored.
    case failed
  }

  package init(shape: StreamingShape) { self.shape = shape }

  package var hasRequest: Bool { requests > 0 }

  /// Whether messages from the client are still processed: the call is open, and no protocol violation has occurred.
  package var takesInput: Bool { isOpen && input != .failed }

  /// Whether a stream of requests has begun and goes on, so that its messages need no `receivedMessage`.
  package var isStreaming: Bool { isOpen && input == .open && hasRequest && shape.streamsRequests }

  // MARK: - From the client

  /// What the server must do with input from the client.
  package enum Inbound: Equatable, Sendable {
    /// Pass the input to the handler.
    case deliver
    /// The client violated the protocol. Returned once per call; the handler must end the call with this status.
    case fail(Status)
    /// Drop the input: the call has ended or failed.
    case ignore
  }

  package mutating func receivedMessage() -> Inbound {
    guard isOpen else { return .ignore }
    guard input == .open else {
      return broke(Status(.internal, "the client sent a message after the end of the request"))
    }
    if requests == 1, !shape.streamsRequests {
      return broke(Status(.internal, "the client sent several messages; this method takes one"))
    }
    requests = min(requests + 1, 2)
    return .deliver
  }

  package mutating func receivedBadFraming(_ error: FramingError) -> Inbound {
    broke(error.status)
  }

  /// Records that the client violated the protocol or a limit, as `status` describes.
  package mutating func broke(_ status: Status) -> Inbound {
    guard takesInput else { return .ignore }
    input = .failed
    return .fail(status)
  }

  /// - Parameter isMidMessage: whether the last request message is incomplete.
  package mutating func receivedHalfClose(isMidMessage: Bool) -> Inbound {
    guard isOpen, input == .open else { return .ignore }
    if isMidMessage { return broke(Status(.internal, "the request ends inside a message")) }
    if requests == 0, !shape.streamsRequests {
      return broke(Status(.internal, "the client sent no message; this method takes one"))
    }
    input = .ended
    return .deliver
  }

  /// Handles a stream reset by the client, or a lost connection. The server cannot send anything more in this call.
  package mutating func receivedReset() -> Inbound {
    guard isOpen else { return .ignore }
    isOpen = false
    return .deliver
  }

  // MARK: - From the handler

  /// What to send for a response message.
  package enum Outbound: Equatable, Sendable {
    /// Send the response headers, then the message.
    case headersAndMessage
    case message
    /// The call has already ended: drop the message.
    case ignore
  }

  package mutating func sendMessage() -> Outbound {
    guard isOpen else { return .ignore }
    precondition(
      responses == 0 || shape.streamsResponses,
      "cannot send a second response message to a \(shape) method")
    responses = 1
    defer { headersSent = true }
    return headersSent ? .message : .headersAndMessage
  }

  /// How to send the final status of a call.
  package enum Ending: Equatable, Sendable {
    /// One HEADERS frame with both the response headers and the status.
    case trailersOnly(Status)
    case trailers(Status)
    /// The call has already ended: send nothing.
    case ignore
  }

  /// The usual case of `finish`: a bare OK after a response. Returns false, and changes nothing, in any other case.
  package mutating func finishIfPlain(_ status: Status) -> Bool {
    guard isOpen, headersSent, status.code == .ok, status.message.isEmpty, status.details.isEmpty
    else { return false }
    isOpen = false
    return true
  }

  /// Ends the call with a status, even if the client is still sending.
  package mutating func finish(_ status: Status) -> Ending {
    guard isOpen else { return .ignore }
    isOpen = false
    var status = status
    if status.code == .ok, responses == 0, !shape.streamsResponses {
      status = Status(.internal, "the method ended without a response")
    }
    return headersSent ? .trailers(status) : .trailersOnly(status)
  }
}
