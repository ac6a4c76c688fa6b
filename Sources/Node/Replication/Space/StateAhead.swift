import LogState
import Raft

/// A state that the leader has committed, and that a follower has no room to reach by entries. The follower frees what is
/// deleted in it, and then catches up.
struct StateAhead {
  private(set) var state: ReplicatedState? { didSet { index = state?.position.index } }
  /// The last entry of `state`, which is slow to copy.
  private(set) var index: UInt64?
  private var asked: Instant?
  private var next = Instant.zero

  /// Returns whether to ask the leader now.
  mutating func ask(at now: Instant) -> Bool {
    guard asked == nil, now >= next else { return false }
    asked = now
    return true
  }

  /// - Parameter pause: the least time until the next request. A large state takes at most a tenth of the leader's time.
  mutating func answered(_ new: ReplicatedState?, pause: UInt64, at now: Instant) {
    next = now + max(pause, new == nil ? 0 : min(30 * pause, 10 * now.since(asked ?? now)))
    asked = nil
    if let new, new.position.index > index ?? 0 { state = new }
  }

  mutating func applied(through index: UInt64) {
    if self.index ?? .max <= index { state = nil }
  }
}
