import Glibc
import NIOCore

/// Sends a connection's output. What the socket accepts at once bypasses SwiftNIO's pipeline and queue, which cost more than
/// the system call. The rest goes through them, so SwiftNIO still reports errors and writability.
///
/// All output of the channel must go through this writer, or bytes could overtake each other. Confined to the event loop.
final class SocketWriter {
  private let channel: any Channel
  /// Nil if the channel has no socket; all output then takes the pipeline. SwiftNIO only lends the descriptor for one call.
  /// Keeping it requires that a channel is inactive before other code runs after its socket is closed: check that at an upgrade.
  private let descriptor: CInt?
  /// Writes that SwiftNIO has not completed.
  private var queued: Int = 0

  init(_ channel: any Channel) {
    self.channel = channel
    descriptor = try? channel.pipeline.syncOperations.withUnsafeTransportIfAvailable(of: CInt.self)
    {
      (descriptor: CInt) -> CInt in descriptor
    }
  }

  var isWritable: Bool { queued == 0 || channel.isWritable }

  func send(_ bytes: ByteBuffer) {
    var sent: Int = 0
    if queued == 0, let descriptor, channel.isActive {
      sent = bytes.withUnsafeReadableBytes {
        Glibc.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
      }
      if sent == bytes.readableBytes { return }
    }
    var rest: ByteBuffer = bytes
    rest.moveReaderIndex(forwardBy: max(0, sent))
    queued += 1
    let written: EventLoopFuture<Void> = channel.writeAndFlush(rest)
    written.assumeIsolated().whenComplete { _ in self.queued -= 1 }
  }
}
