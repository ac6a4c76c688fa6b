import LogOperations
import NIOCore
import RPC

/// The timers of all calls on one event loop, to which it is confined.
///
/// SwiftNIO's own timers do not suit thousands of calls: cancelling one searches all others, and the event loop reads no
/// socket while any is due. These share one timer, and run when it is their caller's turn.
final class CallTimers {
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

  private func arm() {
    guard let due = queue.next, due < timer?.due ?? .max else { return }
    timer?.task.cancel()
    let task = eventLoop.assumeIsolated().scheduleTask(deadline: .uptimeNanoseconds(due)) {
      self.timer = nil
      for (call, body) in self.queue.pop(through: NIODeadline.now().uptimeNanoseconds) {
        call.runFairly(body)
      }
      self.arm()
    }
    timer = (due, task)
  }
}
