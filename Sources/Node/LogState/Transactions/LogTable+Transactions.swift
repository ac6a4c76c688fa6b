import ClusterProtocol
package import CommitLog
import Mutants

/// Keeps transactions, stable ends and deletion vectors in one value, so that readers see all three change at once (rule 55).
extension LogTable {
  struct Transactional: Sendable {
    var table: TransactionTable = TransactionTable()
    var records: OpenRecords = OpenRecords()
  }

  package var hasTransactionalIDs: Bool { !transactional.isEmpty }
  package var hasOpenTransactions: Bool {
    hasTransactionalIDs && transactional[0].table.openCount > 0
  }
  package var hasOpenRecords: Bool { hasTransactionalIDs && !transactional[0].records.isEmpty }
  package var transactions: TransactionTable {
    hasTransactionalIDs ? transactional[0].table : TransactionTable()
  }
  var allOpen: OpenRecords { hasTransactionalIDs ? transactional[0].records : OpenRecords() }

  /// Ascending.
  package var idsWithOpenRecords: [UInt64] { hasOpenRecords ? allOpen.logs : [] }
  /// The most that `vectorBytes` is if all open transactions abort.
  package var reservedVectorBytes: Int { vectorBytes + allOpen.bytes }

  /// The transaction with the record at a log's stable end.
  package func transaction(holding log: UInt64) -> Transaction? {
    allOpen.first(in: log).flatMap { transactions[producer: $0.producer] }
  }

  package func firstOpenOffset(of producer: UInt64, in log: UInt64) -> UInt64? {
    allOpen.share(of: producer, in: log)?.firstOffset
  }

  /// The most that the abort of a producer's transaction adds to a log's deletion vector.
  package func openRunBytes(of producer: UInt64, in log: UInt64) -> Int {
    allOpen.share(of: producer, in: log)?.bytes ?? 0
  }

  package func openRecords(in log: UInt64) -> DeletionVector { allOpen.all(in: log) }

  // MARK: Applying entries

  /// Returns false unless all open records are in their logs, and belong to open transactions.
  mutating func restoreTransactions(from checkpoint: Checkpoint) -> Bool {
    let table: TransactionTable = TransactionTable(checkpoint.transactions)
    if !table.isEmpty { transactional = [Transactional(table: table)] }
    for state in checkpoint.openRecords {
      guard table[producer: state.producer]?.isOpen == true, let log = self[id: state.log],
        let runs = DeletionVector(encoded: state.runs), runs.count(in: log.offsets) == runs.count
      else { return false }
      transactional[0].records.add(runs, of: state.producer, to: state.log, in: state.index)
      updateStableEnd(of: state.log)
    }
    return true
  }

  /// Applies the parts of an entry that may have open records. They are in the order of their stamps.
  mutating func addParts(of entry: PendingEntry, with stamps: [ProducerBatches]) {
    let index: UInt64 = entry.header.index
    var records: UInt32 = UInt32(entry.header.recordCount)
    var rest: ArraySlice<ProducerBatches> = stamps[...]
    for part in entry.parts {
      records &+= UInt32(part.recordCount)
      rest = rest.drop { !$0.isTransactional || $0.batches.isEmpty }
      var isFirst: Bool = false
      if let stamp = rest.first, stamp.log == part.log, stamp.batches.last == part.baseOffset {
        rest = rest.dropFirst()
        if transactional[0].records.end(of: stamp.producer, in: part.log) != part.baseOffset {
          update(part.log) { $0.note(end: $0.writtenEnd) }
        }
        isFirst = transactional[0].records.append(part, of: stamp.producer, in: index)
      }
      add(part, in: index, lastRecord: records, mayBeAhead: true)
      if isFirst { updateStableEnd(of: part.log) }
    }
  }

  /// Returns the transaction that the change ends, and the logs in which it had records.
  mutating func applyTransaction(_ change: TransactionChange)
    -> (transaction: Transaction, logs: [UInt64])?
  {
    if transactional.isEmpty { transactional = [Transactional()] }
    guard let ended = transactional[0].table.apply(change) else { return nil }
    let aborts: Bool = change.status != .committed && !Mutant.abortKeepsRecords.isOn
    return (ended, endRecords(of: ended.key, aborts: aborts))
  }

  /// Aborts all open transactions and forgets all ids. Returns the logs that had open records.
  mutating func abandonTransactions(keepingRecords: Bool = false) -> [UInt64] {
    let ids: [UInt64] = idsWithOpenRecords
    for id in ids {
      let records: DeletionVector = openRecords(in: id)
      updateWithVector(id) { log in
        if !keepingRecords { log.remove(records) }
        log.setFirstOpen(nil)
      }
    }
    transactional = []
    return ids
  }

  /// Call after a log's start has moved, or it was deleted.
  mutating func trimOpenRecords(of id: UInt64) {
    guard hasOpenRecords, let first = allOpen.first(in: id) else { return }
    let start: UInt64 = self[id: id]?.start.offset ?? .max
    guard first.offset < start else { return }
    transactional[0].records.trim(id, before: start)
    updateStableEnd(of: id)
  }

  private mutating func endRecords(of producer: UInt64, aborts: Bool)
    -> [UInt64]
  {
    let shares: [OpenRecords.Share] = transactional[0].records.removeAll(of: producer)
    for share in shares {
      if aborts { updateWithVector(share.log) { $0.remove(share.runs) } }
      updateStableEnd(of: share.log)
      if Mutant.stableEndIgnoresOthers.isOn { update(share.log) { $0.setFirstOpen(nil) } }
    }
    return shares.map(\.log)
  }

  private mutating func updateStableEnd(of id: UInt64) {
    let first: OpenRecords.First? = transactional[0].records.first(in: id)
    var index: UInt64?
    update(id) { log in
      log.setFirstOpen(first)
      index = log.firstOpenIndex
    }
    // So a server that starts from a checkpoint has the same index.
    if let first, let index, index > first.index {
      transactional[0].records.setIndex(index, of: first)
    }
  }
}
