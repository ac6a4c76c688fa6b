internal import GRPCWire
internal import NIOCore

/// Async calls, from any thread. Each message costs more than on the event loop. Cancelling the task cancels the call.
extension RPCChannel {
  /// Maximum number of attempts for a call. Only repeated if the server did not process it (RFC 9113 section 8.7).
  private static let maxAttempts = 3

  /// Makes a call with one request and one response.
  package func unary(
    _ path: String, _ request: [UInt8], metadata: [(String, String)] = [], timeout: Duration? = nil
  ) async throws(RPCError) -> [UInt8] {
    let deadline = timeout.map { NIODeadline.now() + TimeAmount($0) }
    for attempt in 1... {
      let left = deadline.map { Duration.nanoseconds(max(0, ($0 - .now()).nanoseconds)) }
      let outcome = await unaryOnce(path, request, metadata: metadata, timeout: left)
      if outcome.mayRepeat, attempt < Self.maxAttempts, !Task.isCancelled { continue }
      return try outcome.result.get()
    }
    throw .cancelled
  }

  /// Makes a call with one request and any number of responses. Flow control slows the server down to the reader's
  /// pace.
  /// - Parameter maxSilence: how long to wait for each response before the call fails. nil: no limit.
  package func serverStream(
    _ path: String, _ request: [UInt8], metadata: [(String, String)] = [], timeout: Duration? = nil,
    maxSilence: Duration? = nil
  ) -> ResponseStream {
    let mailbox = StreamMailbox(self, maxSilence: maxSilence)
    mailbox.open(path, request, metadata: metadata, timeout: timeout)
    return ResponseStream(mailbox)
  }

  private func unaryOnce(
    _ path: String, _ request: [UInt8], metadata: [(String, String)], timeout: Duration?
  ) async -> UnaryOutcome {
    let handler = UnaryHandler()
    return await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isOpen = run {
          handler.continuation = continuation
          if handler.isCancelled { return handler.finish(.failure(.cancelled)) }
          let call = self.start(
            path, shape: .unary, metadata: metadata, timeout: timeout, handler: handler)
          handler.call = call
          request.withUnsafeBytes { call.send($0) }
          call.halfClose()
        }
        if !isOpen {
          continuation.resume(
            returning: UnaryOutcome(result: .failure(closedError), mayRepeat: false))
        }
      }
    } onCancel: {
      _ = run {
        handler.isCancelled = true
        handler.call?.cancel()
      }
    }
  }
}

struct UnaryOutcome: Sendable {
  var result: Result<[UInt8], RPCError>
  /// Whether the call may be retried because the server did not process it.
  var mayRepeat: Bool
}

/// Collects the response of a unary call. Used on the event loop only.
private final class UnaryHandler: ClientCallHandler, @unchecked Sendable {
  var continuation: CheckedContinuation<UnaryOutcome, Never>?
  var call: ClientCall?
  var isCancelled = false
  private var response: [UInt8] = []

  func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {
    response = Array(message)
  }

  func readyToSend(on call: ClientCall) {}

  func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
    // If no connection could be established, the caller gets that error at once: `RPCChannel` has a backoff of its own.
    let mayRepeat = call.wasNotProcessed && call.connectError == nil && !isCancelled
    let error = isCancelled && call.connectError == nil ? .cancelled : call.error(status)
    finish(status.code == .ok ? .success(response) : .failure(error), mayRepeat: mayRepeat)
  }

  func finish(_ result: Result<[UInt8], RPCError>, mayRepeat: Bool = false) {
    continuation?.resume(returning: UnaryOutcome(result: result, mayRepeat: mayRepeat))
    continuation = nil
    call = nil
  }
}
