import Glibc
package import NIOCore
import NIOPosix

/// Calls back after an event loop has polled its sockets. SwiftNIO does that only when no tasks are left, so a task would
/// come too early. The loop instead writes a byte to itself through a pipe. Confined to the event loop.
package final class AfterPoll {
  private let eventLoop: any EventLoop
  private var pipe: (any Channel)?
  private var body: () -> Void = {}

  package init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

  deinit { pipe?.close(promise: nil) }

  /// Opens the pipe.
  package func start(calling body: @escaping () -> Void) -> EventLoopFuture<Void> {
    var ends: [Int32] = [-1, -1]
    guard Glibc.pipe(&ends) == 0 else {
      return eventLoop.makeFailedFuture(IOError(errnoCode: errno, reason: "pipe"))
    }
    self.body = body
    let (input, output) = (ends[0], ends[1])
    let bound = NIOLoopBound(self, eventLoop: eventLoop)
    return NIOPipeBootstrap(group: eventLoop)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(PipeEnd(bound.value))
        }
      }
      .takingOwnershipOfDescriptors(input: input, output: output)
      .map { bound.value.pipe = $0 }
      .flatMapErrorThrowing { error in
        close(input)
        close(output)
        throw error
      }
  }

  package func stop() { pipe.take()?.close(promise: nil) }

  /// Asks for one call. Returns false if the pipe is not open.
  @discardableResult
  package func request() -> Bool {
    pipe?.writeAndFlush(Self.byte, promise: nil)
    return pipe != nil
  }

  private static let byte = ByteBuffer(bytes: [0])

  private final class PipeEnd: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private weak var owner: AfterPoll?

    init(_ owner: AfterPoll) { self.owner = owner }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { owner?.body() }

    /// Called when the event loop shuts down, which closes the pipe.
    func channelInactive(context: ChannelHandlerContext) { owner?.pipe = nil }
  }
}
