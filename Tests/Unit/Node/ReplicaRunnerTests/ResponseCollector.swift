import GRPCWire
import NIOCore
import RPC

/// Collects the responses and the status of a bidirectional call.
final class ResponseCollector: ClientCallHandler {
  typealias Outcome = (responses: [[UInt8]], status: Status)

  private let done: CheckedContinuation<Outcome, Never>
  private var responses: [[UInt8]] = []

  private init(_ done: CheckedContinuation<Outcome, Never>) { self.done = done }

  /// Starts a call, lets `send` write its requests, and waits for its end.
  static func call(
    _ path: String, on channel: RPCChannel, metadata: [(String, String)] = [],
    timeout: Duration? = nil,
    send: @escaping @Sendable (ClientCall) -> Void = { _ in }
  ) async -> Outcome {
    await withCheckedContinuation { done in
      channel.eventLoop.execute {
        send(
          channel.start(
            path, metadata: metadata, timeout: timeout, handler: ResponseCollector(done)))
      }
    }
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {
    responses.append(Array(message))
  }

  func readyToSend(on call: ClientCall) {}

  func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
    done.resume(returning: (responses, status))
  }
}
