import NIOCore
import RPC
import TLS

/// Encrypts a connection. The handlers after it in the pipeline see plaintext.
final class TLSHandler: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer
  typealias OutboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  let session: TLSSession
  /// Whether the last output was a message of TLS itself. No promise tells when the kernel has taken that.
  private(set) var hasWrittenLast = false
  private let scratch: UnsafeMutableRawBufferPointer
  private let onRefusal: (String) -> Void
  private var plain = ByteBuffer()
  private var hasInput = false
  private var isClosed = false

  /// - Parameters:
  ///   - scratch: space for decrypted data, which the connections of an event loop share.
  ///   - onRefusal: called with the reason if the connection is closed because of its client.
  init(
    _ session: TLSSession, scratch: UnsafeMutableRawBufferPointer,
    onRefusal: @escaping (String) -> Void
  ) {
    self.session = session
    self.scratch = scratch
    self.onRefusal = onRefusal
  }

  /// Sends a client's first message.
  func startHandshake(_ context: ChannelHandlerContext) throws(TLSError) {
    try session.start()
    writePending(context)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard !isClosed else { return }
    let bytes = unwrapInboundIn(data)
    if !hasInput {
      hasInput = true
      if Self.isPlainHTTP(bytes) { return answerPlainHTTP(context) }
    }
    let failure = bytes.withUnsafeReadableBytes { decrypt($0) }
    writePending(context)
    if plain.readableBytes > 0 {
      context.fireChannelRead(wrapInboundOut(plain))
      plain.clear()
    }
    if let failure {
      onRefusal("\(failure)")
      context.close(promise: nil)
    } else if session.state == .closedByPeer {
      // The client sends nothing more, but may wait for a response.
      context.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
    }
  }

  /// Appends the decrypted data to `plain`.
  private func decrypt(_ bytes: UnsafeRawBufferPointer) -> TLSError? {
    do throws(TLSError) {
      try session.receive(bytes, scratch: scratch) { plain.writeBytes($0) }
      return nil
    } catch {
      return error
    }
  }

  private func writePending(_ context: ChannelHandlerContext) {
    guard session.pendingBytes > 0 else { return }
    hasWrittenLast = true
    var wire = context.channel.allocator.buffer(capacity: session.pendingBytes)
    wire.writeWithUnsafeMutableBytes(minimumWritableBytes: session.pendingBytes) {
      session.takePending(into: $0)
    }
    context.writeAndFlush(wrapOutboundOut(wire), promise: nil)
  }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    let plain = unwrapOutboundIn(data)
    let room = session.maxCiphertextBytes(for: plain.readableBytes)
    var wire = context.channel.allocator.buffer(capacity: room)
    var failure: TLSError?
    wire.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { target in
      plain.withUnsafeReadableBytes { source in
        do throws(TLSError) {
          return try session.write(source, into: target)
        } catch {
          failure = error
          return 0
        }
      }
    }
    if let failure {
      promise?.fail(failure)
    } else {
      hasWrittenLast = false
      context.write(wrapOutboundOut(wire), promise: promise)
    }
  }

  func close(
    context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?
  ) {
    if !isClosed, mode != .input {
      isClosed = true
      session.close()
      writePending(context)
    }
    context.close(mode: mode, promise: promise)
  }

  // MARK: - Clients that do not use TLS

  /// Whether the first bytes are a request in plain HTTP. A TLS client begins with the byte 22.
  private static func isPlainHTTP(_ bytes: ByteBuffer) -> Bool {
    bytes.readableBytesView.first.map { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains($0) }
      ?? false
  }

  /// Tells the client to use TLS. Without this response, it would only report a broken connection.
  private func answerPlainHTTP(_ context: ChannelHandlerContext) {
    isClosed = true
    onRefusal("it speaks plain HTTP, not TLS")
    let body =
      "This port speaks HTTPS. Use https:// with the cluster's CA, and a client certificate, password or access token.\n"
    let response =
      "HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain; charset=utf-8\r\n"
      + "date: \(HTTPDate.now)\r\n"
      + "content-length: \(body.utf8.count)\r\nconnection: close\r\n\r\n\(body)"
    context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: response)), promise: nil)
    // The input stays open: unread input would cause a TCP reset, and the client could lose the response.
    context.close(mode: .output, promise: nil)
  }
}
