import ReplicaAccess
import LogAPI
import LogState

/// The open transaction that has a key's last record.
struct KeyWait {
  private let log: UInt64
  private let producer: UInt64
  /// The transaction's first in the log.
  private let firstOffset: UInt64?
  /// For a look-up that may not wait any longer.
  let error: OperationError

  /// Nil unless the record is open.
  init?(for offset: UInt64, in id: UInt64, of table: LogTable) {
    guard let named = table[id: id],
      let producer = OpenOffsets(in: id, of: table).producer(at: offset)
    else { return nil }
    (log, self.producer) = (id, producer)
    firstOffset = table.firstOpenOffset(of: producer, in: id)
    let transaction: String = table.transactions[producer: producer]?.id ?? ""
    error = OperationError(
      reason: .transactionOpen,
      "the last record of this key in the log \"\(named.name)\" is in the open transaction \"\(transaction)\": try again",
      metadata: [
        ("log", named.name), ("transaction", transaction), ("stable_offset", "\(named.stableEnd)"),
      ],
      retryAfter: .milliseconds(200))
  }

  /// What to wait for in `LogWaiters`; nil if the transaction has ended. Only the end of a log's oldest one moves its stable end.
  func event(after state: CommittedLogs) -> (log: UInt64, offset: UInt64)? {
    guard let first = state.named.firstOpenOffset(of: producer, in: log), first == firstOffset
    else { return nil }
    let isOldest: Bool = state.named[id: log]?.stableEnd == first
    return isOldest ? (log, first) : (LogWaiters.anyLog, state.index + 1)
  }
}
