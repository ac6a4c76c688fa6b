import NIOCore
import RPC

/// Calls `onIdle` whenever nothing was sent on a call for an interval. Confined to one event loop.
final class HeartbeatTimer {
  private let interval: TimeAmount
  private let call: ServerCall
  private let timers: CallTimers
  private var onIdle: (() -> Void)?
  private var lastSent = NIODeadline.now()

  /// Minimum interval. With shorter ones, thousands of consumers would overload the event loop.
  private static let shortest = TimeAmount.milliseconds(250)

  /// - Parameter milliseconds: the interval; less than 250 counts as 250.
  init(
    every milliseconds: UInt32, on call: ServerCall, _ timers: CallTimers,
    _ onIdle: @escaping () -> Void
  ) {
    interval = max(.milliseconds(Int64(milliseconds)), Self.shortest)
    (self.call, self.timers, self.onIdle) = (call, timers, onIdle)
    arm()
  }

  private func arm() {
    guard onIdle != nil else { return }
    timers.set(for: call, at: lastSent + interval) { [self] in
      if NIODeadline.now() >= lastSent + interval {
        sent()
        onIdle?()
      }
      arm()
    }
  }

  /// Restarts the interval, because something was sent.
  func sent() { lastSent = .now() }

  func stop() {
    onIdle = nil
    timers.cancel(for: call)
  }
}
