internal import GRPCWire
import HTTP2
import NIOCore
import Serving
import TLS

/// A TCP connection to a server: TLS, HTTP/2 and the calls in one channel handler.
///
/// Received data is processed at once, and all output caused by it is written at the end of the read. Used on the
/// channel's event loop only.
final class ClientConnection: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  enum Phase: Equatable {
    case handshaking, awaitingSettings, ready, draining, closed
  }

  let session: HTTP2Session
  var phase = Phase.handshaking
  let configuration: RPCChannelConfiguration
  let owner: ChannelCore
  let memory: ClientMemory
  var tls: TLSSession?
  var context: ChannelHandlerContext? {
    didSet { socket = context.map { SocketWriter($0.channel) } }
  }
  private(set) var socket: SocketWriter?
  private let tickQueue: TickQueue
  private let headers: RequestHeaders
  private var isReading = false
  var isFlushing = false
  private var isFlushScheduled = false
  /// Set by `outputAdded`.
  var hasNewOutput: Bool = false
  private var isInputOver = false
  /// Highest stream that the server may have processed, according to its GOAWAY frame.
  var lastStreamID = Int32.max
  var maxStreams = 100
  var keepalive: Keepalive?
  /// Whether a stream may have become free for a waiting call since the last check.
  var hasNewCapacity = false

  init(_ configuration: RPCChannelConfiguration, owner: ChannelCore) throws {
    self.configuration = configuration
    self.owner = owner
    memory = ClientMemory.current
    tickQueue = TickQueue.of(owner.eventLoop)
    var settings = HTTP2Settings()
    settings.streamWindow = configuration.streamWindow
    session = try HTTP2Session(
      role: .client, settings: settings, pool: memory.pool, windows: memory.windows)
    if let context = configuration.currentTLS?() ?? owner.renewedTLS ?? configuration.tls {
      tls = try TLSSession(
        context, role: .client(serverName: configuration.serverName ?? configuration.host),
        peer: configuration.authority)
    }
    headers = RequestHeaders(configuration)
    session.delegate = self
  }

  // MARK: - Calls

  /// Whether a new stream can be opened now.
  var hasCapacity: Bool { phase == .ready && session.streamCount < maxStreams }

  /// Whether the TCP connection is established.
  var isConnected: Bool { context?.channel.isActive ?? false }

  /// Opens a stream for `call`. Requires `hasCapacity`. Returns false if the connection has used up its stream
  /// identifiers; it is then closed after its last call.
  func open(_ call: ClientCall) -> Bool {
    let headers = self.headers.list(for: call)
    let retained = Unmanaged.passRetained(call)
    do {
      let stream = try session.request(headers, endStream: false, context: retained.toOpaque())
      call.opened(stream, on: self)
      outputAdded()
      return true
    } catch {
      retained.release()
      startDraining()
      return false
    }
  }

  func forEachCall(_ body: (ClientCall) -> Void) {
    session.forEachStream { stream in
      if let call = Self.call(of: stream) { body(call) }
    }
  }

  /// Schedules a flush at the end of this event loop tick, unless one will happen anyway.
  func outputAdded() {
    hasNewOutput = true
    guard !isReading, !isFlushing, !isFlushScheduled else { return }
    isFlushScheduled = true
    tickQueue.add { self.flushIfScheduled() }
  }

  func flushIfScheduled() {
    if exchange(&isFlushScheduled, with: false) { flush() }
  }

  /// Fails all open calls, sends a GOAWAY and closes the connection.
  func shutDown(_ reason: String) {
    guard phase != .closed else { return }
    failCalls(reason)
    session.terminate(.noError)
    flush()
    close()
  }

  /// Ends TLS with a close_notify alert and closes the socket.
  func close() {
    tls?.close()
    sendPendingTLS()
    context?.close(promise: nil)
  }

  static func call(of stream: HTTP2Stream) -> ClientCall? {
    stream.context.map { Unmanaged<ClientCall>.fromOpaque($0).takeUnretainedValue() }
  }

  // MARK: - Channel events

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    if context.channel.isActive { begin() }
  }

  /// Clears `context` here, too, because `channelInactive` is not called after a failed attempt to connect.
  func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

  func channelActive(context: ChannelHandlerContext) { begin() }

  private func begin() {
    if let tls {
      do throws(TLSError) { try tls.start() } catch { return fail(.tls, error.description) }
    } else {
      phase = .awaitingSettings
    }
    flush()
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    isReading = true
    let buffer = unwrapInboundIn(data)
    let now = NIODeadline.now().uptimeNanoseconds
    keepalive?.dataReceived()
    buffer.withUnsafeReadableBytes { receive($0, now) }
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    isReading = false
    flush()
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    // Flushes in a later task: this method may have been called from inside a flush.
    if context.channel.isWritable { outputAdded() }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    fail(.tcp, isUp ? lostText("\(error)") : configuration.connectError(error).description)
  }

  func channelInactive(context: ChannelHandlerContext) {
    let server = configuration.authority
    switch phase {
    // Not a TLS failure: a server that rejects the handshake sends an alert first. One that is stopping just closes.
    case .handshaking: fail(.tcp, "\(server) closed the connection during the TLS handshake")
    case .awaitingSettings:
      fail(.tcp, "\(server) closed the connection; does it accept this side's certificate?")
    case .ready, .draining, .closed: fail(.tcp, lostText("closed by the server"))
    }
    self.context = nil
  }

  private func receive(_ bytes: UnsafeRawBufferPointer, _ now: UInt64) {
    guard !isInputOver else { return }
    guard let tls else { return takePlain(bytes, now) }
    do throws(TLSError) {
      try tls.receive(bytes, scratch: memory.scratch) { takePlain($0, now) }
    } catch {
      sendPendingTLS()
      fail(.tls, isUp ? lostText(error.description) : configuration.sentence(error))
      return
    }
    if tls.state == .established, phase == .handshaking { phase = .awaitingSettings }
    if tls.state == .closedByPeer { close() }
  }

  private func takePlain(_ bytes: UnsafeRawBufferPointer, _ now: UInt64) {
    guard !isInputOver else { return }
    do throws(HTTP2Error) { try session.receive(bytes, now: now) } catch {
      isInputOver = true
      let text = error.description
      fail(.protocol, isUp ? lostText(text) : "\(configuration.authority): \(text)")
    }
  }

  /// Whether the connection has been ready for calls. If so, errors say that it was lost, not that connecting failed.
  private var isUp: Bool { phase == .ready || phase == .draining }

  func lostText(_ why: String) -> String {
    "the connection to \(configuration.authority) was lost (\(why))"
  }

  /// Closes the connection after an error and fails its calls. Does nothing if it is already closed.
  func fail(_ failure: RPCError.ConnectFailure, _ reason: String) {
    guard phase != .closed else { return }
    let wasUp = isUp
    isInputOver = true
    // Set before the calls fail: their handlers may start new calls, which must not use this connection.
    phase = .closed
    keepalive?.stop()
    keepalive = nil
    owner.connectionEnded(self, wasUp ? nil : configuration.connectError(failure, reason))
    failCalls(reason)
    context?.close(promise: nil)
  }

  func failCalls(_ reason: String) {
    session.forEachStream { stream in
      guard let raw = stream.context else { return }
      stream.context = nil
      let call = Unmanaged<ClientCall>.fromOpaque(raw).takeRetainedValue()
      call.lost(reason, notProcessed: stream.id > lastStreamID)
    }
  }

  /// Stops new calls on this connection, and closes it when its last call has ended.
  func startDraining() {
    guard phase == .ready else { return }
    phase = .draining
    owner.connectionDrains(self)
    outputAdded()
  }
}
