package import GRPCWire

/// A gRPC method offered by a server: path, limits, authorization and handler.
package struct RPCMethod: Sendable {
  /// The request path, `/package.Service/Method`.
  package let path: String
  package let shape: StreamingShape
  /// Maximum size of a request message, in bytes. nil: the server's default.
  package let maxMessageBytes: Int?
  /// Checks the access rules: returns nil if the caller may make the call, or else the status that rejects it. Called
  /// at the start of a call and, if the rules have changed since, before the call's next message.
  package let refusal: @Sendable (ServerCall) -> Status?
  /// Lets a denial at the start of a call name what the request is about.
  let object: ObjectField?
  /// Creates the handler of a call, on the connection's event loop, when the request headers have arrived. May already
  /// end the call.
  package let start: @Sendable (ServerCall) -> any ServerCallHandler

  package init(
    path: String, shape: StreamingShape, maxMessageBytes: Int? = nil, object: ObjectField? = nil,
    refusal: @escaping @Sendable (ServerCall) -> Status? = { _ in nil },
    start: @escaping @Sendable (ServerCall) -> any ServerCallHandler
  ) {
    self.path = path
    self.shape = shape
    self.maxMessageBytes = maxMessageBytes
    self.object = object
    self.refusal = refusal
    self.start = start
  }
}

/// Handles one call. All methods are called on the connection's event loop.
package protocol ServerCallHandler: AnyObject {
  /// Handles a complete request message; the bytes are valid until this returns. If the method has a single request,
  /// the message is known to be the only one.
  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall)
  /// The same for a handler that keeps the bytes: `kept` returns them, without a copy if they are buffered already.
  func receive(
    _ message: UnsafeRawBufferPointer, on call: ServerCall, kept: () -> ArraySlice<UInt8>)
  /// Called when the client has half-closed the call, so that no further request message follows.
  func receiveEnd(on call: ServerCall)
  /// Called when the request is invalid, too large or not authorized. No further message follows. The handler must end
  /// the call with `status`, at once or after it has responded to earlier messages.
  func receiveFailed(_ status: Status, on call: ServerCall)
  /// Called when the caller loses its authorization during the call. The handler must end the call with `status`,
  /// unless a change is in progress: that one continues, and the client gets its outcome.
  func authorizationRevoked(_ status: Status, on call: ServerCall)
  /// Called when all buffered responses were sent, so that the handler may send more.
  func readyToSend(on call: ServerCall)
  /// Called when the call has ended without a `finish` by this handler. The handler can send nothing more, and must
  /// release its resources.
  func ended(_ reason: CallEnd, on call: ServerCall)
  /// Returns the status to send when the call's deadline passes.
  func statusAtDeadline(on call: ServerCall) -> Status
  /// Returns the status to send if the server stops before the call has ended.
  func statusWhenStopping(on call: ServerCall) -> Status
}

extension ServerCallHandler {
  package func receive(
    _ message: UnsafeRawBufferPointer, on call: ServerCall, kept: () -> ArraySlice<UInt8>
  ) { receive(message, on: call) }
  package func receiveEnd(on call: ServerCall) {}
  package func receiveFailed(_ status: Status, on call: ServerCall) { call.fail(status) }
  package func authorizationRevoked(_ status: Status, on call: ServerCall) {
    receiveFailed(status, on: call)
  }
  package func readyToSend(on call: ServerCall) {}
  package func ended(_ reason: CallEnd, on call: ServerCall) {}
  package func statusAtDeadline(on call: ServerCall) -> Status { .deadlineExceeded }
  package func statusWhenStopping(on call: ServerCall) -> Status { .stopping }
}

/// Why a call ended without its handler finishing it.
package enum CallEnd: Equatable, Sendable {
  /// The client reset the stream.
  case cancelled
  case connectionLost
  case deadline
  /// The server is stopping, and the time for open calls to end has passed.
  case stopping
  /// The server ended the call with this status, for example because the request was invalid.
  case failed(Status)
}

extension Status {
  package static let deadlineExceeded = Status(
    reason: .deadlineExceeded, "the deadline passed")

  /// Status for calls that a stopping server ends. The client may retry, here or on another server.
  package static let stopping = Status(
    reason: .draining, "the server is stopping", retryAfter: .seconds(1))
}
