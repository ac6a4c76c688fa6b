import Gzip
import GRPCWire
import NIOCore

/// The complete request messages of a call that its handler has not got yet, because the event loop is busy, or an earlier
/// message is with another thread. The client's flow-control window stays closed meanwhile.
final class RequestBacklog {
  enum Wait {
    case turn
    case job(BackgroundJob)
    /// The handler has to answer earlier messages first.
    case handler
  }

  /// What the handler gets after the messages.
  enum End {
    case halfClose
    case failure(Status)
  }

  /// Not a tuple, which the queue would copy with generic code.
  struct Message {
    let bytes: ArraySlice<UInt8>
    let isCompressed: Bool
  }

  /// Approximate memory of a message besides its bytes.
  static let messageOverhead = 80

  var messages: CircularBuffer<Message> = CircularBuffer()
  /// Memory of `messages` and of the job.
  var bytes = 0
  var wait: Wait?
  var end: End?
}

extension ServerCall {
  /// No message is decompressed while the handler holds this many bytes. The flow-control window is no limit here, because
  /// it counts compressed bytes.
  private static let maxInflatedBytes = 1 << 20

  /// Lets a handler continue its `receive` on another thread. It gets no further input until `done` was called with the
  /// result. `done` is not called if the call ends or loses its authorization before.
  /// - Parameter bytes: the memory that `work` holds.
  package func continueInBackground<Value: Sendable>(
    holding bytes: Int, _ work: @escaping @Sendable () -> Value,
    then done: @escaping (Value) -> Void
  ) {
    guard isOpen, let owner else { return }
    openBacklog().bytes += bytes
    let job = owner.loop.turns.runInBackground(for: connection.caller, work) { [self] value in
      backlog?.bytes -= bytes
      backlog?.wait = nil
      if isStillAuthorized() { done(value) }
      resumeBacklog()
    }
    backlog?.wait = .job(job)
  }

  /// Called when the turn comes for which the call has waited.
  func takeTurn() {
    guard let backlog, case .turn? = backlog.wait else { return }
    backlog.wait = nil
    resumeBacklog(atLeastOne: true)
  }

  /// Called when the handler has given back bytes.
  func handlerHasAnswered() {
    guard let backlog, case .handler? = backlog.wait else { return }
    backlog.wait = .turn
    owner?.waitForTurn(self)
  }

  func enqueue(_ bytes: ArraySlice<UInt8>, isCompressed: Bool) {
    let backlog = openBacklog()
    backlog.messages.append(RequestBacklog.Message(bytes: bytes, isCompressed: isCompressed))
    backlog.bytes += bytes.count + RequestBacklog.messageOverhead
    passBacklog()
  }

  /// Reports invalid input to the handler, after the valid messages that came before it.
  func failInOrder(_ inbound: ServerCallState.Inbound) {
    guard let backlog, case .fail(let status) = inbound else { return fail(inbound) }
    backlog.end = .failure(status)
  }

  private func openBacklog() -> RequestBacklog {
    let open = backlog ?? RequestBacklog()
    backlog = open
    return open
  }

  private func resumeBacklog(atLeastOne: Bool = false) {
    passBacklog(atLeastOne: atLeastOne)
    countQueued()
    updateWindow()
  }

  private func passBacklog(atLeastOne: Bool = false) {
    var isDue = atLeastOne
    while let backlog, backlog.wait == nil, let owner {
      guard let next: RequestBacklog.Message = backlog.messages.first else { return endBacklog() }
      let (bytes, isCompressed): (ArraySlice<UInt8>, Bool) = (next.bytes, next.isCompressed)
      if isCompressed, unreturnedBytes < -Self.maxInflatedBytes {
        backlog.wait = .handler
      } else if owner.hasTime(for: isCompressed ? route.maxMessageBytes : bytes.count) || isDue {
        isDue = false
        backlog.messages.removeFirst()
        backlog.bytes -= bytes.count + RequestBacklog.messageOverhead
        guard isStillAuthorized() else { return }
        if isCompressed { inflate(bytes) } else { bytes.withUnsafeBytes { handle($0) } }
      } else {
        backlog.wait = .turn
        owner.waitForTurn(self)
      }
    }
  }

  private func endBacklog() {
    let end = backlog.take()?.end
    switch end {
    case .halfClose?: handler?.receiveEnd(on: self)
    case .failure(let status)?: reject(status)
    case nil: break
    }
  }

  private func isStillAuthorized() -> Bool {
    guard let refusal = refusal() else { return true }
    reject(refusal)
    return false
  }

  /// Ends the input here, also if later input was found invalid before.
  private func reject(_ status: Status) {
    _ = state.broke(status)
    fail(ServerCallState.Inbound.fail(status))
  }

  private func inflate(_ bytes: ArraySlice<UInt8>) {
    let limit = route.maxMessageBytes
    if let result = bytes.withUnsafeBytes({ Inflation.inflateIfSmall($0, limit: limit) }) {
      return inflated(result)
    }
    continueInBackground(
      holding: bytes.count, { bytes.withUnsafeBytes { Inflation.inflate($0, limit: limit) } },
      then: inflated)
  }

  private func inflated(_ result: Result<[UInt8], Inflation.Failure>) {
    let limit = route.maxMessageBytes
    switch result {
    case .success(let message): message.withUnsafeBytes { handle($0) }
    case .failure(.malformed(let reason)):
      reject(Status(.internal, "a message cannot be decompressed: \(reason)"))
    case .failure(.tooLarge):
      reject(
        Status(
          reason: .messageTooLarge, "a decompressed message is over the limit of \(limit) bytes",
          metadata: [("limit", "\(limit)")]))
    }
  }
}
