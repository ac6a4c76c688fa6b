import ReplicaAccess
import NIOCore

/// Holds back requests until this server has applied the records that it has acknowledged before its own disk had them
/// (rule 58). Each port passes its requests through it, except appends, heartbeats and those about the servers. So no
/// operation has to know that the leader can lag. Confined to one event loop.
package final class AnswerBarrier {
  private final class Waiter {
    let index: UInt64
    var done: (() -> Void)?

    init(index: UInt64, _ done: @escaping () -> Void) { (self.index, self.done) = (index, done) }
  }

  private static let pause: ClosedRange<TimeAmount> = .microseconds(500) ... .milliseconds(4)

  private let eventLoop: any EventLoop
  private let runner: any ReplicaAccess
  private var waiting: CircularBuffer<Waiter> = .init()

  init(_ eventLoop: any EventLoop, _ runner: any ReplicaAccess) {
    (self.eventLoop, self.runner) = (eventLoop, runner)
  }

  /// Whether a request may start at once.
  package var isOpen: Bool { runner.answeredAhead == 0 }

  /// Calls `done` when all that is acknowledged now is applied, and never before this returns.
  /// - Returns: a function that ends the wait, and frees what `done` holds.
  package func wait(_ done: @escaping () -> Void) -> () -> Void {
    if waiting.isEmpty { poll(in: Self.pause.lowerBound) }
    let waiter = Waiter(index: runner.answeredAhead, done)
    waiting.append(waiter)
    return { waiter.done = nil }
  }

  /// One timer serves all, and runs only while the disk lags.
  private func poll(in pause: TimeAmount) {
    eventLoop.assumeIsolated().scheduleTask(in: pause) { [self] in
      let reached: UInt64 = runner.answeredAhead == 0 ? .max : runner.status.appliedIndex
      let end: NIODeadline = .now() + .milliseconds(2)
      var next: TimeAmount = min(pause * 2, Self.pause.upperBound)
      while let first = waiting.first, first.index <= reached || first.done == nil, .now() < end {
        waiting.removeFirst().done.take()?()
        next = Self.pause.lowerBound
      }
      if !waiting.isEmpty { poll(in: next) }
    }
  }
}
