package import NIOCore
import NIOHTTP1
import NIOPosix
package import TLS

/// Gets one small document over HTTPS. Follows no redirect.
package enum HTTPSDownload {
  private static let maxBytes = 1 << 20

  private struct Failure: Error, CustomStringConvertible {
    let description: String
  }

  /// Returns the body of a response with status 200.
  /// - Parameter target: path and query.
  package static func get(
    _ target: String, host: String, port: Int, tls: TLSContext, timeout: TimeAmount
  ) async throws -> [UInt8] {
    let deadline = NIODeadline.now() + timeout
    let authority = (host.contains(":") ? "[\(host)]" : host) + (port == 443 ? "" : ":\(port)")
    let head = HTTPRequestHead(
      version: .http1_1, method: .GET, uri: target,
      headers: ["host": authority, "user-agent": "distlogd", "accept-encoding": "identity"])
    let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
      .connectTimeout(timeout).connect(host: host, port: port).get()
    let answer = channel.eventLoop.makePromise(of: [UInt8].self)
    let timer = channel.eventLoop.scheduleTask(deadline: deadline) {
      answer.fail(Failure(description: "no response in time"))
    }
    defer {
      timer.cancel()
      channel.close(promise: nil)
    }
    channel.eventLoop.submit {
      let session = try TLSSession(tls, role: .client(serverName: host), peer: authority)
      let exchange = Exchange(head, session, answer)
      let encryption = TLSHandler(session, scratch: exchange.scratch) { exchange.fail($0) }
      let pipeline = channel.pipeline.syncOperations
      try pipeline.addHandler(encryption)
      try pipeline.addHTTPClientHandlers()
      try pipeline.addHandler(exchange)
      try encryption.startHandshake(pipeline.context(handler: encryption))
    }.cascadeFailure(to: answer)
    return try await answer.futureResult.get()
  }

  /// Sends the request after the handshake, and collects the response.
  private final class Exchange: ChannelInboundHandler {
    typealias InboundIn = HTTPClientResponsePart
    typealias OutboundOut = HTTPClientRequestPart

    let scratch = UnsafeMutableRawBufferPointer.allocate(
      byteCount: TLSSession.maxRecordBytes, alignment: 1)
    private var unsent: HTTPRequestHead?
    private let session: TLSSession
    private let answer: EventLoopPromise<[UInt8]>
    private var body: [UInt8] = []

    init(_ head: HTTPRequestHead, _ session: TLSSession, _ answer: EventLoopPromise<[UInt8]>) {
      unsent = head
      self.session = session
      self.answer = answer
    }

    deinit { scratch.deallocate() }

    func fail(_ reason: String) { answer.fail(Failure(description: reason)) }

    func channelReadComplete(context: ChannelHandlerContext) {
      guard session.state == .established, let head = unsent.take() else { return }
      context.write(wrapOutboundOut(.head(head)), promise: nil)
      context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      switch unwrapInboundIn(data) {
      case .head(let head):
        guard head.status.code != 200 else { return }
        let place = head.headers.first(name: "location").map { ", and points to \($0.prefix(200))" }
        fail("the response has status \(head.status.code)\(place ?? "")")
      case .body(let part):
        guard body.count + part.readableBytes <= maxBytes else {
          return fail("the response has more than \(maxBytes) bytes")
        }
        body += part.readableBytesView
      case .end: answer.succeed(body)
      }
    }

    func channelInactive(context: ChannelHandlerContext) {
      fail("the server closed the connection without a response")
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { answer.fail(error) }
  }
}
