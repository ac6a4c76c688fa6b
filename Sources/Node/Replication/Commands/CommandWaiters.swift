import Raft

/// Commands whose outcome holds once an entry is committed. Each is answered exactly once (rule 23).
struct CommandWaiters {
  private struct Waiter {
    let id: UInt64
    let entry: LogPosition
    let outcome: CommandOutcome
  }

  private var waiters: [Waiter] = []

  var isEmpty: Bool { waiters.isEmpty }

  mutating func add(_ id: UInt64, _ outcome: CommandOutcome, after entry: LogPosition) {
    waiters.append(Waiter(id: id, entry: entry, outcome: outcome))
  }

  mutating func committed(through index: UInt64) -> [ReplicaEffect] {
    resolve(where: { $0.index <= index }, as: { $0.outcome })
  }

  /// The entries from `index` on did not fit on the disk, and no other server has them.
  mutating func withdrawn(from index: UInt64) -> [ReplicaEffect] {
    resolve(where: { $0.index >= index }, as: { _ in .refused(.diskFull) })
  }

  /// The next leader may or may not have the entries, except those that this server is about to apply.
  mutating func lostLeadership(term: UInt64, willApply: (LogPosition) -> Bool) -> [ReplicaEffect] {
    resolve(where: { !willApply($0) }, as: { .unknown(term: term, index: $0.entry.index) })
  }

  private mutating func resolve(
    where isDecided: (LogPosition) -> Bool, as outcome: (Waiter) -> CommandOutcome
  ) -> [ReplicaEffect] {
    guard !waiters.isEmpty else { return [] }
    defer { waiters.removeAll { isDecided($0.entry) } }
    return waiters.compactMap {
      isDecided($0.entry) ? .resolved(id: $0.id, outcome($0)) : nil
    }
  }
}
