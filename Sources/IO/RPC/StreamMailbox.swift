internal import GRPCWire
internal import NIOCore
internal import Synchronization

/// The queue of responses that connects a task with a server-streaming call on the event loop. The server may send more
/// only when the task takes messages, so the queue holds at most one flow-control window, or one message.
final class StreamMailbox: Sendable {
  private struct Shared {
    var responses: [[UInt8]] = []
    /// The result of the call; nil while the call is open.
    var end: Result<Void, RPCError>?
    var reader: CheckedContinuation<Void, Never>?
    var isCancelled = false
  }

  private let channel: RPCChannel
  private let shared = Mutex(Shared())
  private let handler = Handler()

  /// How long to wait for more response bytes before the call fails. nil: no limit.
  private let maxSilence: Duration?

  init(_ channel: RPCChannel, maxSilence: Duration?) {
    self.channel = channel
    self.maxSilence = maxSilence
  }

  func open(_ path: String, _ request: [UInt8], metadata: [(String, String)], timeout: Duration?) {
    let isOpen = channel.run { [self] in
      if shared.withLock({ $0.isCancelled }) { return end(.failure(.cancelled)) }
      handler.mailbox = self
      let call = channel.start(
        path, shape: .serverStreaming, metadata: metadata, timeout: timeout, handler: handler)
      call.managesFlowControl = true
      handler.call = call
      request.withUnsafeBytes { call.send($0) }
      call.halfClose()
    }
    if !isOpen { end(.failure(channel.closedError)) }
  }

  /// Cancels the call. Does nothing if the call has ended.
  func cancel() {
    let isOpen = shared.withLock { shared in
      shared.isCancelled = true
      return shared.end == nil
    }
    guard isOpen else { return }
    _ = channel.run { [handler] in handler.call?.cancel() }
  }

  /// Waits for messages and returns all that have arrived. Returns nil if the call has ended with OK.
  func take() async throws(RPCError) -> [[UInt8]]? {
    while true {
      let (messages, end) = shared.withLock { shared in
        defer { shared.responses = [] }
        return (shared.responses, shared.end)
      }
      if !messages.isEmpty {
        let bytes = messages.reduce(0) { $0 + $1.count }
        _ = channel.run { [handler] in handler.call?.giveBack(bytes) }
        return messages
      }
      if let end {
        try end.get()
        return nil
      }
      let timer = maxSilence.map { limit in
        Task {
          // On a slow link, one message may take longer than the limit.
          var before: Int
          var received = await receivedBytes()
          repeat {
            before = received
            try await Task.sleep(for: limit)
            received = await receivedBytes()
          } while received > before
          try Task.checkCancellation()
          timedOut(for: limit)
        }
      }
      defer { timer?.cancel() }
      await withTaskCancellationHandler {
        await withCheckedContinuation { waitForResponse($0) }
      } onCancel: {
        cancel()
      }
    }
  }

  private func receivedBytes() async -> Int {
    await withCheckedContinuation { continuation in
      let isOpen = channel.run { [handler] in
        continuation.resume(returning: handler.call?.receivedBytes ?? 0)
      }
      if !isOpen { continuation.resume(returning: 0) }
    }
  }

  private func timedOut(for limit: Duration) {
    end(.failure(.limit(Status(.deadlineExceeded, "the server sent nothing for \(limit)"))))
    _ = channel.run { [handler] in handler.call?.cancel() }
  }

  private func waitForResponse(_ continuation: CheckedContinuation<Void, Never>) {
    let isThere = shared.withLock { shared in
      precondition(shared.reader == nil, "two tasks read the same call")
      guard shared.responses.isEmpty, shared.end == nil else { return true }
      shared.reader = continuation
      return false
    }
    if isThere { continuation.resume() }
  }

  private func deliver(_ message: UnsafeRawBufferPointer) {
    let reader = shared.withLock { shared in
      shared.responses.append(Array(message))
      defer { shared.reader = nil }
      return shared.reader
    }
    reader?.resume()
  }

  private func end(_ result: Result<Void, RPCError>) {
    let reader = shared.withLock { shared in
      if shared.end == nil { shared.end = shared.isCancelled ? .failure(.cancelled) : result }
      defer { shared.reader = nil }
      return shared.reader
    }
    reader?.resume()
  }
}

extension StreamMailbox {
  /// Passes the call's events to the mailbox. Used on the event loop only.
  private final class Handler: ClientCallHandler, @unchecked Sendable {
    /// Retained until the call ends.
    var mailbox: StreamMailbox?
    var call: ClientCall?

    func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {
      mailbox?.deliver(message)
    }

    func readyToSend(on call: ClientCall) {}

    func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
      let mailbox = self.mailbox
      self.mailbox = nil
      self.call = nil
      mailbox?.end(status.code == .ok ? .success(()) : .failure(call.error(status)))
    }
  }
}
