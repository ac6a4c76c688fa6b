/// The writes that a leader has answered because a majority has them, and that its own disk still lacks (rule 58).
struct UnwrittenAnswers {
  /// They stay in memory, and the disk gets them in one write, which must not look like a hang.
  private static let maxBytes: UInt64 = 32 << 20
  private static let maxWrites: Int = 2_048

  /// Invariant: the indexes ascend, and `bytes` is their sum.
  private var writes: [(last: UInt64, bytes: UInt64)] = []
  private(set) var bytes: UInt64 = 0

  var lastIndex: UInt64? { writes.isEmpty ? nil : writes[writes.count - 1].last }
  var isFull: Bool { bytes >= Self.maxBytes || writes.count >= Self.maxWrites }

  mutating func add(_ write: AppendQueue.Write) {
    writes.append((write.last, write.bytes))
    bytes += write.bytes
  }

  mutating func applied(through index: UInt64) {
    guard !writes.isEmpty else { return }
    let count: Int = writes.firstIndex { $0.last > index } ?? writes.count
    for write in writes[..<count] { bytes -= write.bytes }
    writes.removeFirst(count)
  }
}
