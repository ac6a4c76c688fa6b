import Glibc
import NIOCore
import TLS

/// Writes small responses, and small pieces of one, straight to the socket. The pipeline would need a promise, a buffer and a call of each
/// handler, for each follower and event. May be used only while no earlier piece waits in the pipeline.
struct DirectOutput {
  /// Where to write what the socket has not taken.
  let context: ChannelHandlerContext
  private let channel: any Channel
  /// Valid while the channel is active.
  private let socket: NIOBSDSocket.Handle
  private let encryption: TLSHandler?
  private let scratch: UnsafeMutableRawBufferPointer

  init?(after start: ChannelHandlerContext, scratch: UnsafeMutableRawBufferPointer) {
    let pipeline = start.pipeline.syncOperations
    guard
      let socket = try? pipeline.withUnsafeTransportIfAvailable(
        of: NIOBSDSocket.Handle.self, { $0 })
    else { return nil }
    context = (try? pipeline.context(handlerType: TLSHandler.self)) ?? start
    encryption = context.handler as? TLSHandler
    channel = start.channel
    self.socket = socket
    self.scratch = scratch
  }

  func takes(_ bytes: Int) -> Bool {
    guard channel.isActive else { return false }
    guard let encryption else { return true }
    return !encryption.hasWrittenLast
      && encryption.session.maxCiphertextBytes(for: bytes) <= scratch.count
  }

  /// Returns what the socket has not taken, if anything. After an error of the socket, writing that reports the error.
  func write(_ bytes: ByteBuffer) throws -> ByteBuffer? {
    try bytes.withUnsafeReadableBytes { plain in
      var wire = plain
      if let count = try encryption?.session.write(plain, into: scratch) {
        wire = UnsafeRawBufferPointer(rebasing: scratch[..<count])
      }
      let sent = max(0, send(socket, wire.baseAddress, wire.count, Int32(MSG_NOSIGNAL)))
      return sent == wire.count
        ? nil : ByteBuffer(bytes: UnsafeRawBufferPointer(rebasing: wire[sent...]))
    }
  }
}
