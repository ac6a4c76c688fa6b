import Synchronization

/// How many rows the indexes of a server keep in memory. A row takes about 50 bytes there.
package struct IndexLimits: Sendable {
  /// A table is saved when it has so many rows, or when its records have this size. A restart reads that much again.
  package var tableRows: Int = 64 << 10
  package var tableBytes: Int = 64 << 20
  /// No index grows while all tables together have so many rows. The larger ones are saved early from half of that on.
  package var allRows: Int = 1 << 20

  package init() {}

  func isFull(_ table: RowTable) -> Bool {
    table.count >= tableRows || table.recordBytes >= tableBytes
  }
}

/// Counts the rows in the tables of all indexes. Any thread.
final class RowMemory: Sendable {
  let limits: IndexLimits
  private let all: Atomic<Int> = Atomic(0)
  private let open: Atomic<Int> = Atomic(0)

  init(_ limits: IndexLimits) { self.limits = limits }

  var isExhausted: Bool { all.load(ordering: .relaxed) >= limits.allRows }
  /// The rows in tables that do not wait to be saved yet.
  var openRows: Int { open.load(ordering: .relaxed) }

  func count(all change: Int, open openChange: Int) {
    all.add(change, ordering: .relaxed)
    open.add(openChange, ordering: .relaxed)
  }
}
