import ClusterProtocol
package import LogOperations
import LogState
import Metrics
import ReplicaAccess

/// The transactions of Kafka's producers, as operators see them. The Kafka port calls `TransactionOperations`.
package final class TransactionFeature: ServerFeature {
  /// Flink takes a new id for each checkpoint, so only a few old transactions get a time series.
  private static let namedTransactions: (count: Int, seconds: UInt64) = (10, 60)

  package init() {}

  package func addMethods(to router: inout MethodRouter) { router.addTransactions() }

  package func metrics(of core: LogServiceCore) -> String {
    let runner: any ReplicaAccess = core.runner
    var text = MetricsText()
    let all: [Transaction] = runner.logs.named.transactions.open.sorted {
      $0.head.started < $1.head.started
    }
    let now: UInt64 = core.clock()
    func age(_ transaction: Transaction) -> UInt64 {
      (now - min(now, transaction.head.started)) / 1_000_000_000
    }
    let oldest: UInt64 = all.first.map(age) ?? 0
    text.write(
      "distlog_transactions_open", .gauge, "Open transactions of Kafka's producers.", all.count)
    text.write(
      "distlog_transaction_oldest_open_seconds", .gauge, "Age of the oldest of them.", oldest)
    // A server that is cut off would name a transaction long after its end.
    guard runner.isLeader, oldest >= Self.namedTransactions.seconds else { return text.text }
    text.begin(
      "distlog_transaction_open_seconds", .gauge,
      "Age of the oldest open transactions; reported by the leader only.")
    for transaction in all.prefix(Self.namedTransactions.count)
    where age(transaction) >= Self.namedTransactions.seconds {
      text.add(
        "distlog_transaction_open_seconds", [("transaction", transaction.id)], age(transaction))
    }
    return text.text
  }
}
