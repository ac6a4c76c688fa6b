import ClusterProtocol
package import LogAPI
package import LogState

extension LogServiceCore {
  /// The oldest of the transactions at the stable ends of these logs.
  package func oldestTransaction(holding logs: [UInt64], in table: LogTable) -> TransactionInfo? {
    let holders: [Transaction] = logs.compactMap { table.transaction(holding: $0) }
    return holders.min { $0.head.started < $1.head.started }.map {
      TransactionInfo($0, at: clock())
    }
  }
}

extension TransactionInfo {
  /// With the fields that whoever waits for the transaction may see.
  package init(_ transaction: Transaction, at now: UInt64) {
    self.init()
    (id, startedUnixNano, timeoutMs) = (
      transaction.id, transaction.head.started, transaction.head.timeoutMs
    )
    openMs = (now - min(now, startedUnixNano)) / 1_000_000
  }
}
