package import ClusterProtocol

/// The description of a transactional id for Kafka's tools.
package struct TransactionSummary: Sendable {
  package let head: TransactionChange
  /// Those of the open transaction that the caller may know of.
  package let logs: [String]
}
