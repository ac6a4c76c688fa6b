import GroupRunner
import LogGroup
import NIOCore
import Raft
import Synchronization

/// The consumers of one event loop that wait for records of named logs. A commit wakes only those of the logs that it has
/// changed. Confined to the event loop, except for methods marked "any thread".
final class LogWaiters: @unchecked Sendable {
  /// Stands for the id of a log if a consumer waits for the next entry, whichever log that is for.
  static let anyLog = UInt64.max

  /// The consumers that wait for one log.
  private struct Waiters {
    /// `past` is the offset of the awaited record; for `anyLog`, the index of the awaited entry.
    var all: [ObjectIdentifier: (waiter: any TailWaiter, past: UInt64)] = [:]
    /// No `past` is lower. Saves looking at each consumer that waits for a far offset.
    var nearest = UInt64.max

    mutating func add(_ waiter: any TailWaiter, past: UInt64) {
      all[ObjectIdentifier(waiter)] = (waiter, past)
      nearest = min(nearest, past)
    }
  }

  private let eventLoop: any EventLoop
  private let runner: GroupRunner
  /// By the id of the log.
  private var waiters: [UInt64: Waiters] = [:]
  private let hasWaiters = Atomic(false)
  private let waitsForAnyLog = Atomic(false)

  init(_ eventLoop: any EventLoop, _ runner: GroupRunner) {
    self.eventLoop = eventLoop
    self.runner = runner
  }

  /// Calls `waiter.recordsCommitted()` once, when a log has the record at `offset`, is closed or deleted.
  func wait(_ waiter: any TailWaiter, for log: UInt64, past offset: UInt64) {
    waiters[log, default: Waiters()].add(waiter, past: offset)
    publish()
    // A commit just before that did not wake this event loop. Wakes later: a consumer must not continue inside this call.
    if end(of: log) > offset { eventLoop.execute { self.wake([log]) } }
  }

  func stopWaiting(_ waiter: any TailWaiter, for log: UInt64) {
    guard waiters[log]?.all.removeValue(forKey: ObjectIdentifier(waiter)) != nil else { return }
    if waiters[log]?.all.isEmpty == true { waiters[log] = nil }
    publish()
  }

  /// Handles a commit that has changed these named logs; nil: any may have changed. Any thread.
  func changed(_ logs: [UInt64]?) {
    guard hasWaiters.load(ordering: .sequentiallyConsistent) else { return }
    eventLoop.execute { self.wake(logs ?? Array(self.waiters.keys)) }
  }

  /// Handles any commit. Any thread.
  func committed() {
    guard waitsForAnyLog.load(ordering: .sequentiallyConsistent) else { return }
    eventLoop.execute { self.wake([Self.anyLog]) }
  }

  private func publish() {
    let waitsForAny = waiters[Self.anyLog] != nil
    waitsForAnyLog.store(waitsForAny, ordering: .sequentiallyConsistent)
    hasWaiters.store(waiters.count > (waitsForAny ? 1 : 0), ordering: .sequentiallyConsistent)
  }

  /// Consumers that wait for something below the result have to go on.
  private func end(of id: UInt64) -> UInt64 {
    guard id != Self.anyLog else { return runner.logs.index + 1 }
    guard let log = runner.log(id: id), !log.isClosed else { return .max }
    return log.offsets.upperBound
  }

  private func wake(_ ids: [UInt64]) {
    for id in ids {
      guard let nearest = waiters[id]?.nearest, case let end = end(of: id),
        nearest < end || end == .max, let own = waiters.removeValue(forKey: id)
      else { continue }
      for (waiter, past) in own.all.values where past >= end && end != .max {
        waiters[id, default: Waiters()].add(waiter, past: past)
      }
      for (waiter, past) in own.all.values where past < end || end == .max {
        waiter.recordsCommitted()
      }
    }
    publish()
  }
}
