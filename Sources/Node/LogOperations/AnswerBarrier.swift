import GroupAccess
import NIOCore

/// Holds back requests until this server has applied the records that it has acknowledged before its own disk had them
/// (rule 58). Each port passes its requests through it, except appends, heartbeats and those about the servers. So no
/// operation has to know that the leader can lag. Confined to one event loop.
package final class AnswerBarrier {
  private let eventLoop: any EventLoop
  private let runner: any GroupAccess
  private var waiting: CircularBuffer<(index: UInt64, done: () -> Void)> = .init()

  init(_ eventLoop: any EventLoop, _ runner: any GroupAccess) {
    (self.eventLoop, self.runner) = (eventLoop, runner)
  }

  /// Whether a request may start at once.
  package var isOpen: Bool { runner.answeredAhead == 0 }

  /// Calls `done` when all that is acknowledged now is applied, and never before this returns.
  package func wait(_ done: @escaping () -> Void) {
    if waiting.isEmpty { pollSoon() }
    waiting.append((runner.answeredAhead, done))
  }

  /// One timer serves all, and runs only while the disk lags.
  private func pollSoon() {
    eventLoop.assumeIsolated().scheduleTask(in: .microseconds(500)) { self.poll() }
  }

  private func poll() {
    let reached: UInt64 = runner.answeredAhead == 0 ? .max : runner.status.appliedIndex
    let end: NIODeadline = .now() + .milliseconds(2)
    while let first = waiting.first, first.index <= reached, .now() < end {
      waiting.removeFirst().done()
    }
    if !waiting.isEmpty { pollSoon() }
  }
}
