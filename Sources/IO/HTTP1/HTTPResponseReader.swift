import NIOCore
import NIOHTTP1
import TLS

/// The last handler of a client's connection: writes each request, and collects its response.
final class HTTPResponseReader: ChannelInboundHandler {
  typealias InboundIn = HTTPClientResponsePart
  typealias Failure = HTTPClientConnection.Failure
  typealias Response = HTTPClientConnection.Response

  private let channel: any Channel
  private let scratch: UnsafeMutableRawBufferPointer = .allocate(
    byteCount: TLSSession.maxRecordBytes, alignment: 1)
  private var handshake: (session: TLSSession, done: EventLoopPromise<Void>)?
  private var answer: EventLoopPromise<Response>?
  private var response: Response?
  private var maxBytes: Int = 0

  private init(_ channel: any Channel) { self.channel = channel }

  deinit { scratch.deallocate() }

  /// Sets up a connected channel, on its event loop. The result is there once a request can be sent.
  static func install(
    in channel: any Channel, to address: HTTPAddress, tls: TLSContext?, deadline: NIODeadline
  ) -> EventLoopFuture<NIOLoopBound<HTTPResponseReader>> {
    let reader = NIOLoopBound(HTTPResponseReader(channel), eventLoop: channel.eventLoop)
    let done: EventLoopPromise<Void> = channel.eventLoop.makePromise()
    let timer: Scheduled<Void> = channel.eventLoop.scheduleTask(deadline: deadline) {
      reader.value.end(Failure(description: "no response in time"))
    }
    do {
      try reader.value.start(address, tls, done)
    } catch {
      done.fail(error)
      reader.value.end(Failure(error))
    }
    return done.futureResult.always { _ in timer.cancel() }.map { reader }
  }

  private func start(_ address: HTTPAddress, _ tls: TLSContext?, _ done: EventLoopPromise<Void>)
    throws
  {
    let pipeline: ChannelPipeline.SynchronousOperations = channel.pipeline.syncOperations
    try pipeline.addHTTPClientHandlers()
    try pipeline.addHandler(self)
    guard let tls else { return done.succeed() }
    let session = try TLSSession(
      tls, role: .client(serverName: address.host), peer: address.authority)
    handshake = (session, done)
    let encryption = TLSHandler(session, scratch: scratch) { self.end(Failure(description: $0)) }
    try pipeline.addHandler(encryption, position: .first)
    try encryption.startHandshake(pipeline.context(handler: encryption))
  }

  func send(_ head: HTTPRequestHead, _ body: [UInt8], keeping maxBytes: Int)
    -> EventLoopFuture<Response>
  {
    guard channel.isActive else { return channel.eventLoop.makeFailedFuture(Failure.closed) }
    let answer: EventLoopPromise<Response> = channel.eventLoop.makePromise()
    self.answer = answer
    self.maxBytes = maxBytes
    channel.write(HTTPClientRequestPart.head(head), promise: nil)
    channel.write(HTTPClientRequestPart.body(.byteBuffer(ByteBuffer(bytes: body))), promise: nil)
    channel.writeAndFlush(HTTPClientRequestPart.end(nil), promise: nil)
    return answer.futureResult
  }

  /// Closes the connection, and fails what waits for it.
  func end(_ cause: Failure) {
    var failure: Failure = cause
    if response != nil { failure.isUnanswered = false }
    handshake.take()?.done.fail(failure)
    answer.take()?.fail(failure)
    channel.close(promise: nil)
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    if handshake?.session.isEstablished == true { handshake.take()?.done.succeed() }
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch unwrapInboundIn(data) {
    case .head(let head): response = Response(head: head)
    case .body(let part):
      let room: Int = maxBytes - (response?.body.count ?? 0)
      response?.body += part.readableBytesView.prefix(room)
      if part.readableBytes > room { response?.isCut = true }
    case .end:
      guard let response = response.take(), let answer = answer.take() else { return }
      // After 101, the parser reads no further response.
      if !response.head.isKeepAlive || response.status == 101 { context.close(promise: nil) }
      answer.succeed(response)
    }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if event as? ChannelEvent == .inputClosed { end(.closed) }
  }

  func channelInactive(context: ChannelHandlerContext) { end(.closed) }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { end(Failure(error)) }
}
