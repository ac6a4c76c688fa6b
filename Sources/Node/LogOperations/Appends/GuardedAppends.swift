import Replication

/// The writes with guards or ids that one event loop has not answered yet. Confined to that event loop.
struct GuardedAppends {
  /// A write can wait for long, also after its client has left. So the memory of a subject's writes has a limit.
  static let maxBytes: Int = 64 << 20

  /// Each write needs a batch, and a new one is costly. Those that have never held much are kept.
  private static let spare: (count: Int, bytes: Int) = (64, 16 << 10)

  /// By their batches.
  private var writes: [ObjectIdentifier: GuardedAppend] = [:]
  private var bytes: Int = 0
  private var spares: [AppendBatch] = []
  private var bytesBySubject: [String: Int] = [:]

  var isEmpty: Bool { writes.isEmpty }

  /// All subjects together get twice the limit. Each takes at most half of what the others leave, so none shuts them out.
  func isFull(for subject: String) -> Bool {
    bytes >= Self.maxBytes && bytes + bytesBySubject[subject, default: 0] >= 2 * Self.maxBytes
  }

  subscript(batch: AppendBatch) -> GuardedAppend? { writes[ObjectIdentifier(batch)] }

  mutating func add(_ write: GuardedAppend) {
    writes[ObjectIdentifier(write.batch)] = write
    count(write.cost, for: write.subject)
  }

  mutating func remove(_ write: GuardedAppend) {
    writes[ObjectIdentifier(write.batch)] = nil
    count(-write.cost, for: write.subject)
  }

  private mutating func count(_ change: Int, for subject: String) {
    bytes += change
    let own: Int = bytesBySubject[subject, default: 0] + change
    bytesBySubject[subject] = own == 0 ? nil : own
  }

  mutating func takeSpare() -> AppendBatch? { spares.popLast() }

  /// Resets the batch of an answered write.
  mutating func recycle(_ batch: AppendBatch) {
    if spares.count < Self.spare.count, batch.cost <= Self.spare.bytes { spares.append(batch) }
    batch.reset()
  }
}
