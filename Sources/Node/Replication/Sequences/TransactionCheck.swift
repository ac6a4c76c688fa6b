import ClusterProtocol
import CommitLog
import LogState

/// Checks the batches of one write against the transactions at the log's end (rule 56).
struct TransactionCheck {
  /// The most that one run adds to a deletion vector: three varints below 2^56.
  private static let bytesOfRun: Int = 24

  /// Nil without transactional ids.
  private let table: TransactionTable?
  /// By how many bytes the deletion vectors may still grow.
  private var room: Int = 0
  /// The last part of that room. Each log has an even share of it, so that the aborts in some do not stop the others.
  private let spare: Int
  private let logs: LogTable

  init(_ logs: LogTable, deletionVectorBytes: Int) {
    self.logs = logs
    spare = deletionVectorBytes - Self.sharedBytes(of: deletionVectorBytes)
    table = logs.hasTransactionalIDs ? logs.transactions : nil
    if logs.hasOpenTransactions { room = deletionVectorBytes - logs.reservedVectorBytes }
  }

  /// The part of the limit that any log may use.
  static func sharedBytes(of limit: Int) -> Int { limit - limit / 8 }

  func isOpen(_ producer: UInt64) -> Bool { table?[producer: producer]?.isOpen == true }

  /// - Parameter id: the transactional id for which the client was authorized; nil unless the batch is transactional.
  func refusal(of stamp: ProducerStamp, in log: UInt64, id: String?, _ histories: Histories)
    -> ProducerRefusal?
  {
    guard let known = table?[producer: stamp.id], known.id == id ?? known.id else {
      guard let id else { return nil }
      let isReplaced: Bool =
        histories.fences(producer: stamp.id) || table?[id]?.head.previousProducer == stamp.id
      return isReplaced ? .fenced(epoch: 0) : .transaction(.unknownID)
    }
    guard stamp.epoch == known.head.epoch else { return .fenced(epoch: known.head.epoch) }
    guard id != nil else { return .transaction(.notTransactional) }
    guard log != 0 else { return .transaction(.defaultLog) }
    guard known.logs.contains(log) else { return .transaction(.notInTransaction) }
    return hasRoom(for: stamp.id, in: log) ? nil : .transaction(.tooManyRanges)
  }

  private func hasRoom(for producer: UInt64, in log: UInt64) -> Bool {
    if room >= spare + Self.bytesOfRun { return true }
    let removed: Int = logs[id: log]?.limitedVectorBytes ?? 0
    let used: Int = removed + logs.openRunBytes(of: producer, in: log)
    return room >= Self.bytesOfRun && used * logs.count <= spare
  }

  /// Call for each transactional batch that is appended.
  mutating func reserveRun() { room -= Self.bytesOfRun }
}

extension AppendBatch {
  /// The value of `Condition.transaction` for an escaped id. So other requests count no reference for it.
  package func place(ofTransactionalID id: String) -> Int32 {
    if transactionalIDs.last != id { transactionalIDs.append(id) }
    return Int32(transactionalIDs.count - 1)
  }
}
