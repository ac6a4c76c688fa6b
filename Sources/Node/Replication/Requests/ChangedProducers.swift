import LogState

/// The idempotent producers as of the requests in a batch of entries.
struct ChangedProducers {
  /// Maximum uncommitted entries per producer. The repeat of each must be recognized.
  private static let maxUncommitted: Int = ProducerTable.remembered

  private let known: [UInt64: ProducerTable.Producer]
  private let committed: UInt64
  /// The producers with requests in this batch, each in its state after the latest of these requests.
  private var touched: [UInt64: ProducerTable.Producer] = [:]

  @inline(__always)
  init(_ table: ProducerTable, committed: UInt64) {
    (known, self.committed) = (table.producers, committed)
  }

  subscript(id: UInt64) -> ProducerTable.Producer? { touched[id] ?? known[id] }

  /// Checks whether a producer's request can be appended at the current end of the log (rule 24). Returns nil if it can,
  /// otherwise the answer, which the client may get only when all entries now in the log are committed.
  func validate(_ stamp: ProducerStamp, _ count: Int, _ subject: String, log: UInt64) -> AppendBatch
    .Placement?
  {
    let producer: ProducerTable.Producer? = self[stamp.id]
    switch ProducerTable.validate(
      stamp, count: UInt64(count), subject: subject, log: log, of: producer)
    {
    case .append: break
    case .duplicate(let offset): return .duplicate(firstOffset: offset)
    case .refuse(let why): return .refused(.producer(why))
    }
    guard let producer, producer.entries(after: committed) >= Self.maxUncommitted else {
      return nil
    }
    return .refused(.producerTooFast)
  }

  mutating func note(
    _ stamp: ProducerStamp, _ count: Int, at offset: UInt64, in index: UInt64, log: UInt64
  ) {
    if touched[stamp.id] == nil { touched[stamp.id] = known[stamp.id] }
    touched[stamp.id]?.append(
      stamp.sequence, count: UInt64(count), baseOffset: offset, index: index, log: log)
  }
}
