package import ClusterProtocol
package import LogState

/// A limit of the `TransactionTable` that a change would exceed.
package struct TransactionLimit: Error, Equatable, Sendable {
  /// Amount and unit.
  package let text: String
  /// The subject that has reached it; empty if the cluster has.
  fileprivate let subject: String
}

extension SequenceLimits {
  /// Maximum size of all transactional ids, and of the logs, groups and offsets of all open transactions. A subject gets half.
  package static let transactionBytes: Int = 16 << 20

  /// Applies a change, unless it exceeds a limit. The end of a transaction never does.
  /// - Parameter now: from `IdleClock`.
  /// - Returns: what the entry must have: the change, and those that forget idle ids to make room for it.
  package func admit(_ change: TransactionChange, to table: inout TransactionTable, at now: UInt64)
    throws(TransactionLimit) -> [TransactionChange]
  {
    let old: Transaction? = table[change.id]
    var (next, changes): (TransactionTable, [TransactionChange]) = (table, [change])
    let ends: Bool = next.apply(change) != nil
    if change.status == .open, let limit = excess(ofOpenIn: next, change.subject) { throw limit }
    func forgetIdlest(of subject: String, idleFor time: UInt64) -> Bool {
      guard let idlest = next.idlest(of: subject), idlest.id != change.id,
        now - min(now, idlest.head.since) >= time
      else { return false }
      var removal: TransactionChange = TransactionChange()
      (removal.id, removal.forgets) = (idlest.id, true)
      next.apply(removal)
      changes.append(removal)
      return true
    }
    if !ends, old?.head.subject != change.subject {
      while let limit = excess(ofIDsIn: next, change.subject) {
        guard forgetIdlest(of: limit.subject, idleFor: window) else { throw limit }
      }
      for _ in 0..<Self.forgottenAtOnce {
        let time: UInt64 = next.count > transactionalIDs / 2 ? window : lifetime
        guard forgetIdlest(of: "", idleFor: time) else { break }
      }
    }
    table = next
    return changes
  }

  private func excess(ofIDsIn table: TransactionTable, _ subject: String) -> TransactionLimit? {
    table.usage.ids.excess(
      of: subject, "transactional ids", over: (transactionalIDs, transactionalIDsOfSubject))
      ?? table.usage.idBytes.excess(of: subject, "bytes of transactional ids", over: Self.sizes)
  }

  private func excess(ofOpenIn table: TransactionTable, _ subject: String) -> TransactionLimit? {
    table.usage.open.excess(
      of: subject, "open transactions", over: (openTransactions, openTransactionsOfSubject))
      ?? table.usage.openBytes.excess(
        of: subject, "bytes of partitions and offsets in open transactions", over: Self.sizes)
  }

  private static var sizes: (Int, Int) { (transactionBytes, transactionBytes / 2) }
}

extension TransactionTable.Usage {
  fileprivate func excess(of subject: String, _ unit: String, over limit: (all: Int, own: Int))
    -> TransactionLimit?
  {
    if subjects[subject] > limit.own {
      return TransactionLimit(text: "\(limit.own) \(unit) of one subject", subject: subject)
    }
    return total > limit.all ? TransactionLimit(text: "\(limit.all) \(unit)", subject: "") : nil
  }
}
