/// Commands whose outcome holds once an entry is committed. Each is answered exactly once (rule 23).
struct CommandWaiters {
  private struct Waiter {
    let id: UInt64
    let index: UInt64
    let outcome: CommandOutcome
  }

  private var waiters: [Waiter] = []

  var isEmpty: Bool { waiters.isEmpty }

  mutating func add(_ id: UInt64, _ outcome: CommandOutcome, index: UInt64) {
    waiters.append(Waiter(id: id, index: index, outcome: outcome))
  }

  mutating func committed(through index: UInt64) -> [ReplicaEffect] {
    resolve(0...index) { $0.outcome }
  }

  /// The entries from `index` on did not fit on the disk, and no other server has them.
  mutating func withdrawn(from index: UInt64) -> [ReplicaEffect] {
    resolve(index...UInt64.max) { _ in .refused(.diskFull) }
  }

  /// The next leader may or may not have the entries.
  mutating func lostLeadership(term: UInt64) -> [ReplicaEffect] {
    resolve(0...UInt64.max) { .unknown(term: term, index: $0.index) }
  }

  private mutating func resolve(
    _ entries: ClosedRange<UInt64>, _ outcome: (Waiter) -> CommandOutcome
  ) -> [ReplicaEffect] {
    guard !waiters.isEmpty else { return [] }
    defer { waiters.removeAll { entries.contains($0.index) } }
    return waiters.compactMap {
      entries.contains($0.index) ? .resolved(id: $0.id, outcome($0)) : nil
    }
  }
}
