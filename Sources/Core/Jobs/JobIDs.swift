/// The ids of a queue's unfinished jobs, and of those that have ended within its window.
package struct JobIDs: Sendable {
  /// The last note of a job with an id.
  package struct End: Equatable, Sendable {
    package enum State: Sendable {
      case blocksID, freesID
      /// A later job has taken the id, and the note has been removed.
      case superseded
    }

    package let id: JobID
    /// When the job has ended, by the cluster's time.
    package let time: UInt64
    /// The jobs before this offset were written while this one was unfinished.
    package let logEnd: UInt64
    package let note: RecordPlace
    package fileprivate(set) var state: State

    package init(_ id: JobID, note: RecordPlace, time: UInt64, logEnd: UInt64, freesID: Bool) {
      self.id = id
      self.note = note
      self.time = time
      self.logEnd = logEnd
      state = freesID ? .freesID : .blocksID
    }
  }

  package enum Holder: Equatable, Sendable {
    case unfinished(offset: UInt64)
    /// With the time at which its window ends.
    case ended(End, until: UInt64)
  }

  /// Many small tables, so that growth needs neither a long pause nor a second copy of all ids.
  private static let tableCount: Int = 256

  /// A job's offset, or the complement of a number in `ends`.
  private var tables: [JobIDTable] = []
  private var ends = ChunkedList<End>()
  /// The length of the window in nanoseconds, for the ends from a number on. Ascending by that number.
  private var windows: [(firstEnd: Int, length: UInt64)] = []

  package init() {}

  package var endCount: Int { ends.numbers.count }
  package var oldestEnd: (end: End, until: UInt64)? {
    ends.first.map { ($0, until(ofEnd: ends.numbers.lowerBound)) }
  }

  package subscript(id: JobID) -> Holder? {
    guard !tables.isEmpty, let value = tables[Self.table(of: id)][id] else { return nil }
    guard value < 0 else { return .unfinished(offset: UInt64(value)) }
    return .ended(ends[~value], until: until(ofEnd: ~value))
  }

  /// Whether an earlier job with the id drops this one.
  /// - Parameter written: a time at which the job was written at the earliest.
  package func drops(_ id: JobID, at offset: UInt64, written: UInt64) -> Bool {
    switch self[id] {
    case nil: false
    case .unfinished(let other)?: other != offset
    case .ended(let end, let until)?:
      offset < end.logEnd || end.state == .blocksID && written < until
    }
  }

  /// Gives the id to a job. Returns the note that has blocked it, which must be removed: with a longer window or another
  /// clock, a later leader could drop this job by it.
  @discardableResult package mutating func add(_ id: JobID, at offset: UInt64) -> RecordPlace? {
    defer { set(id, Int(offset)) }
    guard !tables.isEmpty, let value = tables[Self.table(of: id)][id], value < 0,
      ends[~value].state == .blocksID
    else { return nil }
    ends[~value].state = .superseded
    return ends[~value].note
  }

  /// - Parameters:
  ///   - offset: of the job that has ended.
  ///   - window: in nanoseconds.
  package mutating func add(_ end: End, of offset: UInt64, window: UInt64) {
    if windows.last?.length != window { windows.append((ends.numbers.upperBound, window)) }
    ends.append(end)
    if case .unfinished(let other)? = self[end.id], other != offset { return }
    set(end.id, ~(ends.numbers.upperBound - 1))
  }

  /// Frees the id of an unfinished job that leaves no last note.
  package mutating func remove(_ id: JobID, of offset: UInt64) {
    if self[id] == .unfinished(offset: offset) { tables[Self.table(of: id)].remove(id) }
  }

  /// Applies a window to the ends that have a longer one.
  package mutating func shortenWindows(to length: UInt64) {
    for place in windows.indices where windows[place].length > length {
      windows[place].length = length
    }
  }

  package mutating func removeOldestEnd() {
    guard let id = ends.first?.id else { return }
    let table: Int = Self.table(of: id)
    if tables[table][id] == ~ends.numbers.lowerBound { tables[table].remove(id) }
    ends.removeFirst()
    if windows.count > 1, windows[1].firstEnd <= ends.numbers.lowerBound { windows.removeFirst() }
  }

  private func until(ofEnd number: Int) -> UInt64 {
    ends[number].time + (windows.last { $0.firstEnd <= number }?.length ?? 0)
  }

  private mutating func set(_ id: JobID, _ value: Int) {
    if tables.isEmpty { tables = Array(repeating: JobIDTable(), count: Self.tableCount) }
    tables[Self.table(of: id)].set(id, value)
  }

  private static func table(of id: JobID) -> Int { Int(id.high % UInt64(tableCount)) }
}
