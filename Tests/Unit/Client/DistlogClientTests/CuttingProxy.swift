import NIOCore
import NIOPosix
import Synchronization

/// A TCP proxy on loopback that cuts connections: all at once, or each after a number of bytes.
final class CuttingProxy: Sendable {
  private struct State {
    var open: [any Channel] = []
    /// After how many bytes, in both directions together, each of the next connections
    /// is cut. Later ones are not.
    var limits: [Int]
  }

  private let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
  private let state: Mutex<State>
  private let listener = Mutex<(any Channel)?>(nil)

  init(to target: Int, cuttingAfter limits: [Int] = []) async throws {
    state = Mutex(State(limits: limits))
    let bound = try await ServerBootstrap(group: group)
      .childChannelOption(.autoRead, value: false)
      .childChannelInitializer { [self] client in
        let limit = state.withLock { state in
          state.open.append(client)
          return state.limits.isEmpty ? Int.max : state.limits.removeFirst()
        }
        return ClientBootstrap(group: client.eventLoop).connect(host: "127.0.0.1", port: target)
          .flatMap { server in
            client.eventLoop.makeCompletedFuture {
              let count = Count(limit)
              try client.pipeline.syncOperations.addHandler(Forwarder(to: server, count))
              try server.pipeline.syncOperations.addHandler(Forwarder(to: client, count))
            }
          }.flatMap { client.setOption(.autoRead, value: true) }
      }
      .bind(host: "127.0.0.1", port: 0).get()
    listener.withLock { $0 = bound }
  }

  var port: Int { listener.withLock { $0?.localAddress?.port } ?? 0 }

  /// Closes all open connections. New ones are still accepted.
  func cut() async {
    let open = state.withLock { state in
      defer { state.open = [] }
      return state.open
    }
    for channel in open { try? await channel.close().get() }
  }

  func stop() async throws { try await group.shutdownGracefully() }

  /// Number of bytes that a connection may still forward. Used on its event loop.
  private final class Count: @unchecked Sendable {
    var left: Int
    init(_ left: Int) { self.left = left }
  }

  private final class Forwarder: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer
    private let other: any Channel
    private let count: Count

    init(to other: any Channel, _ count: Count) {
      self.other = other
      self.count = count
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      var bytes = unwrapInboundIn(data)
      let length = min(bytes.readableBytes, count.left)
      count.left -= length
      if let part = bytes.readSlice(length: length) { other.writeAndFlush(part, promise: nil) }
      guard count.left == 0 else { return }
      other.close(promise: nil)
      context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { other.close(promise: nil) }
  }
}
