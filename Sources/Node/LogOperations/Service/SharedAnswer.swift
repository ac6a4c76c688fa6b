import Synchronization

/// Computes a slow response only once for all callers that wait for it. A caller that arrives during a computation gets
/// the result of the next one, so that no result is older than its request.
package final class SharedAnswer<Value: Sendable>: Sendable {
  private struct State {
    var isBusy = false
    var lastWaiter: UInt64 = 0
    /// Callers that wait for the next result.
    var waiters: [UInt64: CheckedContinuation<Value?, Never>] = [:]
    /// Callers that wait for the result that is being computed.
    var served: [UInt64: CheckedContinuation<Value?, Never>] = [:]
  }

  private let state = Mutex(State())

  package init() {}

  /// Number of callers that wait for the next result.
  var waiting: Int { state.withLock { $0.waiters.count } }

  /// Waits for the next result of `make`. Returns nil if the task is cancelled first.
  package func next(_ make: @escaping @Sendable () async -> Value) async -> Value? {
    let waiter = state.withLock { state in
      state.lastWaiter += 1
      return state.lastWaiter
    }
    return await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isFirst = state.withLock { state in
          state.waiters[waiter] = continuation
          defer { state.isBusy = true }
          return !state.isBusy
        }
        // If the task was cancelled before the continuation was stored, `onCancel` did not find it.
        if Task.isCancelled { leave(waiter) }
        if isFirst { Task { await answerAll(make) } }
      }
    } onCancel: {
      leave(waiter)
    }
  }

  private func leave(_ waiter: UInt64) {
    state.withLock {
      $0.waiters.removeValue(forKey: waiter) ?? $0.served.removeValue(forKey: waiter)
    }?.resume(returning: nil)
  }

  private func answerAll(_ make: () async -> Value) async {
    while serveWaiters() {
      let value = await make()
      let served = state.withLock { exchange(&$0.served, with: [:]) }
      for waiter in served.values { waiter.resume(returning: value) }
    }
  }

  /// Chooses the callers that get the next result. Returns false if there are none, so that nothing needs to be computed.
  private func serveWaiters() -> Bool {
    state.withLock { state in
      state.isBusy = !state.waiters.isEmpty
      state.served = exchange(&state.waiters, with: [:])
      return state.isBusy
    }
  }
}
