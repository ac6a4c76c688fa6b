import GRPCWire
import LogOperations
import NIOCore
import RPC

/// Holds back a stream of responses while its client does not read, and ends it after `limits.consumerStall`.
struct Backpressure {
  private var blockedSince: NIODeadline?

  /// Whether the next message may be made: only when half of the last one is sent, or two would be in memory. If not, the
  /// event loop checks `owner` every second from now on.
  mutating func allows(
    _ owner: some OpenCall, _ call: ServerCall, messageBytes: Int, _ loop: ServiceLoop
  ) -> Bool {
    if call.bufferedBytes < messageBytes / 2 { return true }
    if blockedSince == nil {
      blockedSince = .now()
      loop.blocked(owner)
    }
    return false
  }

  mutating func clientHasRead() { blockedSince = nil }

  /// Ends the call with `status` if its client has read nothing for `limit`.
  /// - Parameter release: returns false if the call has ended already.
  func endIfStalled(
    _ call: ServerCall, at now: NIODeadline, after limit: Duration, release: () -> Bool,
    status: (_ limit: Duration) -> Status
  ) {
    guard let blockedSince, now - blockedSince > TimeAmount(limit), release() else { return }
    call.finish(status(limit), orResetAfter: TimeAmount(min(limit, .seconds(30))))
  }
}
