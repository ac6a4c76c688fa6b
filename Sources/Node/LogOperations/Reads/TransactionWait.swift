import LogAPI
package import LogState

/// The open transaction for which a read has to wait.
package struct TransactionWait: Sendable {
  package let stableEnd: UInt64
  /// Its escaped id; empty if it has just ended.
  package let transaction: String
  /// The log in which it has the record at `stableEnd`.
  let log: LogLabel

  package init(in log: NamedLog, of table: LogTable) {
    stableEnd = log.stableEnd
    transaction = table.transaction(holding: log.id)?.id ?? ""
    self.log = LogLabel(log)
  }

  /// For a read that may not wait any longer.
  package var error: OperationError {
    OperationError(
      reason: .transactionOpen,
      "the log \"\(log.name)\" cannot be read from offset \(stableEnd) on while the transaction \"\(transaction)\" is open: try again",
      metadata: [
        ("log", log.name), ("transaction", transaction), ("stable_offset", "\(stableEnd)"),
      ],
      retryAfter: .milliseconds(200))
  }
}
