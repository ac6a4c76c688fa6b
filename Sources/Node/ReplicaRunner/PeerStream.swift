import ClusterProtocol
import GRPCWire
import NIOCore
import RPC

/// Sends Raft messages to another server in a gRPC stream with its own connection. The stream opens with the first
/// message and, if it ends, opens again after a pause. While there is no connection, messages are dropped: they would
/// be outdated later, and Raft repeats those that matter. Confined to one event loop.
final class PeerStream: ClientCallHandler {
  /// Time from the end of a stream to the next attempt to open one.
  private static let pause = TimeAmount.milliseconds(50)
  /// Maximum pause. The pause grows while the other server refuses each stream.
  private static let maxPause = TimeAmount.seconds(1)
  /// A stream that has been open for this long counts as accepted by the other server.
  private static let acceptanceTime = TimeAmount.seconds(1)

  let channel: RPCChannel
  private(set) var hello: PeerHello
  /// Maximum number of bytes that wait to be sent; further messages are dropped.
  private let maxBuffered: Int
  private let onEnd: (String?) -> Void
  private var reportedReason: String?
  private var call: ClientCall?
  private var opensAt = NIODeadline.uptimeNanoseconds(0)
  private var nextPause = PeerStream.pause
  private var isClosed = false
  private var hasDropped = false

  init(
    _ channel: RPCChannel, _ hello: PeerHello, maxBuffered: Int,
    onEnd: @escaping (String?) -> Void
  ) {
    self.channel = channel
    self.hello = hello
    self.maxBuffered = maxBuffered
    self.onEnd = onEnd
  }

  /// Sends one message, given in two pieces.
  func send(_ head: UnsafeRawBufferPointer, followedBy rest: ArraySlice<UInt8>) {
    guard !isClosed, let call = self.call ?? open(), call.bufferedBytes < maxBuffered else {
      return hasDropped = true
    }
    call.send(head, followedBy: rest)
  }

  func flush() { call?.flush() }

  /// Reports messages that were dropped since the last call, like those that a broken stream has lost.
  func reportDropped() {
    if exchange(&hasDropped, with: false) { onEnd(nil) }
  }

  /// Has the next message open a new stream. Messages already sent still arrive.
  func renew() { call.take()?.halfClose() }

  /// Opens the stream if it is closed, so that `isConnected` is accurate.
  func keepOpen() {
    if !isClosed, call == nil { _ = open() }
  }

  private func open() -> ClientCall? {
    guard NIODeadline.now() >= opensAt else { return nil }
    call = channel.start(
      RaftMethod.deliver.path, shape: .clientStreaming, metadata: hello.metadata, handler: self)
    return call
  }

  /// Whether the stream is open. If the last one was refused, a new one counts as open only after 1 s.
  var isConnected: Bool {
    guard let call, call.openedAt != nil else { return false }
    return nextPause == Self.pause || Self.hasLasted(call)
  }

  private static func hasLasted(_ call: ClientCall) -> Bool {
    call.openedAt.map { $0 + acceptanceTime <= .now() } ?? false
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {}

  func readyToSend(on call: ClientCall) {}

  func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
    guard !isClosed else { return }
    guard call === self.call else {
      // This older stream was replaced in `renew`. If it has failed, messages may be lost.
      if status.code != .ok { onEnd(nil) }
      return
    }
    self.call = nil
    let hasLasted = Self.hasLasted(call)
    delayNextAttempt(after: status.code, hasLasted)
    let reason = status.description
    let isNew = hasLasted || reason != reportedReason
    reportedReason = reason
    onEnd(isNew ? reason : nil)
  }

  /// Sets the time of the next attempt to open a stream. The pause doubles each time the other server refuses.
  private func delayNextAttempt(after code: StatusCode, _ hasLasted: Bool) {
    switch code {
    case .failedPrecondition, .permissionDenied, .invalidArgument, .unauthenticated:
      nextPause = hasLasted ? Self.pause * 2 : min(nextPause * 2, Self.maxPause)
    default: nextPause = Self.pause
    }
    opensAt = .now() + nextPause
  }

  /// Cancels the stream. Its connection closes when the channel is released.
  func close() {
    isClosed = true
    channel.whenConnectionIsReplaced(nil)
    call?.cancel()
    call = nil
  }
}
