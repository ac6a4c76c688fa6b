import GRPCWire
import NIOCore
import RPC

/// A bidirectional call that sends its requests as fast as the server accepts them, and collects the responses.
final class StreamingCall: ClientCallHandler {
  struct Outcome {
    var sent = 0
    var responses: [[UInt8]] = []
    var error: RPCError?
  }

  private let requests: [[UInt8]]
  private let done: CheckedContinuation<Outcome, Never>
  private var outcome = Outcome()

  private init(_ requests: [[UInt8]], _ done: CheckedContinuation<Outcome, Never>) {
    self.requests = requests
    self.done = done
  }

  static func run(
    _ path: String, _ requests: [[UInt8]], on channel: RPCChannel, timeout: Duration? = nil
  ) async -> Outcome {
    await withCheckedContinuation { done in
      channel.eventLoop.execute {
        let handler = StreamingCall(requests, done)
        handler.readyToSend(on: channel.start(path, timeout: timeout, handler: handler))
      }
    }
  }

  func readyToSend(on call: ClientCall) {
    while outcome.sent < requests.count, call.bufferedBytes < 256 << 10 {
      requests[outcome.sent].withUnsafeBytes { call.send($0) }
      outcome.sent += 1
    }
    if outcome.sent == requests.count { call.halfClose() }
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ClientCall) {
    outcome.responses.append(Array(message))
  }

  func ended(_ status: Status, trailers: Metadata, on call: ClientCall) {
    outcome.error = status.code == .ok ? nil : call.error(status)
    done.resume(returning: outcome)
  }
}
