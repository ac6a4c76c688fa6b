import GroupCoordinator
package import LogOperations
import ReplicaAccess
package import LogAPI
import Replication
import LogState
package import NIOCore
import Synchronization

/// Heartbeats that wait for their group's next generation. They wait on the server that the member has called, so they
/// take no stream to the leader. Any thread.
final class AssignmentWatch: Sendable {
  private struct Waiter {
    let group: String
    /// What the member knows.
    let assignment: GroupAssignment
    let woken: EventLoopPromise<Void>
    /// Whether this server had the group when the wait began. If not, it is behind.
    let wasKnown: Bool

    func hasNews(in groups: GroupTable) -> Bool {
      groups[group].map { $0.generation > assignment.generation } ?? wasKnown
    }
  }

  private struct State {
    var waiters: [UInt64: Waiter] = [:]
    var lastNumber: UInt64 = 0
    var seen = (generation: UInt64(0), groups: 0)
    var isDraining = false
  }

  private let runner: any ReplicaAccess
  private let state = Mutex(State())
  /// Spares a commit the lock. It is set before a new waiter reads the groups, so a commit that misses it has been seen.
  private let mayHaveWaiters: Atomic<Bool> = .init(false)

  init(_ runner: any ReplicaAccess) { self.runner = runner }

  fileprivate func wait(
    _ request: HeartbeatGroupRequest, answer: GroupAssignment, on eventLoop: any EventLoop,
    then done: @escaping (Result<GroupAssignment, OperationError>) -> Void
  ) -> () -> Void {
    guard request.waitMs > 0, answer.generation <= request.generation else {
      done(.success(answer))
      return {}
    }
    let woken = eventLoop.makePromise(of: Void.self)
    let number = state.withLock { state -> UInt64? in
      mayHaveWaiters.store(true, ordering: .sequentiallyConsistent)
      let groups = runner.logs.groups
      let waiter = Waiter(
        group: request.group, assignment: answer, woken: woken,
        wasKnown: groups[request.group]?.id == answer.groupID)
      guard !state.isDraining, !waiter.hasNews(in: groups) else { return nil }
      if state.waiters.isEmpty { state.seen = (groups.newestGeneration, groups.count) }
      state.lastNumber += 1
      state.waiters[state.lastNumber] = waiter
      return state.lastNumber
    }
    let limit = TimeAmount.milliseconds(Int64(min(request.waitMs, answer.sessionMs / 3)))
    let timer = eventLoop.scheduleTask(in: number == nil ? .zero : limit) { woken.succeed() }
    woken.futureResult.assumeIsolated().whenSuccess { [self] in
      timer.cancel()
      if let number { state.withLock { $0.waiters[number] = nil } }
      done(newest(of: request.group, answer))
    }
    return { woken.succeed() }
  }

  /// Call this after each commit.
  func committed() {
    guard mayHaveWaiters.load(ordering: .sequentiallyConsistent) else { return }
    let woken = state.withLock { state -> [Waiter] in
      if state.waiters.isEmpty { mayHaveWaiters.store(false, ordering: .sequentiallyConsistent) }
      guard !state.waiters.isEmpty, case let groups = runner.logs.groups,
        state.seen != (groups.newestGeneration, groups.count)
      else { return [] }
      state.seen = (groups.newestGeneration, groups.count)
      return state.waiters.values.filter { $0.hasNews(in: groups) }
    }
    for waiter in woken { waiter.woken.succeed() }
  }

  /// Ends all waits, because the server stops.
  func drain() {
    let all = state.withLock { state in
      state.isDraining = true
      return Array(state.waiters.values)
    }
    for waiter in all { waiter.woken.succeed() }
  }

  /// If the group is gone, the leader reports that to the next heartbeat.
  private func newest(of name: String, _ answer: GroupAssignment) -> Result<
    GroupAssignment, OperationError
  > {
    guard let group = runner.logs.groups[name], group.generation > answer.generation else {
      return .success(answer)
    }
    guard group.member(answer.memberID) != nil else {
      return .failure(OperationError(.fenced(nil), of: name))
    }
    return .success(
      GroupAssignment(of: answer.memberID, in: group, featureLevel: answer.featureLevel))
  }
}

/// The answer to a heartbeat, before its wait. That wait needs no task.
package struct PendingAssignment: Sendable {
  let watch: AssignmentWatch
  package let request: HeartbeatGroupRequest
  let answer: GroupAssignment

  /// Passes the leader's answer to `done`, or a newer one if that comes while the request may wait. Call this on `eventLoop`.
  /// - Returns: a function that ends the wait.
  package func deliver(
    on eventLoop: any EventLoop,
    to done: @escaping (Result<GroupAssignment, OperationError>) -> Void
  ) -> () -> Void {
    watch.wait(request, answer: answer, on: eventLoop, then: done)
  }
}
