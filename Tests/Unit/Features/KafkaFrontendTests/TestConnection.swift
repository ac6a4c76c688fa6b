import Glibc
import NIOCore
import NIOPosix
import Testing

@testable import KafkaFrontend
@testable import KafkaWire

/// Feeds requests into a `KafkaConnection`, and takes the responses out of its pipeline.
final class TestConnection {
  struct Closed: Error {}

  private final class Tap: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer

    private let output: AsyncStream<ByteBuffer>.Continuation

    init(_ output: AsyncStream<ByteBuffer>.Continuation) { self.output = output }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
      output.yield(unwrapOutboundIn(data))
      promise?.succeed()
    }

    func handlerRemoved(context: ChannelHandlerContext) { output.finish() }
  }

  private let channel: any Channel
  private var output: AsyncStream<ByteBuffer>.Iterator
  private var unread: ByteBuffer = .init()
  private var lastID: Int32 = 0

  /// The channel is an unused pipe, because an embedded one cannot run on the log's event loop.
  init(to port: NIOLoopBound<PortLoop>) async throws {
    var ends: [Int32] = [-1, -1]
    guard pipe(&ends) == 0 else { throw IOError(errnoCode: errno, reason: "pipe") }
    let (stream, continuation) = AsyncStream<ByteBuffer>.makeStream()
    output = stream.makeAsyncIterator()
    channel = try await NIOPipeBootstrap(group: port.eventLoop).channelInitializer { channel in
      channel.eventLoop.makeCompletedFuture {
        try channel.pipeline.syncOperations.addHandlers(
          Tap(continuation), KafkaConnection(channel, port.value))
      }
    }.takingOwnershipOfDescriptors(input: ends[0], output: ends[1]).get()
  }

  func ask<Request: KafkaRequest>(_ request: Request, version: Int16? = nil) async throws
    -> Request.Response
  {
    try await send(request, version: version)()
  }

  /// By default, sends the newest version that names one group, and topics by name.
  /// - Parameter isLast: ends the input before the event loop does anything else.
  /// - Returns: a function that reads the next response, which must be the one to this request.
  @discardableResult
  func send<Request: KafkaRequest>(_ request: Request, version: Int16? = nil, isLast: Bool = false)
    -> () async throws -> Request.Response
  {
    lastID += 1
    let (api, id): (APIKey, Int32) = (Request.api, lastID)
    let older: [APIKey: Int16] = [.fetch: 12, .offsetFetch: 7]
    let version: Int16 = version ?? older[api] ?? api.versions.upperBound
    var writer = KafkaWriter(isFlexible: api.isFlexible(version))
    writer.integer(api.rawValue)
    writer.integer(version)
    writer.integer(id)
    writer.integer(Int16(-1))  // No client id.
    writer.noTaggedFields()
    let frame = ByteBuffer(
      bytes: KafkaCoder.write(request, to: writer, version: version).finish().joined())
    channel.eventLoop.execute { [pipeline = channel.pipeline] in
      pipeline.fireChannelRead(frame)
      if isLast { pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed) }
    }
    return {
      var reader = KafkaReader(try await self.nextFrame())
      reader.isFlexible = api.isFlexible(version)
      let answered: Int32 = try reader.int32()
      try #require(answered == id)
      try reader.skipTaggedFields()
      return try reader.read(Request.Response.self, version: version)
    }
  }

  func awaitClose() async throws { try await channel.closeFuture.get() }

  private func nextFrame() async throws -> [UInt8] {
    while true {
      if let frame = unread.readLengthPrefixedSlice(as: Int32.self) { return Array(buffer: frame) }
      guard let more = await output.next() else { throw Closed() }
      unread.writeImmutableBuffer(more)
    }
  }
}
