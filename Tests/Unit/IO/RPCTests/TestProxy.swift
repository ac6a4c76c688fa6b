import NIOCore
import NIOPosix

/// A TCP proxy on loopback. The test defines what it does with the first connection,
/// the second one, and so on.
///
/// Records `accepted 1` and `closed 1` for the first connection, and so on.
final class TestProxy: @unchecked Sendable {  // `accepted` and `links` are used on `eventLoop` only
  enum Step: Sendable {
    case pass
    /// Closes the connection instead of forwarding the n-th piece of data,
    /// from either side; 0: at once.
    case close(at: Int)
    /// Forwards nothing until `release()`.
    case hold
  }

  let seen = SeenEvents()
  private let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
  private let steps: [Step]
  private let target: Int
  private var listener: (any Channel)?
  private var links: [ProxyLink] = []

  /// After the last step, every connection is forwarded.
  init(_ steps: [Step], to port: Int) async throws {
    self.steps = steps
    target = port
    listener = try await ServerBootstrap(group: eventLoop)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture { try self.accept(channel) }
      }
      .bind(host: "127.0.0.1", port: 0).get()
  }

  var port: Int { listener?.localAddress?.port ?? 0 }

  /// Forwards the data of held connections.
  func release() async throws {
    try await eventLoop.submit { for link in self.links { link.release() } }.get()
  }

  func stop() async throws {
    try await listener?.close().get()
    try await eventLoop.submit { for link in self.links { link.close() } }.get()
  }

  private func accept(_ channel: any Channel) throws {
    let number = links.count + 1
    let link = ProxyLink(links.count < steps.count ? steps[links.count] : .pass, client: channel)
    links.append(link)
    seen.note("accepted \(number)")
    channel.closeFuture.whenComplete { [seen] _ in seen.note("closed \(number)") }
    try channel.pipeline.syncOperations.addHandler(ProxySide(link, isClient: true))
    ClientBootstrap(group: eventLoop)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(ProxySide(link, isClient: false))
        }
      }
      .connect(host: "127.0.0.1", port: target)
      .whenComplete { result in link.connected(try? result.get()) }
  }
}

/// A connection through the proxy. Both sides use the same event loop.
private final class ProxyLink: @unchecked Sendable {
  private let step: TestProxy.Step
  private let client: any Channel
  private var server: (any Channel)?
  private var pieces = 0
  private var isHeld = false
  /// Data from the client that cannot be forwarded yet.
  private var waiting: [ByteBuffer] = []

  init(_ step: TestProxy.Step, client: any Channel) {
    self.step = step
    self.client = client
    if case .hold = step { isHeld = true }
  }

  func connected(_ server: (any Channel)?) {
    self.server = server
    if case .close(at: 0) = step { close() }
    if server == nil { close() }
    passOn()
  }

  func received(_ bytes: ByteBuffer, fromClient: Bool) {
    pieces += 1
    if case .close(let last) = step, pieces >= last { return close() }
    if fromClient {
      waiting.append(bytes)
      passOn()
    } else {
      client.writeAndFlush(bytes, promise: nil)
    }
  }

  func release() {
    isHeld = false
    passOn()
  }

  func close() {
    client.close(promise: nil)
    server?.close(promise: nil)
  }

  private func passOn() {
    guard !isHeld, let server else { return }
    for bytes in waiting { server.writeAndFlush(bytes, promise: nil) }
    waiting = []
  }
}

private final class ProxySide: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private let link: ProxyLink
  private let isClient: Bool

  init(_ link: ProxyLink, isClient: Bool) {
    self.link = link
    self.isClient = isClient
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    link.received(unwrapInboundIn(data), fromClient: isClient)
  }

  func channelInactive(context: ChannelHandlerContext) { link.close() }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { link.close() }
}
