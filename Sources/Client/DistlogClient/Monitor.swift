internal import Synchronization

/// A lock-protected value that tasks can wait on, like a condition variable. Cancelling a task ends its wait.
package final class Monitor<Value: Sendable>: Sendable {
  private typealias Waiter = CheckedContinuation<Void, Never>

  private struct State {
    var value: Value
    /// Number of changes so far. Shows a task that the value changed between its check and the start of its wait.
    var changes = 0
    var lastWaiter = 0
    var waiters: [Int: Waiter] = [:]
  }

  private let state: Mutex<State>

  package init(_ value: Value) { state = Mutex(State(value: value)) }

  /// Gives `body` access to the value, but wakes no waiting task.
  package func read<Result: Sendable>(_ body: (inout Value) -> Result) -> Result {
    state.withLock { body(&$0.value) }
  }

  /// Changes the value and wakes all waiting tasks.
  @discardableResult
  package func change<Result: Sendable>(_ body: (inout Value) -> Result) -> Result {
    let (result, waiters) = state.withLock { state in
      state.changes += 1
      let waiters = state.waiters
      if !waiters.isEmpty { state.waiters = [:] }
      return (body(&state.value), waiters)
    }
    for waiter in waiters.values { waiter.resume() }
    return result
  }

  /// Waits until `condition` returns a value, and returns that value; nil if the task is cancelled first.
  package func wait<Result: Sendable>(for condition: @Sendable (Value) -> Result?) async -> Result?
  {
    while true {
      let (result, changes) = state.withLock { (condition($0.value), $0.changes) }
      if let result { return result }
      guard !Task.isCancelled else { return nil }
      await change(after: changes)
    }
  }

  private func change(after changes: Int) async {
    let id = state.withLock { state in
      state.lastWaiter += 1
      return state.lastWaiter
    }
    await withTaskCancellationHandler {
      await withCheckedContinuation { (waiter: Waiter) in
        let mustWait = state.withLock { state in
          guard state.changes == changes else { return false }
          state.waiters[id] = waiter
          return true
        }
        guard mustWait else { return waiter.resume() }
        // If the task was cancelled before the waiter was stored, the handler below found no waiter to wake.
        if Task.isCancelled { wake(id) }
      }
    } onCancel: {
      wake(id)
    }
  }

  private func wake(_ id: Int) {
    state.withLock { $0.waiters.removeValue(forKey: id) }?.resume()
  }
}
