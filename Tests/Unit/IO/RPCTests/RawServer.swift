import NIOCore
import NIOPosix
import RPC

/// A minimal HTTP/2 server for one connection. The test sets the limit of streams, and decides
/// when a request is answered.
///
/// Records `request <text>` when a request is complete.
final class RawServer: @unchecked Sendable {  // `connection` is used on `eventLoop` only
  let seen = SeenEvents()
  private let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
  private var listener: (any Channel)?
  private var connection: (any Channel)?

  init(maxStreams: UInt8) async throws {
    listener = try await ServerBootstrap(group: eventLoop)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          self.connection = channel
          try channel.pipeline.syncOperations.addHandler(RawFrames(self.seen))
          channel.writeAndFlush(ByteBuffer(bytes: Self.settings(maxStreams)), promise: nil)
        }
      }
      .bind(host: "127.0.0.1", port: 0).get()
  }

  func channel() -> RPCChannel {
    RPCChannel(
      RPCChannelConfiguration(host: "127.0.0.1", port: listener?.localAddress?.port ?? 0),
      on: MultiThreadedEventLoopGroup.singleton.next())
  }

  func allow(_ maxStreams: UInt8) async throws { try await send(Self.settings(maxStreams)) }

  /// Answers the n-th request, counted from 1, with its number.
  func answer(_ number: UInt8) async throws {
    let stream = 2 * number - 1
    let type = Array("content-type".utf8)
    let grpc = Array("application/grpc".utf8)
    let status = Array("grpc-status".utf8)
    // RFC 7541: 0x88 is ":status: 200"; 0 begins a literal field with a new name.
    let headers = [0x88, 0, UInt8(type.count)] + type + [UInt8(grpc.count)] + grpc
    let trailers = [0, UInt8(status.count)] + status + [1, 0x30]
    try await send(
      Self.frame(type: 1, flags: 4, stream, headers)
        + Self.frame(type: 0, flags: 0, stream, [0, 0, 0, 0, 1, number])
        + Self.frame(type: 1, flags: 5, stream, trailers))
  }

  func stop() async throws {
    try await listener?.close().get()
    try await eventLoop.submit { self.connection?.close(promise: nil) }.get()
  }

  private func send(_ bytes: [UInt8]) async throws {
    try await eventLoop.submit {
      self.connection?.writeAndFlush(ByteBuffer(bytes: bytes), promise: nil)
    }.get()
  }

  /// SETTINGS_MAX_CONCURRENT_STREAMS (RFC 9113 section 6.5.2).
  private static func settings(_ maxStreams: UInt8) -> [UInt8] {
    frame(type: 4, flags: 0, 0, [0, 3, 0, 0, 0, maxStreams])
  }

  private static func frame(
    type: UInt8, flags: UInt8, _ stream: UInt8, _ payload: [UInt8]
  ) -> [UInt8] {
    [0, 0, UInt8(payload.count), type, flags, 0, 0, 0, stream] + payload
  }
}

/// Splits received bytes into frames, and records the text of each request.
private final class RawFrames: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private static let prefaceBytes = 24
  private static let messagePrefixBytes = 5
  private let seen: SeenEvents
  private var bytes = ByteBuffer()
  private var hasPreface = false
  private var texts: [UInt32: String] = [:]

  init(_ seen: SeenEvents) { self.seen = seen }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    bytes.writeImmutableBuffer(unwrapInboundIn(data))
    if !hasPreface { hasPreface = bytes.readBytes(length: Self.prefaceBytes) != nil }
    while hasPreface, let frame = nextFrame() {
      guard frame.type == 0 else { continue }
      texts[frame.stream, default: ""] += String(decoding: frame.payload, as: UTF8.self)
      guard frame.flags & 1 != 0, let text = texts[frame.stream] else { continue }
      seen.note("request \(String(text.utf8.dropFirst(Self.messagePrefixBytes)) ?? "")")
    }
  }

  private func nextFrame() -> (type: UInt8, flags: UInt8, stream: UInt32, payload: [UInt8])? {
    let head = bytes.readerIndex
    guard let word: UInt32 = bytes.getInteger(at: head),
      let flags: UInt8 = bytes.getInteger(at: head + 4),
      let stream: UInt32 = bytes.getInteger(at: head + 5),
      let payload = bytes.getBytes(at: head + 9, length: Int(word >> 8))
    else { return nil }
    bytes.moveReaderIndex(forwardBy: 9 + payload.count)
    return (UInt8(truncatingIfNeeded: word), flags, stream, payload)
  }
}
