import HTTP2
import NIOCore
import TLS

extension ServerConnection {
  /// Schedules a flush. It takes place at the end of the current read or, outside a read, of this event loop tick.
  func needsFlush() {
    guard !isReading, !isFlushing, !isDirty else { return }
    isDirty = true
    loop.markDirty(self)
  }

  /// Sends pending output, and asks calls for more. Large output is sent in chunks, in turn with other connections;
  /// after a large write, even small output has to wait for the connection's turn.
  func flush() {
    guard !isWaitingToSend, !isFlushing, !isReading else { return }
    if hadLargeWrite { waitToSend() } else { sendChunk() }
  }

  /// Whether there is nothing to send, to ask calls for, or to close.
  private var isQuiet: Bool {
    !isClosing && !hasWaitingResponses && session?.isQuiet == true && (tls?.pendingBytes ?? 0) == 0
  }

  private func waitToSend() {
    isWaitingToSend = true
    loop.turns.waitToSend(self)
  }

  /// Sends one chunk of output: about `ServerLoop.turnBytes`. Called when the connection's turn comes.
  func sendChunk() {
    isWaitingToSend = false
    guard !isFlushing, !isReading, !isQuiet, !speaksPlainText, let socket else { return }
    isFlushing = true
    let wasBusy = loop.isBusy
    loop.isBusy = true
    let hasSentAll = sendChunk(socket)
    loop.isBusy = wasBusy
    isFlushing = false
    if hasSentAll, isClosing || session?.isFinished == true { finishClosing(socket) }
  }

  /// Sends buffered output. Asks no calls for more, because a call of another connection may just be using buffers that
  /// all calls of the event loop share.
  func sendReady() {
    guard !isWaitingToSend, !hadLargeWrite, !isFlushing, !isReading, !speaksPlainText, let socket,
      socket.isWritable
    else { return }
    isFlushing = true
    loop.isBusy = true
    loop.output.removeAll()
    fillOutput(asksForMore: false)
    _ = write(socket)
    loop.isBusy = false
    isFlushing = false
  }

  /// Returns true if all output was sent that flow control allows. If not, sending continues when the socket accepts
  /// more data or when the connection's turn comes again.
  private func sendChunk(_ socket: SocketWriter) -> Bool {
    var sent = 0
    while sent < ServerLoop.turnBytes {
      guard socket.isWritable else { return false }
      if sent > 0, isQuiet { return true }
      loop.output.removeAll()
      fillOutput()
      sent += loop.output.count
      guard write(socket) else { return true }
      hadLargeWrite = sent >= TLSSession.maxRecordBytes
    }
    waitToSend()
    return false
  }

  /// Fills the output buffer with HTTP/2 frames. If space is left, asks calls with nothing buffered for more.
  private func fillOutput(asksForMore: Bool = true) {
    guard let session, isEstablished else { return }
    do throws(HTTP2Error) {
      repeat {
        try session.pump(into: loop.output, upTo: ServerLoop.turnBytes)
        guard asksForMore, loop.output.count < ServerLoop.turnBytes, !isClosing else { return }
        if session.hasDrained {
          session.takeDrained { stream in
            guard let pointer = stream.context else { return }
            Unmanaged<ServerCall>.fromOpaque(pointer)._withUnsafeGuaranteedRef { $0.readyToSend() }
          }
        } else if !resumeNextResponse() {
          return
        }
      } while true
    } catch {
      startClosing()
    }
  }

  private var isEstablished: Bool {
    guard let tls else { return true }
    return tls.isEstablished || tls.state == .closedByPeer
  }

  /// Writes the output buffer to the socket, encrypted if TLS is used, and pending TLS messages. Returns false if there
  /// was nothing to write.
  private func write(_ socket: SocketWriter) -> Bool {
    let plain = loop.output.bytes
    loop.statistics.sentBytes += UInt64(plain.count)
    guard plain.count > 0 || (tls?.pendingBytes ?? 0) > 0 else { return false }
    let room = tls?.maxCiphertextBytes(for: plain.count) ?? plain.count
    loop.wire.clear(minimumCapacity: room)
    loop.wire.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { target in
      guard let tls else {
        target.copyMemory(from: plain)
        return plain.count
      }
      guard plain.count > 0 else { return tls.takePending(into: target) }
      do throws(TLSError) {
        return try tls.write(plain, into: target)
      } catch {
        startClosing()
        return tls.takePending(into: target)
      }
    }
    socket.send(loop.wire)
    return true
  }

  private func finishClosing(_ socket: SocketWriter) {
    startClosing()
    if let tls {
      tls.close()
      loop.output.removeAll()
      _ = write(socket)
    }
    tearDown()
    context?.close(promise: nil)
  }
}
