import HTTP2
import NIOCore
import TLS

extension ClientConnection {
  /// Maximum number of plaintext bytes per write: eight full TLS records.
  private static let pieceBytes = 8 * TLSSession.maxRecordBytes
  private static let maxPiecesPerTurn = 8

  /// Sends output until the socket accepts no more. Calls that have nothing left to send are asked for more.
  func flush() {
    guard let socket, phase != .closed, !isFlushing else { return }
    isFlushing = true
    serveWaiting()
    sendPendingTLS()
    if tls == nil || tls?.state == .established { pump(to: socket) }
    isFlushing = false
    // Streams may have ended in `pump`, too, so that more waiting calls can start.
    serveWaiting()
    if phase == .draining, session.streamCount == 0 { close() }
  }

  private func serveWaiting() {
    guard hasNewCapacity else { return }
    hasNewCapacity = false
    owner.capacityFreed()
  }

  /// Writes output piece by piece while the socket accepts it. Lets the event loop do other work after `maxPiecesPerTurn`.
  private func pump(to socket: SocketWriter) {
    let output = memory.output
    do {
      for _ in 0..<Self.maxPiecesPerTurn {
        guard socket.isWritable else { return }
        output.removeAll()
        repeat {
          try session.pump(into: output, upTo: Self.pieceBytes)
          guard output.count < Self.pieceBytes else { break }
          hasNewOutput = false
          session.takeDrained { Self.call(of: $0)?.readyToSend() }
        } while hasNewOutput
        if output.count == 0 { return }
        let isAll: Bool = output.count < Self.pieceBytes
        try send(output.bytes, to: socket)
        if isAll { return }
      }
      owner.eventLoop.assumeIsolated().execute { self.flush() }
    } catch let error as TLSError {
      fail(.tls, error.description)
    } catch {
      fail(.protocol, "\(configuration.authority): \(error)")
    }
  }

  private func send(_ bytes: UnsafeRawBufferPointer, to socket: SocketWriter) throws {
    let room = tls?.maxCiphertextBytes(for: bytes.count) ?? bytes.count
    memory.wire.clear(minimumCapacity: room)
    try memory.wire.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { target in
      if let tls { return try tls.write(bytes, into: target) }
      target.copyMemory(from: bytes)
      return bytes.count
    }
    socket.send(memory.wire)
  }

  /// Sends pending TLS handshake messages and alerts.
  func sendPendingTLS() {
    guard let tls, tls.pendingBytes > 0, let socket else { return }
    var buffer: ByteBuffer = ByteBufferAllocator().buffer(capacity: tls.pendingBytes)
    _ = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: tls.pendingBytes) {
      tls.takePending(into: $0)
    }
    socket.send(buffer)
  }
}
