import Replication

/// The writes with guards or ids that one event loop has not answered yet. Confined to that event loop.
struct GuardedAppends {
  /// A write can wait for long, also after its client has left. So their memory has a limit.
  static let maxBytes: Int = 64 << 20

  /// Each write needs a batch, and a new one is costly. Those that have never held much are kept.
  private static let spare: (count: Int, bytes: Int) = (64, 16 << 10)

  /// By their batches.
  private var writes: [ObjectIdentifier: GuardedAppend] = [:]
  private var bytes: Int = 0
  private var spares: [AppendBatch] = []

  var isEmpty: Bool { writes.isEmpty }
  var isFull: Bool { bytes >= Self.maxBytes }

  subscript(batch: AppendBatch) -> GuardedAppend? { writes[ObjectIdentifier(batch)] }

  mutating func add(_ write: GuardedAppend) {
    writes[ObjectIdentifier(write.batch)] = write
    bytes += write.cost
  }

  mutating func remove(_ write: GuardedAppend) {
    writes[ObjectIdentifier(write.batch)] = nil
    bytes -= write.cost
  }

  mutating func takeSpare() -> AppendBatch? { spares.popLast() }

  /// Resets the batch of an answered write.
  mutating func recycle(_ batch: AppendBatch) {
    if spares.count < Self.spare.count, batch.cost <= Self.spare.bytes { spares.append(batch) }
    batch.reset()
  }
}
