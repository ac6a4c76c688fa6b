import Raft
import Synchronization

/// The tasks that serve workers of queues. They can wait for long, here or on the leader, so they are cancelled when this
/// server stops or the leader changes. Any thread.
final class OpenWorkCalls: Sendable {
  /// Invariant: each task removes itself before it ends.
  private struct State: @unchecked Sendable {
    var tasks: [UInt64: UnsafeCurrentTask] = [:]
    var lastCall: UInt64 = 0
    var leader: NodeID?
    var isDraining: Bool = false
  }

  private let state: Mutex<State> = Mutex(State())

  /// Adds the current task, which must call `end`. Returns a number for its call; nil if the server is stopping.
  func begin() -> UInt64? {
    state.withLock { state in
      guard !state.isDraining else { return nil }
      state.lastCall += 1
      withUnsafeCurrentTask { state.tasks[state.lastCall] = $0 }
      return state.lastCall
    }
  }

  func end(_ call: UInt64) { state.withLock { $0.tasks[call] = nil } }

  /// A leader that hangs or is cut off would not end the calls that wait there.
  func note(leader: NodeID?) {
    state.withLock { state in
      guard let old = exchange(&state.leader, with: leader), old != leader else { return }
      for task in state.tasks.values { task.cancel() }
    }
  }

  func drain() {
    state.withLock { state in
      state.isDraining = true
      for task in state.tasks.values { task.cancel() }
    }
  }
}
