package import NIOCore
import NIOHTTP1
import NIOPosix

/// Asks a plain HTTP server for a page, for health checks.
package enum HTTPProbe {
  /// Returns the status and body of the page.
  /// - Throws: the reason if there is no response within `timeout`.
  package static func get(
    _ path: String, host: String, port: Int, timeout: TimeAmount
  ) async throws -> (status: Int, body: String) {
    let group = MultiThreadedEventLoopGroup.singleton
    let answer = group.next().makePromise(of: (status: Int, body: String).self)
    let timer = group.next().scheduleTask(in: timeout) { answer.fail(ProbeError.timeout) }
    defer { timer.cancel() }
    do {
      let channel = try await ClientBootstrap(group: group)
        .connectTimeout(timeout)
        .channelInitializer { channel in
          channel.eventLoop.makeCompletedFuture {
            let pipeline = channel.pipeline.syncOperations
            try pipeline.addHTTPClientHandlers()
            try pipeline.addHandler(Reader(answer))
          }
        }
        .connect(host: host, port: port).get()
      let head = HTTPRequestHead(
        version: .http1_1, method: .GET, uri: path,
        headers: [
          "host": host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)",
          "connection": "close",
        ])
      channel.write(HTTPClientRequestPart.head(head), promise: nil)
      channel.writeAndFlush(HTTPClientRequestPart.end(nil), promise: nil)
    } catch {
      answer.fail(error)
    }
    return try await answer.futureResult.get()
  }

  private enum ProbeError: Error, CustomStringConvertible {
    case timeout
    case closed

    var description: String {
      switch self {
      case .timeout: "no response in time"
      case .closed: "the server closed the connection without a response"
      }
    }
  }

  /// Collects the response. A health page is short, so its size is limited.
  private final class Reader: ChannelInboundHandler {
    typealias InboundIn = HTTPClientResponsePart

    private static let maxBytes = 64 << 10
    private let answer: EventLoopPromise<(status: Int, body: String)>
    private var status = 0
    private var body = ""

    init(_ answer: EventLoopPromise<(status: Int, body: String)>) { self.answer = answer }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      switch unwrapInboundIn(data) {
      case .head(let head): status = Int(head.status.code)
      case .body(let part): if body.utf8.count < Self.maxBytes { body += String(buffer: part) }
      case .end:
        answer.succeed((status, body))
        context.close(promise: nil)
      }
    }

    func channelInactive(context: ChannelHandlerContext) { answer.fail(ProbeError.closed) }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
      answer.fail(error)
      context.close(promise: nil)
    }
  }
}
