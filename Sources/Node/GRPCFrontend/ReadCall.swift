package import GRPCWire
package import LogOperations
import NIOCore
package import RPC

/// Encodes what a source delivers as the responses of one gRPC method.
package protocol ReadReply {
  associatedtype Source: ReadSource

  /// When a client that takes heartbeats gets its first position.
  var firstPosition: FirstPosition { get }
  /// Whether the end of a unary call's wait also ends a scan.
  var endsWhileReading: Bool { get }
  func send(_ batch: Source.Batch, on call: ServerCall)
  /// Sends a response without records.
  func sendPosition(of source: Source, isStalled: Bool, on call: ServerCall)
  /// Whether a call that ends without a further record gets a last position. Throws if such an end is an error.
  func endsWithPosition(_ source: Source) throws(OperationError) -> Bool
  /// Whether the client gets its position before the call waits for records.
  func waitsWithPosition(_ source: Source) -> Bool
  func stalled(_ source: Source, after limit: Duration) -> Status
}

extension ReadReply {
  package var endsWhileReading: Bool { true }
  package func waitsWithPosition(_ source: Source) -> Bool { false }

  package func stalled(_ source: Source, after limit: Duration) -> Status {
    Status(
      reason: .consumerStalled, "the client read nothing for \(limit): resume at the last position")
  }
}

/// After a lost connection, a start such as "earliest" could mean a later place. So a client learns early what it means.
package enum FirstPosition {
  case atStart, beforeWaiting, withHeartbeat
}

/// A `ReadCall` of any source.
package protocol RunningRead: AnyObject {
  func begin()
  func readyToSend()
  @discardableResult func release() -> Bool
}

/// Sends the batches of a `ReadSession` as fast as flow control permits. A unary call ends with its first message.
///
/// The next batch is read only when at least half of the previous message was sent. So a consumer that does not read
/// occupies the memory of about one message and does not slow down others.
package final class ReadCall<Reply: ReadReply>: RunningRead {
  private let session: ReadSession<Reply.Source>
  private let reply: Reply
  private let loop: GRPCLoop
  private let call: ServerCall
  private let isStream: Bool
  private let idleMs: UInt32
  private let messageBytes: Int
  private let takesEmptyHeartbeats: Bool
  private var heartbeat: HeartbeatTimer?
  private var backpressure = Backpressure()
  /// `withHeartbeat` once anything was sent.
  private var firstPosition = FirstPosition.withHeartbeat
  private var mayWait: Bool
  /// Whether the wait of a unary call has ended during a read from the bucket.
  private var endsAfterStep: Bool = false
  /// Whether the call lets others go first.
  private var isYielding = false
  private var isOver = false

  /// - Parameter idleMs: after this time without a record, a stream sends a heartbeat and a unary call ends. With 0, a stream
  ///   has no heartbeats and a unary call does not wait.
  /// - Parameter takesEmptyHeartbeats: whether the client skips empty messages, which it gets while there is no position yet.
  package init(
    _ source: Reply.Source, _ reply: Reply, idleMs: UInt32, takesEmptyHeartbeats: Bool = false,
    _ loop: GRPCLoop, _ call: ServerCall
  ) {
    self.takesEmptyHeartbeats = takesEmptyHeartbeats
    session = ReadSession(source)
    (self.reply, self.loop, self.call, self.idleMs) = (reply, loop, call, idleMs)
    isStream = call.shape == .serverStreaming
    messageBytes = loop.core.limits.streamMessageBytes
    mayWait = isStream || idleMs > 0
  }

  package func begin() {
    if mayWait { session.stayOpen() }
    if idleMs > 0 { isStream ? startHeartbeats() : limitWait() }
    session.open { [self] event in
      switch event {
      case .ready:
        if firstPosition == .atStart { sendPosition() }
        pump()
      case .tick(let now, _):
        backpressure.endIfStalled(
          call, at: now, after: loop.core.limits.consumerStall, release: release
        ) { reply.stalled(session.source, after: $0) }
      case .failed(let error): finish(Status(error))
      }
    }
  }

  private func startHeartbeats() {
    firstPosition = reply.firstPosition
    heartbeat = HeartbeatTimer(every: idleMs, on: call, loop.timers) { [weak self] in
      // Also during a long scan. Otherwise the client would assume that the stream hangs.
      guard let self, call.bufferedBytes == 0 else { return }
      if session.hasBegun { return sendPosition() }
      if takesEmptyHeartbeats, session.isSeeking { call.send(capacity: 0) { _ in 0 } }
    }
  }

  private func limitWait() {
    call.waitsOnPurpose = true
    let amount = min(.milliseconds(Int64(idleMs)), TimeAmount(loop.core.limits.maxWait))
    loop.timers.set(for: call, at: .now() + amount) { [weak self] in
      guard let self else { return }
      mayWait = false
      // A client with a short wait would never learn that the bucket fails.
      guard !session.awaitsBucket else {
        return endsAfterStep = session.hasBegun && reply.endsWhileReading
      }
      if session.isWaiting || session.hasBegun && reply.endsWhileReading { finishEmpty() }
    }
  }

  // MARK: - Sending

  package func readyToSend() {
    backpressure.clientHasRead()
    pump()
  }

  private func pump() {
    let began = NIODeadline.now()
    while session.isReady, !isYielding, hasCapacity() {
      var hasSent = false
      let progress: ReadProgress
      do throws(OperationError) {
        progress = try session.read { batch in
          reply.send(batch, on: call)
          hasSent = true
        }
      } catch {
        return finish(Status(error))
      }
      if hasSent {
        guard isStream else { return finish(.ok) }
        firstPosition = .withHeartbeat
        heartbeat?.sent()
      }
      switch progress {
      case .more: if loop.operations.reader.hasTakenLong(since: began) { return letOthersGo() }
      case .pending where endsAfterStep: return finishEmpty()
      case .pending: return
      case .atEnd where mayWait:
        if firstPosition == .beforeWaiting || reply.waitsWithPosition(session.source) {
          sendPosition()
        }
        return session.wait()
      case .atEnd, .finished: return finishEmpty()
      }
    }
  }

  private func letOthersGo() {
    isYielding = true
    call.runFairly { [self] in
      isYielding = false
      pump()
    }
  }

  private func hasCapacity() -> Bool {
    guard isStream else { return call.mayRespond() }
    return backpressure.allows(session, call, messageBytes: messageBytes, loop.operations)
  }

  private func sendPosition() {
    do throws(OperationError) { try session.refresh() } catch { return finish(Status(error)) }
    firstPosition = .withHeartbeat
    reply.sendPosition(of: session.source, isStalled: isStream && session.isStalled, on: call)
  }

  // MARK: - Ending

  private func finishEmpty() {
    guard !isOver else { return }
    do throws(OperationError) {
      if try reply.endsWithPosition(session.source) { sendPosition() }
      finish(.ok)
    } catch {
      finish(Status(error))
    }
  }

  private func finish(_ status: Status) {
    if release() { call.finish(status) }
  }

  /// Stops all timers and reads of the call. Returns false if the call had already ended.
  package func release() -> Bool {
    if isOver { return false }
    isOver = true
    session.close()
    heartbeat.take()?.stop()
    if !isStream, idleMs > 0 { loop.timers.cancel(for: call) }
    return true
  }
}
