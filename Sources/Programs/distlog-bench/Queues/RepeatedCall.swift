internal import GRPCWire
internal import NIOCore
internal import Protobuf
internal import RPC

/// Makes unary calls to one method, one at a time. Used only on the channel's event loop.
final class RepeatedCall: ClientCallHandler {
  /// The next request.
  var request = WireWriter()
  /// Gets each response, which is valid until it returns.
  var onResponse: (UnsafeRawBufferPointer) throws -> Void = { _ in }
  private let channel: RPCChannel
  private let path: String
  private let done: EventLoopPromise<[String: Double]>
  private var response: [UInt8] = []

  /// - Parameter done: fails with the first error.
  init(_ channel: RPCChannel, _ path: String, failing done: EventLoopPromise<[String: Double]>) {
    self.channel = channel
    self.path = path
    self.done = done
  }

  /// Sends `request`, and empties it.
  func send() {
    let call = channel.start(path, shape: .unary, handler: self)
    request.withUnsafeBytes { call.send($0) }
    request.removeAll()
    call.halfClose()
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {
    response.append(contentsOf: message)
  }

  func readyToSend(on call: ClientCall) {}

  func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
    guard status.code == .ok else { return done.fail(call.error(status)) }
    defer { response.removeAll(keepingCapacity: true) }
    do { try response.withUnsafeBytes(onResponse) } catch { done.fail(error) }
  }
}
