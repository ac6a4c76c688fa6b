import Synchronization

/// Limits the memory that a server uses for its clients, over all event loops: open calls, incomplete requests, unread
/// responses, and memory that call handlers reserve.
///
/// A caller is all connections with the same certificate subject or, without certificates, from the same host. If a
/// connection needs memory beyond the limit, the server closes connections of the caller that uses the most, the
/// largest first. If the connection that asks is itself the largest, it stays open, but does not get the memory.
///
/// A connection reserves ("leases") memory in large steps, so the lock of the budget is rarely taken.
package final class MemoryBudget: Sendable {
  /// Identifies one connection in the budget.
  package final class Account: Sendable {
    /// Subject of the client's certificate or, without one, the client's host.
    let caller: String
    /// Whether the client is a server of the cluster. It always gets the memory it needs, as Raft limits what it sends.
    let isPeer: Bool
    /// Closes the connection. Called on any thread.
    let end: @Sendable () -> Void

    package init(caller: String, isPeer: Bool = false, end: @escaping @Sendable () -> Void) {
      self.caller = caller
      self.isPeer = isPeer
      self.end = end
    }
  }

  fileprivate struct Lease {
    let account: Account
    var bytes: Int
  }

  /// The memory leased by each connection. Invariant: `total` is the sum of all leases.
  fileprivate struct State {
    var leases: [ObjectIdentifier: Lease] = [:]
    var total = 0
  }

  package let limit: Int
  private let state = Mutex(State())

  package init(limit: Int) { self.limit = limit }

  /// Number of bytes currently leased.
  package var leased: Int { state.withLock { $0.total } }

  /// Sets a connection's lease to `bytes`. Returns false if the limit does not allow this; the lease is then unchanged.
  package func lease(_ bytes: Int, for account: Account) -> Bool {
    let ended: [Account]? = state.withLock { state in
      let before = state.set(bytes, for: account)
      guard bytes > before, !account.isPeer, state.total > limit else { return [] }
      let largest = state.largestFirst()
      if largest.first !== account,
        let ended = state.release(largest.filter { $0 !== account }, limit)
      {
        return ended
      }
      state.set(before, for: account)
      return nil
    }
    for account in ended ?? [] { account.end() }
    return ended != nil
  }

  /// Counts memory that a connection already uses, so it cannot be refused. If the limit is then exceeded, closes
  /// connections, first those of the caller that uses the most. This connection may be among them.
  package func count(_ bytes: Int, for account: Account) {
    let ended = state.withLock { state in
      let before = state.set(bytes, for: account)
      guard bytes > before, !account.isPeer, state.total > limit else { return [] as [Account] }
      return state.release(state.largestFirst(), limit) ?? []
    }
    for account in ended { account.end() }
  }
}

extension MemoryBudget.State {
  /// Changes the lease of `account` and returns the previous one.
  @discardableResult
  fileprivate mutating func set(_ bytes: Int, for account: MemoryBudget.Account) -> Int {
    let id = ObjectIdentifier(account)
    let before = leases[id]?.bytes ?? 0
    total += bytes - before
    leases[id] = bytes == 0 ? nil : MemoryBudget.Lease(account: account, bytes: bytes)
    return before
  }

  /// Client connections in the order to close them: by their caller's total memory, then by their own.
  fileprivate func largestFirst() -> [MemoryBudget.Account] {
    let clients = leases.values.filter { !$0.account.isPeer }
    var sums: [String: Int] = [:]
    for lease in clients { sums[lease.account.caller, default: 0] += lease.bytes }
    // Stores each caller's total next to the connection, so that sorting does not look it up for every comparison.
    return clients.map { (sum: sums[$0.account.caller] ?? 0, lease: $0) }
      .sorted { ($0.sum, $0.lease.bytes) > ($1.sum, $1.lease.bytes) }
      .map(\.lease.account)
  }

  /// Ends leases, in the order of `accounts`, until a sixteenth of the limit is free. Returns the connections to close.
  /// Returns nil and changes nothing if closing all `accounts` would not suffice, for example because servers of the
  /// cluster use too much.
  fileprivate mutating func release(
    _ accounts: [MemoryBudget.Account], _ limit: Int
  ) -> [MemoryBudget.Account]? {
    var left = total
    var ended: [MemoryBudget.Account] = []
    for account in accounts {
      guard left > limit - limit / 16 else { break }
      left -= leases[ObjectIdentifier(account)]?.bytes ?? 0
      ended.append(account)
    }
    guard left <= limit else { return nil }
    for account in ended { set(0, for: account) }
    return ended
  }
}
