import NIOCore
import RPC

/// Lets a connection's input wait for its turn while the event loop is busy. Otherwise thousands of clients that connect
/// at once, as followers do after a restart, would keep the loop from Raft's heartbeats for seconds.
///
/// Before the HTTP decoder, it also holds input back while a request is open: decoded, it would take fifty times the memory.
final class FairInput: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer
  typealias OutboundIn = NIOAny

  private weak var connection: HTTPConnection?
  private let isBeforeDecoder: Bool
  private(set) var context: ChannelHandlerContext?
  /// Nothing more is read from the socket while there is some.
  private var waiting = ByteBuffer()
  private var memory: HTTPMemory?
  private var isQueued = false
  private var wantsToRead = false
  private var hasInputEnded = false

  init(_ connection: HTTPConnection, isBeforeDecoder: Bool) {
    self.connection = connection
    self.isBeforeDecoder = isBeforeDecoder
  }

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }

  func handlerRemoved(context: ChannelHandlerContext) {
    (self.context, waiting, memory) = (nil, ByteBuffer(), nil)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let bytes = unwrapInboundIn(data)
    if waiting.readableBytes == 0 { waiting = bytes } else { waiting.writeImmutableBuffer(bytes) }
    connection?.loop.turns.notePoll()
    resume()
    guard waiting.readableBytes > 0 else { return }
    if memory == nil { memory = connection?.memory() }
    memory?.count(waiting.capacity)
  }

  func read(context: ChannelHandlerContext) {
    if waiting.readableBytes == 0 { context.read() } else { wantsToRead = true }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard event as? ChannelEvent == .inputClosed else {
      return context.fireUserInboundEventTriggered(event)
    }
    if waiting.readableBytes == 0 {
      context.fireUserInboundEventTriggered(event)
    } else {
      hasInputEnded = true
    }
    if isBeforeDecoder { connection?.clientHasFinished() }
  }

  var hasWaiting: Bool { waiting.readableBytes > 0 }

  /// How many bytes may be passed on now.
  private var allowance: Int { isBeforeDecoder ? connection?.inputAllowance ?? 0 : .max }

  /// Passes on the input that waits, if the connection takes some.
  func resume() {
    guard !isQueued, waiting.readableBytes > 0, let connection else { return }
    if isBeforeDecoder, connection.discardsInput() {
      waiting = ByteBuffer()
    } else if allowance == 0 {
      return
    }
    isQueued = true
    connection.loop.turns.run(for: connection.callerName) { self.passOn() }
  }

  private func passOn() {
    guard let context, context.channel.isActive else { return }
    // Several pieces in one turn, so that the calls below do not nest deeply.
    for _ in 0..<4 {
      guard case let count = min(allowance, waiting.readableBytes), count > 0,
        let bytes = waiting.readSlice(length: count)
      else { break }
      context.fireChannelRead(wrapInboundOut(bytes))
    }
    isQueued = false
    guard waiting.readableBytes == 0 else { return resume() }
    (waiting, memory) = (ByteBuffer(), nil)
    if exchange(&hasInputEnded, with: false) {
      context.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
    }
    if exchange(&wantsToRead, with: false) { context.read() }
  }
}
