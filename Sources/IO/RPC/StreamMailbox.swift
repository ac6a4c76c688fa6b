internal import GRPCWire
internal import NIOCore
internal import Synchronization

/// Two message queues that connect a task with a streaming call on the event loop. Both have a limited size. Responses:
/// the server may send more only when the task takes messages, so the queue holds at most one flow-control window, or
/// one message. Requests: a task that sends faster than the network has to wait.
final class StreamMailbox: Sendable {
  /// Number of queued request bytes at which `send` starts to wait.
  private static let maxRequestBytes = 256 << 10

  private struct Shared {
    var responses: [[UInt8]] = []
    /// The result of the call; nil while the call is open.
    var end: Result<Void, RPCError>?
    var reader: CheckedContinuation<Void, Never>?
    var requests: [[UInt8]] = []
    var requestsEnded = false
    /// Size in bytes of the request messages that HTTP/2 has not sent yet.
    var requestBytes = 0
    var senders: [CheckedContinuation<Void, Never>] = []
    var isSendScheduled = false
    var isCancelled = false
  }

  private let channel: RPCChannel
  private let shared = Mutex(Shared())
  private let handler = Handler()

  /// How long to wait for more response bytes before the call fails. nil: no limit.
  private let maxSilence: Duration?

  init(_ channel: RPCChannel, maxSilence: Duration? = nil) {
    self.channel = channel
    self.maxSilence = maxSilence
  }

  func open(
    _ path: String, shape: StreamingShape, metadata: [(String, String)], timeout: Duration?
  ) {
    let isOpen = channel.run { [self] in
      if shared.withLock({ $0.isCancelled }) { return end(.failure(.cancelled)) }
      handler.mailbox = self
      let call = channel.start(
        path, shape: shape, metadata: metadata, timeout: timeout, handler: handler)
      call.managesFlowControl = true
      handler.call = call
      sendRequests()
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

  // MARK: - Responses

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
    let (reader, senders) = shared.withLock { shared in
      if shared.end == nil { shared.end = shared.isCancelled ? .failure(.cancelled) : result }
      defer {
        shared.reader = nil
        shared.senders = []
        shared.requests = []
      }
      return (shared.reader, shared.senders)
    }
    reader?.resume()
    for sender in senders { sender.resume() }
  }

  // MARK: - Requests

  /// Queues a request message, even if the queue is full.
  func enqueue(_ message: [UInt8]) {
    schedule { shared in
      shared.requests.append(message)
      shared.requestBytes += message.count
    }
  }

  func enqueueEnd() { schedule { $0.requestsEnded = true } }

  /// Queues a request message, and waits first while the queue is full. Throws if the call has ended.
  func send(_ message: [UInt8]) async throws(RPCError) {
    while true {
      let (isFull, end) = shared.withLock { ($0.requestBytes >= Self.maxRequestBytes, $0.end) }
      if let end {
        try end.get()
        throw .status(Status(.failedPrecondition, "the server has ended the call"))
      }
      if Task.isCancelled {
        cancel()
        throw .cancelled
      }
      guard isFull else { return enqueue(message) }
      await withTaskCancellationHandler {
        await withCheckedContinuation { waitForCapacity($0) }
      } onCancel: {
        cancel()
      }
    }
  }

  private func waitForCapacity(_ continuation: CheckedContinuation<Void, Never>) {
    let goesOn = shared.withLock { shared in
      guard shared.requestBytes >= Self.maxRequestBytes, shared.end == nil else { return true }
      shared.senders.append(continuation)
      return false
    }
    if goesOn { continuation.resume() }
  }

  private func schedule(_ change: (inout Shared) -> Void) {
    let mustWake = shared.withLock { shared in
      guard shared.end == nil else { return false }
      change(&shared)
      defer { shared.isSendScheduled = true }
      return !shared.isSendScheduled
    }
    // `run` does nothing if the channel is closed. Then the call ends as well, so its messages are not needed.
    if mustWake { _ = channel.run { [self] in sendRequests() } }
  }

  /// Passes all queued requests to the call. Runs on the event loop.
  private func sendRequests() {
    guard let call = handler.call else { return }
    let (messages, isEnd) = shared.withLock { shared in
      defer { shared.requests = [] }
      shared.isSendScheduled = false
      return (shared.requests, shared.requestsEnded)
    }
    for message in messages { message.withUnsafeBytes { call.send($0) } }
    if isEnd { call.halfClose() }
    noteTaken(call)
  }

  private func noteTaken(_ call: ClientCall) {
    let senders = shared.withLock { shared -> [CheckedContinuation<Void, Never>] in
      shared.requestBytes = call.bufferedBytes + shared.requests.reduce(0) { $0 + $1.count }
      guard shared.requestBytes < Self.maxRequestBytes else { return [] }
      defer { shared.senders = [] }
      return shared.senders
    }
    for sender in senders { sender.resume() }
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

    func readyToSend(on call: ClientCall) { mailbox?.noteTaken(call) }

    func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
      let mailbox = self.mailbox
      self.mailbox = nil
      self.call = nil
      mailbox?.end(status.code == .ok ? .success(()) : .failure(call.error(status)))
    }
  }
}
