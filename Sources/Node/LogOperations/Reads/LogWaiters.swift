import GroupAccess
import LogGroup
import LogState
import NIOCore
import Synchronization

/// A consumer that waits for new records at the end of a log.
package protocol TailWaiter: AnyObject {
  func recordsCommitted()
}

/// The consumers of one event loop that wait for records. A commit costs only as much as those that it wakes.
/// Confined to the event loop, except for methods marked "any thread".
final class LogWaiters: @unchecked Sendable {
  /// Stands for the id of a log if a consumer waits for the next entry, whichever log that is for.
  static let anyLog = UInt64.max
  /// Any commit may be for these: the default log, and `anyLog`.
  private static let unnamed = [0, anyLog]

  private let eventLoop: any EventLoop
  private let runner: any GroupAccess
  /// By the id of the log. Each is due at the offset of the awaited record; for `anyLog`, at the index of the awaited entry.
  private var waiters: [UInt64: DueQueue<any TailWaiter>] = [:]
  private let waitsForNamed = Atomic(false)
  /// Cleared by a commit that wakes this event loop, so that the next ones need not.
  private let waitsForUnnamed = Atomic(false)

  init(_ eventLoop: any EventLoop, _ runner: any GroupAccess) {
    self.eventLoop = eventLoop
    self.runner = runner
  }

  /// Calls `waiter.recordsCommitted()` once, when a log has the record at `offset`, is closed or deleted.
  /// - Parameter log: the log's id; 0 for the default log.
  func wait(_ waiter: any TailWaiter, for log: UInt64, past offset: UInt64) {
    waiters[log, default: DueQueue()].set(waiter, due: offset, id: ObjectIdentifier(waiter))
    if Self.unnamed.contains(log) {
      waitsForUnnamed.store(true, ordering: .sequentiallyConsistent)
    } else {
      waitsForNamed.store(true, ordering: .sequentiallyConsistent)
    }
    // A commit just before that did not wake this event loop. Wakes later: a consumer must not continue inside this call.
    if end(of: log) > offset { eventLoop.execute { self.wake([log]) } }
  }

  func stopWaiting(_ waiter: any TailWaiter, for log: UInt64) {
    guard waiters[log]?.remove(ObjectIdentifier(waiter)) != nil else { return }
    if waiters[log]?.isEmpty == true { waiters[log] = nil }
  }

  /// Handles a commit that has changed these named logs; nil: any may have changed. Any thread.
  func changed(_ logs: [UInt64]?) {
    guard waitsForNamed.load(ordering: .sequentiallyConsistent) else { return }
    eventLoop.execute { self.wake(logs ?? Array(self.waiters.keys)) }
  }

  /// Handles any commit. Any thread.
  func committed() {
    guard waitsForUnnamed.exchange(false, ordering: .sequentiallyConsistent) else { return }
    eventLoop.execute {
      // Before the ends are read, so that a commit after that wakes this event loop again.
      self.publish()
      self.wake(Self.unnamed)
    }
  }

  private func publish() {
    let unnamed = Self.unnamed.count { waiters[$0] != nil }
    waitsForUnnamed.store(unnamed > 0, ordering: .sequentiallyConsistent)
    waitsForNamed.store(waiters.count > unnamed, ordering: .sequentiallyConsistent)
  }

  /// Consumers that wait for something below the result have to go on; all of them if it is `.max`.
  private func end(of id: UInt64) -> UInt64 {
    guard id != 0 else { return runner.committedEnd }
    guard id != Self.anyLog else { return runner.logs.index + 1 }
    guard let log = runner.log(id: id), !log.isClosed else { return .max }
    return log.offsets.upperBound
  }

  private func wake(_ ids: [UInt64]) {
    for id in ids where waiters[id] != nil {
      guard case let end = end(of: id), end > 0 else { continue }
      let due = waiters[id]?.pop(through: end == .max ? end : end - 1) ?? []
      if waiters[id]?.isEmpty == true { waiters[id] = nil }
      for waiter in due { waiter.recordsCommitted() }
    }
    publish()
  }
}
