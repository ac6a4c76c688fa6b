package import NIOCore
package import Raft

/// A timer that fires no later than a deadline. Most deadlines are postponed before they are due, so it is not moved each
/// time: when it fires, its owner checks the deadline again. Confined to one event loop.
package final class DeadlineTimer: NIOScheduledCallbackHandler, @unchecked Sendable {
  private let eventLoop: any EventLoop
  /// Unlike a scheduled task, this allocates nothing.
  private var callback: NIOScheduledCallback?
  private var fire: (() -> Void)?
  private var due = Instant.never

  package init(on eventLoop: any EventLoop) { self.eventLoop = eventLoop }

  /// Does nothing if the timer fires earlier already.
  @inline(__always)
  package func arm(for deadline: Instant, _ fire: @escaping () -> Void) {
    guard deadline < due else { return }
    callback?.cancel()
    due = deadline
    self.fire = fire
    // Cannot fail on the event loop's own thread.
    callback = try? eventLoop.scheduleCallback(
      at: .uptimeNanoseconds(deadline.nanoseconds), handler: self)
  }

  package func cancel() {
    callback?.cancel()
    due = .never
    fire = nil
  }

  package func handleScheduledCallback(eventLoop: some EventLoop) {
    due = .never
    fire?()
  }
}
