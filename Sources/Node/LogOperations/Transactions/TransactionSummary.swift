import ClusterProtocol
import LogState

/// The description of a transactional id for Kafka's tools.
package struct TransactionSummary: Sendable {
  package enum Phase: Sendable {
    case empty, open, committed, aborted
  }

  /// Escaped.
  package let name: String
  package let producerID: UInt64
  package let epoch: UInt32
  package let timeoutMs: UInt32
  package let phase: Phase
  /// 0 unless a transaction is open.
  package let startedUnixNano: UInt64
  /// Those of the open transaction that the caller may know of.
  package let logs: [String]

  init(_ transaction: Transaction, logs: [String] = []) {
    let head: TransactionChange = transaction.head
    (name, producerID, epoch) = (head.id, head.producer, head.epoch)
    (timeoutMs, startedUnixNano, self.logs) = (head.timeoutMs, head.started, logs)
    phase =
      switch head.status {
      case .empty: .empty
      case .open: .open
      case .committed: .committed
      case .aborted: .aborted
      }
  }
}
