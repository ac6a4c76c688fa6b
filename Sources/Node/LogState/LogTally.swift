/// Counts the items of a table by their log, so that a log's deletion need not visit them: a topic may have so many that
/// their removal would delay Raft's heartbeats. The table hides the items of deleted logs, and removes a few at a time.
struct LogTally: Sendable {
  struct Sum: Sendable {
    var count: Int = 0
    var bytes: Int = 0
    var subjects: SubjectCounts = SubjectCounts()

    fileprivate mutating func add(_ count: Int, bytes: Int, of subject: String) {
      self.count += count
      self.bytes += bytes
      if count != 0 { subjects.add(count, to: subject) }
    }
  }

  private struct Log: Keyed {
    let key: UInt64
    var sum: Sum = Sum()
  }

  /// How many hidden items are removed with each entry. Each new item removes one more, so they cannot pile up.
  static let sweptPerEntry: Int = 16

  /// Without hidden items.
  private(set) var total: Sum = Sum()
  private var logs: SortedTree<Log> = SortedTree()
  /// The deleted logs that still have items.
  private var deleted: SortedTree<Log> = SortedTree()

  /// The log whose items are removed next.
  var firstHidden: UInt64? { deleted.count > 0 ? deleted.first(from: 0)?.key : nil }

  func hides(_ log: UInt64) -> Bool { deleted.count > 0 && deleted[log] != nil }

  /// Negative numbers stand for a removed item, which may be a hidden one.
  mutating func add(_ count: Int, bytes: Int, of subject: String, in log: UInt64) {
    guard count != 0 || bytes != 0 else { return }
    if hides(log) { return Self.change(log, in: &deleted) { $0.count += count } }
    total.add(count, bytes: bytes, of: subject)
    if count > 0 { logs.insert(Log(key: log)) }
    Self.change(log, in: &logs) { $0.add(count, bytes: bytes, of: subject) }
  }

  mutating func hide(_ log: UInt64) {
    guard let found = logs[log] else { return }
    total.count -= found.sum.count
    total.bytes -= found.sum.bytes
    total.subjects.subtract(found.sum.subjects)
    logs.remove(log)
    deleted.insert(found)
  }

  private static func change(
    _ log: UInt64, in tree: inout SortedTree<Log>, _ body: (inout Sum) -> Void
  ) {
    var isEmpty: Bool = false
    tree.change(log) {
      body(&$0.sum)
      isEmpty = $0.sum.count == 0
    }
    if isEmpty { tree.remove(log) }
  }
}
