import GRPCWire
import HTTP2
import NIOCore

/// Limits the large responses to unary calls on one connection: a new one is created only after the client has received
/// earlier ones. Otherwise a client that sends a thousand requests and reads nothing would fill the server's memory.
extension ServerConnection {
  /// When the client has yet to receive this many bytes of large responses, no further large response is created.
  private static let maxUndeliveredBytes = 1 << 20

  var hasUndeliveredResponses: Bool { undeliveredBytes >= Self.maxUndeliveredBytes }

  /// Asks the oldest waiting call for its response. Returns false if none waits or the client must read first.
  func resumeNextResponse() -> Bool {
    guard hasWaitingResponses, !hasUndeliveredResponses else { return false }
    var oldest: ServerCall?
    forEachCall { call, _ in
      if call.isOpen, call.isWaitingToRespond { oldest = call }
    }
    hasWaitingResponses = oldest != nil
    oldest?.isWaitingToRespond = false
    oldest?.readyToSend()
    return oldest != nil
  }

  /// Resets streams from which the client has read nothing for `responseStallTimeout`, and ends the calls that wait
  /// until these responses are read. Called once a second.
  func resetStalledResponses(_ now: NIODeadline) {
    guard undeliveredBytes > 0 else { return }
    let drainTimeout = loop.configuration.responseStallTimeout
    var hasStalled = false
    forEachCall { call, stream in
      guard !call.isOpen, stream.bufferedBytes > 0 else { return }
      if call.bufferedAtLastTick != stream.bufferedBytes {
        call.bufferedAtLastTick = stream.bufferedBytes
        call.lastProgressAt = now
      } else if now - call.lastProgressAt > drainTimeout {
        hasStalled = true
        reset(stream)
      }
    }
    guard hasStalled else { return }
    forEachCall { call, _ in
      if call.isOpen, call.isWaitingToRespond { call.fail(.earlierResponsesStalled) }
    }
  }

  func reset(_ stream: HTTP2Stream) {
    session?.reset(stream, .cancel)
    needsFlush()
  }

  /// Calls `body` for each open stream, newest first.
  func forEachCall(_ body: (ServerCall, HTTP2Stream) -> Void) {
    session?.forEachStream { stream in
      guard let pointer = stream.context else { return }
      Unmanaged<ServerCall>.fromOpaque(pointer)._withUnsafeGuaranteedRef { body($0, stream) }
    }
  }
}

extension ServerCall {
  /// Size in bytes from which on a response is large. Smaller ones never have to wait.
  private static let largeResponseBytes = 8 << 10

  /// Whether the handler may create a large response now. If not, its `readyToSend` is called when it may.
  package func mayRespond() -> Bool {
    guard let owner, owner.hasUndeliveredResponses else { return true }
    isWaitingToRespond = true
    owner.hasWaitingResponses = true
    return false
  }

  func countResponse(_ bytes: Int) {
    guard bytes > Self.largeResponseBytes, !state.shape.streamsResponses else { return }
    undeliveredBytes = bytes
    owner?.undeliveredBytes += bytes
  }

  /// Removes this call's response from the connection's `undeliveredBytes`, because the stream was closed.
  func uncountResponse() {
    owner?.undeliveredBytes -= undeliveredBytes
    undeliveredBytes = 0
  }
}

extension Status {
  fileprivate static let earlierResponsesStalled = Status(
    reason: .consumerStalled, "the client does not read earlier responses on this connection")
}
