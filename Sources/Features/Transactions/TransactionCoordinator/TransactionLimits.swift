import ClusterProtocol
import Replication
import LogState

/// The limits of the `TransactionTable`. Ids are forgotten after the same times as the sequences of producers.
struct TransactionLimits {
  /// For the cluster, and for one subject.
  typealias Limit = (all: Int, own: Int)
  /// The subject is empty if the cluster has reached the limit.
  private typealias Excess = (text: String, subject: String)

  /// Of one transaction. Its end takes one turn of the Raft group's event loop.
  private static let largest: (items: Int, groups: Int, bytes: Int) = (10_000, 100, 4 << 20)

  var ids: Limit = (100_000, 50_000)
  var openCount: Limit = (10_000, 2_500)
  /// Applies to the ids, and again to the logs, groups and offsets of open transactions.
  var bytes: Limit = (16 << 20, 8 << 20)
  let times: SequenceLimits

  /// - Parameter items: the number of logs, or of offsets.
  static func oversize(items: Int, groups: Int = 0, bytes: Int) -> TransactionFailure? {
    guard items > largest.items || groups > largest.groups || bytes > largest.bytes else {
      return nil
    }
    return .tooLarge(
      "\(largest.items) partitions or offsets, \(largest.groups) groups, or \(largest.bytes) bytes of them in one transaction"
    )
  }

  /// Applies a change, unless it exceeds a limit. The end of a transaction never does.
  /// - Parameter now: from `IdleClock`.
  /// - Returns: what the entry must have: the change, and those that forget idle ids to make room for it.
  func admit(_ change: TransactionChange, to table: inout TransactionTable, at now: UInt64)
    throws(TransactionFailure) -> [TransactionChange]
  {
    let subject: String = change.subject
    let isNew: Bool = table[change.id]?.head.subject != subject
    var (next, changes): (TransactionTable, [TransactionChange]) = (table, [change])
    let ends: Bool = next.apply(change) != nil
    if let extended = next[producer: change.producer], extended.isOpen {
      try check(extended, in: next)
    }
    func forgetIdlest(of owner: String, idleFor time: UInt64) -> Bool {
      guard let idlest = next.idlest(of: owner), idlest.id != change.id,
        now - min(now, idlest.head.since) >= time
      else { return false }
      var removal: TransactionChange = TransactionChange()
      (removal.id, removal.forgets) = (idlest.id, true)
      next.apply(removal)
      changes.append(removal)
      return true
    }
    if isNew, !ends {
      while let found = excess(ofIDsIn: next, by: subject) {
        guard forgetIdlest(of: found.subject, idleFor: times.window) else {
          throw .tooMany(found.text)
        }
      }
      for _ in 0..<SequenceLimits.forgottenAtOnce {
        guard forgetIdlest(of: "", idleFor: times.lifetime) else { break }
      }
    }
    table = next
    return changes
  }

  private func check(_ one: Transaction, in table: TransactionTable) throws(TransactionFailure) {
    let (items, subject): (Int, String) = (max(one.logs.count, one.offsetCount), one.head.subject)
    if let failure = Self.oversize(items: items, groups: one.groups.count, bytes: one.openBytes) {
      throw failure
    }
    let found: Excess? =
      excess(table.usage.open, over: openCount, by: subject, "open transactions")
      ?? excess(table.usage.openBytes, over: bytes, by: subject, "bytes in open transactions")
    if let found { throw .tooMany(found.text) }
  }

  private func excess(ofIDsIn table: TransactionTable, by subject: String) -> Excess? {
    excess(table.usage.ids, over: ids, by: subject, "transactional ids")
      ?? excess(table.usage.idBytes, over: bytes, by: subject, "bytes of transactional ids")
  }

  private func excess(
    _ usage: TransactionTable.Usage, over limit: Limit, by subject: String, _ unit: String
  ) -> Excess? {
    if usage.subjects[subject] > limit.own {
      return ("\(limit.own) \(unit) of one subject", subject)
    }
    return usage.total > limit.all ? ("\(limit.all) \(unit)", "") : nil
  }
}
