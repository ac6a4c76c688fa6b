import Replication
import LogOperations
import NIOCore
import RPC

/// The timers of all calls on one event loop, to which it is confined.
///
/// SwiftNIO's own timers do not suit thousands of calls: cancelling one searches all others, and the event loop reads no
/// socket while any is due. These share one timer, and run when it is their caller's turn.
final class CallTimers {
  private static let maxAtOnce: Int = 1000
  /// Lets the event loop read its sockets, even if more timers are due already.
  private static let pause: TimeAmount = .milliseconds(1)

  private let eventLoop: any EventLoop
  private var queue = DueQueue<(call: ServerCall, body: () -> Void)>()
  private var timer: (due: UInt64, task: Scheduled<Void>)?

  init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

  /// Runs `body` at `deadline`, instead of what was set for `call` before. It may run although it was cancelled when due.
  func set(for call: ServerCall, at deadline: NIODeadline, _ body: @escaping () -> Void) {
    queue.set((call, body), due: deadline.uptimeNanoseconds, id: ObjectIdentifier(call))
    arm()
  }

  func cancel(for call: ServerCall) { queue.remove(ObjectIdentifier(call)) }

  private func arm(notBefore earliest: UInt64 = 0) {
    guard let due = queue.next, due < timer?.due ?? .max else { return }
    timer?.task.cancel()
    let deadline: NIODeadline = .uptimeNanoseconds(max(due, earliest))
    timer = (due, eventLoop.assumeIsolated().scheduleTask(deadline: deadline, fire))
  }

  private func fire() {
    timer?.due = 0  // so that the bodies do not arm it
    let now: UInt64 = NIODeadline.now().uptimeNanoseconds
    for (call, body) in queue.pop(through: now, atMost: Self.maxAtOnce) { call.runFairly(body) }
    timer = nil
    arm(notBefore: (NIODeadline.now() + Self.pause).uptimeNanoseconds)
  }
}
