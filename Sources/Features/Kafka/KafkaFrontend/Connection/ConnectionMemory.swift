import RPC

/// Counts what one connection holds against the server's memory budget.
final class ConnectionMemory {
  /// Bytes that are not counted, because each connection may hold them.
  private static let freeBytes = 8 << 10
  /// Leases change in steps of this size, so that the budget's lock is rarely taken.
  private static let stepBytes = 32 << 10

  private(set) var usedBytes = 0
  private var leasedBytes = 0
  private let budget: MemoryBudget
  /// Nil once the connection is closed.
  private var account: MemoryBudget.Account?

  init(_ budget: MemoryBudget) { self.budget = budget }

  /// Whether connections should finish their open requests before they start more.
  var isScarce: Bool { budget.leased > budget.limit / 2 }

  /// Moves the lease to another account; nil ends it.
  func charge(to new: MemoryBudget.Account?) {
    if let account, leasedBytes > 0 { budget.count(0, for: account) }
    (account, leasedBytes) = (new, 0)
    count(0)
  }

  /// Returns false if the budget does not allow `bytes` more.
  func reserve(_ bytes: Int) -> Bool {
    let lease = Self.lease(for: usedBytes + bytes)
    guard let account, lease == leasedBytes || budget.lease(lease, for: account) else {
      return false
    }
    (usedBytes, leasedBytes) = (usedBytes + bytes, lease)
    return true
  }

  /// Counts bytes that are already allocated or, if negative, freed. The budget may close connections for them.
  func count(_ bytes: Int) {
    usedBytes += bytes
    let lease = Self.lease(for: usedBytes)
    guard let account, lease != leasedBytes else { return }
    leasedBytes = lease
    budget.count(lease, for: account)
  }

  private static func lease(for bytes: Int) -> Int {
    (max(0, bytes - freeBytes) + stepBytes - 1) / stepBytes * stepBytes
  }
}
