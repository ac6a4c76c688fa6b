import ClusterProtocol
import ReplicaAccess
import NIOCore
import Raft
import Synchronization

/// The latest Raft status, with the callers that wait for a later one. Any thread may read the properties; the methods are
/// confined to one event loop.
final class PublishedStatus {
  private struct Waiter {
    let isReached: @Sendable (RaftStatus) -> Bool
    let promise: EventLoopPromise<Void>
  }

  private let latest = Mutex(RaftStatus())
  private let conditions: Atomic<UInt32> = .init(0)
  private let leads = Atomic(false)
  private var waiters: [UInt64: Waiter] = [:]
  private var lastWaiter: UInt64 = 0

  var status: RaftStatus { latest.withLock { $0 } }
  var fitness: Fitness { Fitness(bits: conditions.load(ordering: .relaxed)) }
  var isLeader: Bool { leads.load(ordering: .relaxed) }

  /// Publishes the status of the server `id`, and returns the previous one.
  func replace(with new: RaftStatus, of id: NodeID) -> RaftStatus {
    let isMember = !new.isCutOffFromLeader && new.members.contains { $0.id == id }
    conditions.store(new.fitness.with(.notMember, if: !isMember).bits, ordering: .relaxed)
    leads.store(new.role == .leader, ordering: .relaxed)
    return latest.withLock { status in
      let old = exchange(&status, with: new)
      status.termBegan = old.term == new.term ? old.termBegan : ReplicaRunner.now()
      return old
    }
  }

  func advance(last: UInt64, commit: UInt64, applied: UInt64, end: UInt64) {
    latest.withLock { status in
      (status.lastIndex, status.commitIndex) = (last, commit)
      (status.appliedIndex, status.committedEnd) = (applied, end)
    }
  }

  /// Succeeds when `wakeWaiters` finds the condition met, or after `limit`.
  func wait(
    on eventLoop: any EventLoop, within limit: TimeAmount?,
    until isReached: @escaping @Sendable (RaftStatus) -> Bool
  ) -> EventLoopFuture<Void> {
    let promise = eventLoop.makePromise(of: Void.self)
    lastWaiter += 1
    let number = lastWaiter
    waiters[number] = Waiter(isReached: isReached, promise: promise)
    if let limit { eventLoop.assumeIsolated().scheduleTask(in: limit) { self.wake(number) } }
    return promise.futureResult
  }

  /// - Parameter all: also those whose condition is not met.
  func wakeWaiters(all: Bool) {
    guard !waiters.isEmpty else { return }
    let status = status
    for (number, waiter) in waiters where all || waiter.isReached(status) { wake(number) }
  }

  private func wake(_ number: UInt64) { waiters.removeValue(forKey: number)?.promise.succeed() }
}
