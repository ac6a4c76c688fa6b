import ReplicaAccess
import Replication
import LogState
import NIOCore
import Synchronization

/// A consumer that waits for new records at the end of a log.
package protocol TailWaiter: AnyObject {
  func recordsCommitted()
}

/// The consumers of one event loop that wait for records. A commit costs only as much as those that it wakes.
/// Confined to the event loop, except for methods marked "any thread".
package final class LogWaiters: @unchecked Sendable {
  /// Stands for the id of a log if a consumer waits for the next entry, whichever log that is for.
  static let anyLog = UInt64.max
  /// If a commit changes more logs, the event loop looks them up, to spare the thread that applies entries.
  private static let maxLookups = 16

  private final class Waiting {
    var queue = DueQueue<any TailWaiter>()
    /// The consumers that also read open records.
    var uncommitted: DueQueue<any TailWaiter> = DueQueue()
    /// The log's ends when it was last watched. `wake` runs for each commit after that.
    var end: (stable: UInt64, real: UInt64, partitions: UInt32) = (0, 0, 0)
    /// Whether a consumer in `queue` has to learn that the log's topic has got a second partition. Then all are woken.
    var awaitsGrowth: Bool = false
    var hasGrown: Bool { awaitsGrowth && end.partitions > 1 }
  }

  private let eventLoop: any EventLoop
  private let runner: any ReplicaAccess
  /// By the id of the log. Each is due at the offset of the awaited record; for `anyLog`, at the index of the awaited entry.
  private var waiters: [UInt64: Waiting] = [:]
  /// A commit that wakes this event loop removes its logs, so that the next ones need not.
  /// Invariant: each key of `waiters` is in here, or `wake` is about to run for it.
  private let awaited = Mutex(Set<UInt64>())

  init(_ eventLoop: any EventLoop, _ runner: any ReplicaAccess) {
    self.eventLoop = eventLoop
    self.runner = runner
  }

  /// Calls `waiter.recordsCommitted()` once, when a log's stable end has passed `offset` or will never move again.
  /// - Parameter log: the log's id.
  /// - Parameter includesOpen: whether the real end counts instead.
  /// - Parameter orGrowth: whether the wait also ends when the log's topic has several partitions.
  package func wait(
    _ waiter: any TailWaiter, for log: UInt64, past offset: UInt64, includesOpen: Bool = false,
    orGrowth: Bool = false
  ) {
    let waiting = waiters[log] ?? watch(log)
    if orGrowth { waiting.awaitsGrowth = true }
    if includesOpen {
      waiting.uncommitted.set(waiter, due: offset, id: ObjectIdentifier(waiter))
    } else {
      waiting.queue.set(waiter, due: offset, id: ObjectIdentifier(waiter))
    }
    // A commit just before that did not wake this event loop. Wakes later: a consumer must not continue inside this call.
    if (includesOpen ? waiting.end.real : waiting.end.stable) > offset || waiting.hasGrown {
      eventLoop.execute { self.wake([log]) }
    }
  }

  package func stopWaiting(_ waiter: any TailWaiter, for log: UInt64) {
    guard let waiting = waiters[log] else { return }
    waiting.queue.remove(ObjectIdentifier(waiter))
    waiting.uncommitted.remove(ObjectIdentifier(waiter))
    forgetIfUnused(log)
  }

  /// Handles a commit that has changed these logs; nil: any may have changed. Any thread.
  func changed(_ logs: [UInt64]?) {
    let isAwaited = awaited.withLock { awaited in
      guard !awaited.isEmpty else { return false }
      guard let logs, logs.count <= Self.maxLookups else { return true }
      return logs.count { awaited.remove($0) != nil } > 0
    }
    if isAwaited { eventLoop.execute { self.wake(logs ?? Array(self.waiters.keys)) } }
  }

  /// Handles any commit. Any thread.
  func committed() { changed([Self.anyLog]) }

  private func watch(_ id: UInt64) -> Waiting {
    // Before the end is read, so that a commit after that wakes this event loop again.
    awaited.withLock { _ = $0.insert(id) }
    let waiting = waiters[id] ?? Waiting()
    waiting.end = end(of: id)
    waiters[id] = waiting
    return waiting
  }

  private func forgetIfUnused(_ id: UInt64) {
    guard let waiting = waiters[id], waiting.queue.isEmpty, waiting.uncommitted.isEmpty else {
      return
    }
    waiters[id] = nil
    awaited.withLock { _ = $0.remove(id) }
  }

  /// Consumers that wait for something below the result have to go on; all of them if it is `.max`.
  private func end(of id: UInt64) -> (stable: UInt64, real: UInt64, partitions: UInt32) {
    guard id != 0, id != Self.anyLog else {
      let end: UInt64 = id == 0 ? runner.committedEnd : runner.logs.index + 1
      return (end, end, 0)
    }
    guard let log = runner.log(id: id) else { return (.max, .max, 0) }
    let real: UInt64 = log.isClosed ? .max : log.offsets.upperBound
    return (log.stableEnd < log.offsets.upperBound ? log.stableEnd : real, real, log.partitions)
  }

  private func wake(_ ids: [UInt64]) {
    for id in ids where waiters[id] != nil {
      let waiting = watch(id)
      let due: [any TailWaiter] = waiting.queue.pop(
        before: waiting.hasGrown ? .max : waiting.end.stable)
      if waiting.hasGrown { waiting.awaitsGrowth = false }
      let uncommitted: [any TailWaiter] = waiting.uncommitted.pop(before: waiting.end.real)
      forgetIfUnused(id)
      for waiter in due { waiter.recordsCommitted() }
      for waiter in uncommitted { waiter.recordsCommitted() }
    }
  }
}

extension DueQueue {
  /// All elements if `end` is `.max`.
  fileprivate mutating func pop(before end: UInt64) -> [Element] {
    end == 0 || isEmpty ? [] : pop(through: end == .max ? end : end - 1)
  }
}
