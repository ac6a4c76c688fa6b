import Raft
import Synchronization

/// The calls of workers of queues. They can wait for long, here or on the leader, so they are cancelled when this
/// server stops or the leader changes. Any thread.
final class OpenWorkCalls: Sendable {
  private struct Call { let cancel: () -> Void }

  private struct State: @unchecked Sendable {
    var calls: [UInt64: Call] = [:]
    var lastCall: UInt64 = 0
    var leader: NodeID?
    var isDraining: Bool = false
  }

  private let state: Mutex<State> = Mutex(State())

  /// Returns a number for the call, which must `end`; nil if the server is stopping.
  /// - Parameter cancel: is called on any thread, but not after `end`.
  func begin(cancel: @escaping () -> Void) -> UInt64? {
    nonisolated(unsafe) let call = Call(cancel: cancel)
    return state.withLock { state in
      guard !state.isDraining else { return nil }
      state.lastCall += 1
      state.calls[state.lastCall] = call
      return state.lastCall
    }
  }

  func end(_ call: UInt64) { state.withLock { $0.calls[call] = nil } }

  /// A leader that hangs or is cut off would not end the calls that wait there.
  func note(leader: NodeID?) {
    state.withLock { state in
      guard let old = exchange(&state.leader, with: leader), old != leader else { return }
      for call in state.calls.values { call.cancel() }
    }
  }

  func drain() {
    state.withLock { state in
      state.isDraining = true
      for call in state.calls.values { call.cancel() }
    }
  }
}
