import GRPCWire
import HTTP2
import NIOCore

/// Handles the events of the HTTP/2 session. Most of them concern one call and are passed on to it.
extension ClientConnection: HTTP2SessionDelegate {
  func received(
    _ block: borrowing HTTP2HeaderBlock, _ kind: HTTP2HeaderKind, on stream: HTTP2Stream,
    endStream: Bool
  ) {
    guard let call = Self.call(of: stream) else { return }
    if block.isTooLarge {
      return call.refused(Status(.resourceExhausted, "the response headers exceed the size limit"))
    }
    call.receivedHeaders(block, isTrailers: kind == .trailers, endStream: endStream)
  }

  func received(_ chunk: UnsafeRawBufferPointer, on stream: HTTP2Stream) {
    guard let raw = stream.context else { return }
    Unmanaged<ClientCall>.fromOpaque(raw)._withUnsafeGuaranteedRef {
      $0.received(chunk, on: stream, session: session)
    }
  }

  func receivedEnd(on stream: HTTP2Stream) { Self.call(of: stream)?.receivedEnd() }

  func streamClosed(_ stream: HTTP2Stream, _ code: HTTP2ErrorCode) {
    guard let raw = stream.context else { return }
    stream.context = nil
    Unmanaged<ClientCall>.fromOpaque(raw).takeRetainedValue().closed(
      code, notProcessed: code == .refusedStream || stream.id > lastStreamID)
    // The session still counts this stream as open, so waiting calls are started later, in `flush`.
    hasNewCapacity = true
  }

  func receivedSettings() {
    maxStreams = session.peerMaxConcurrentStreams
    hasNewCapacity = true
    guard phase == .awaitingSettings || phase == .handshaking, let context else { return }
    phase = .ready
    if let interval = configuration.keepaliveInterval {
      keepalive = Keepalive(
        interval: interval, timeout: configuration.keepaliveTimeout, on: context.eventLoop,
        sendPing: {
          self.session.ping(0)
          self.outputAdded()
        },
        onLoss: {
          let limit = TimeAmount(self.configuration.keepaliveTimeout).text
          self.fail(.timeout, self.lostText("no answer to a PING within \(limit)"))
        })
    }
    owner.connectionReady(self)
  }

  func receivedPingAcknowledgement(_ payload: UInt64) {}

  func receivedGoAway(lastStreamID: Int32, _ code: HTTP2ErrorCode) {
    self.lastStreamID = lastStreamID
    let isInUse: Bool = phase == .ready && session.streamCount > 0
    startDraining()
    if isInUse, owner.onReplaced != nil { owner.dialIfIdle() }
  }
}
