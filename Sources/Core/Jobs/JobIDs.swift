/// The ids of a queue's unfinished jobs, and of those that have ended within its window.
package struct JobIDs: Sendable {
  /// The last note of a job with an id.
  package struct End: Equatable, Sendable {
    package let id: JobID
    /// When the window ends, by the cluster's time.
    package let until: UInt64
    /// The jobs before this offset were written while this one was unfinished.
    package let logEnd: UInt64
    package let note: RecordPlace
    package let freesID: Bool

    package init(_ id: JobID, note: RecordPlace, until: UInt64, logEnd: UInt64, freesID: Bool) {
      (self.id, self.note, self.until) = (id, note, until)
      (self.logEnd, self.freesID) = (logEnd, freesID)
    }
  }

  package enum Holder: Equatable, Sendable {
    case unfinished(offset: UInt64)
    case ended(End)
  }

  /// Many small tables, so that growth needs neither a long pause nor a second copy of all ids.
  private static let tableCount: Int = 256

  /// A job's offset, or the complement of a number in `ends`.
  private var tables: [JobIDTable] = []
  private var ends = ChunkedList<End>()

  package init() {}

  package var endCount: Int { ends.numbers.count }
  package var oldestEnd: End? { ends.first }

  package subscript(id: JobID) -> Holder? {
    guard !tables.isEmpty, let value = tables[Self.table(of: id)][id] else { return nil }
    return value >= 0 ? .unfinished(offset: UInt64(value)) : .ended(ends[~value])
  }

  /// Whether an earlier job with the id drops this one.
  /// - Parameter written: the job's timestamp.
  package func drops(_ id: JobID, at offset: UInt64, written: UInt64) -> Bool {
    switch self[id] {
    case nil: false
    case .unfinished(let other)?: other != offset
    case .ended(let end)?: offset < end.logEnd || !end.freesID && written < end.until
    }
  }

  package mutating func add(_ id: JobID, at offset: UInt64) { set(id, Int(offset)) }

  /// - Parameter offset: of the job that has ended.
  package mutating func add(_ end: End, of offset: UInt64) {
    ends.append(end)
    if case .unfinished(let other)? = self[end.id], other != offset { return }
    set(end.id, ~(ends.numbers.upperBound - 1))
  }

  package mutating func removeOldestEnd() {
    guard let id = ends.first?.id else { return }
    let table: Int = Self.table(of: id)
    if tables[table][id] == ~ends.numbers.lowerBound { tables[table].remove(id) }
    ends.removeFirst()
  }

  private mutating func set(_ id: JobID, _ value: Int) {
    if tables.isEmpty { tables = Array(repeating: JobIDTable(), count: Self.tableCount) }
    tables[Self.table(of: id)].set(id, value)
  }

  private static func table(of id: JobID) -> Int { Int(id.high % UInt64(tableCount)) }
}
