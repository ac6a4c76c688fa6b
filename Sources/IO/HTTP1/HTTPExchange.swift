package import NIOCore
import NIOHTTP1
import RPC

/// A request that waits for its response, or for the rest of it. Used on its connection's event loop only.
package final class HTTPExchange {
  package private(set) var request: HTTPRequest
  package let client: HTTPClient
  package let eventLoop: any EventLoop
  /// Called if the connection is closed before the response is complete.
  package var onCancel: (() -> Void)?
  /// Called when `isWritable` becomes true again.
  package var onWritable: (() -> Void)?
  /// Whether the response waits for events. A client that closes its sending side is then taken to have left.
  package var isLive = false {
    didSet { connection?.closeIfUnneeded() }
  }
  let head: HTTPRequestHead
  /// Whether the connection is closed after the response.
  let closes: Bool
  /// Nil after the response, and when the connection has ended.
  private(set) var connection: HTTPConnection?
  /// Counts the request's body until nothing refers to this object, even if the client has left.
  private let memory: HTTPMemory
  private var waitLimit: (end: NIODeadline, giveUp: () -> Void)?

  init(
    _ head: HTTPRequestHead, _ request: HTTPRequest, _ client: HTTPClient,
    on connection: HTTPConnection, _ memory: HTTPMemory, closes: Bool
  ) {
    self.head = head
    self.request = request
    self.client = client
    self.connection = connection
    self.memory = memory
    self.closes = closes
    eventLoop = connection.loop.eventLoop
  }

  /// Whether the response is not complete, and the client still waits for it.
  package var isOpen: Bool { connection != nil }

  /// Sends the response. Has no effect if there was one before, or if the client has closed the connection.
  package func respond(_ response: HTTPResponse) {
    finish()?.send(response, head, id: request.id, closes: closes)
  }

  /// For `Handlers.admit`: whether the body has a few KiB at most, is not compressed, and comes without being asked for.
  package var hasShortBody: Bool {
    (1...4_096).contains(connection?.missingBytes ?? 0)
      && !request.headers.contains { $0.name == "expect" || $0.name == "content-encoding" }
  }

  /// For `Handlers.admit`: lets the body come, unless the request has had its response. It is not read before.
  package func admit() { finish()?.admitted(head, request) }

  /// Closes the connection without a response, or without the rest of it.
  package func abort() { finish()?.close(nil) }

  /// Calls `giveUp` up to a second after `time`, unless the response is complete by then.
  package func limitWait(to time: TimeAmount, _ giveUp: @escaping () -> Void) {
    if isOpen { waitLimit = (.now() + time, giveUp) }
  }

  func endWait(ifOverAt now: NIODeadline) {
    if let end = waitLimit?.end, end <= now { waitLimit.take()?.giveUp() }
  }

  /// Runs `body` at once or, if the event loop is busy, when the turn of this subject comes.
  package func runFairly(for subject: String, _ body: @escaping () -> Void) {
    connection?.loop.turns.run(for: subject, at: "/", body)
  }

  /// Gives a follower one turn, after the event loop has served its sockets.
  package func queue(_ follower: any HTTPFollower, for subject: String) {
    connection?.loop.followers.add(follower, of: subject)
  }

  /// Runs `work` on another thread, then passes its result to `done`, unless the client has left. Replaces `onCancel`.
  package func runInBackground<Value: Sendable>(
    for subject: String, _ work: @escaping @Sendable () -> Value,
    then done: @escaping (Value) -> Void
  ) {
    let job = connection?.loop.turns.runInBackground(for: subject, work, then: done)
    onCancel = { job?.cancel() }
  }

  /// Returns false if the memory budget does not allow the new body.
  func replaceBody(with bytes: [UInt8]) -> Bool {
    guard memory.hold(bytes.count) else { return false }
    request.body = ByteBuffer(bytes: bytes)
    return true
  }

  // MARK: A response in pieces

  /// Sends the head of a response whose body follows with `write`, and ends with the connection.
  package func begin(_ response: HTTPResponse) {
    connection?.beginStream(response, head, id: request.id)
  }

  /// Whether the kernel has taken all that was written. Writing only then bounds the memory for a slow client.
  package var isWritable: Bool { connection?.isFlushed ?? false }

  package func write(_ bytes: ByteBuffer) { connection?.write(bytes) }

  package func end() { finish()?.endResponse(closes: true) }

  // MARK: Ending

  func cancel() {
    let onCancel = self.onCancel
    _ = finish()
    onCancel?()
  }

  private func finish() -> HTTPConnection? {
    defer { (connection, onCancel, onWritable, waitLimit) = (nil, nil, nil, nil) }
    return connection
  }
}
