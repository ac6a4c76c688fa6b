import NIOCore
import Raft

/// A timer that fires no later than a deadline. Most deadlines are postponed before they are due, so it is not moved each
/// time: when it fires, its owner checks the deadline again. Confined to one event loop.
final class DeadlineTimer {
  private let eventLoop: any EventLoop
  private var task: Scheduled<Void>?
  private var due = Instant.never

  init(on eventLoop: any EventLoop) { self.eventLoop = eventLoop }

  /// Does nothing if the timer fires earlier already.
  @inline(__always)
  func arm(for deadline: Instant, _ fire: @escaping () -> Void) {
    guard deadline < due else { return }
    task?.cancel()
    due = deadline
    task = eventLoop.assumeIsolated().scheduleTask(
      deadline: .uptimeNanoseconds(deadline.nanoseconds)
    ) {
      self.due = .never
      fire()
    }
  }

  func cancel() {
    task?.cancel()
    due = .never
  }
}
