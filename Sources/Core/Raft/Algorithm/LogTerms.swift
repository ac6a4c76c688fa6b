/// The index range and the terms of a log, without its entries. Consecutive entries of one term are stored as one run.
/// Terms never decrease along a log, so there are at most as many runs as there were leaders.
package struct LogTerms: Equatable, Sendable {
  /// Consecutive entries of one term. The run ends where the next one starts.
  package struct Run: Equatable, Sendable {
    package var firstIndex: UInt64
    package var term: UInt64

    package init(firstIndex: UInt64, term: UInt64) {
      self.firstIndex = firstIndex
      self.term = term
    }
  }

  /// Position of the last entry removed from the start of the log; `LogPosition.start` if none was.
  package private(set) var before: LogPosition
  /// The runs of all entries in the log, by index.
  package private(set) var runs: [Run] = []
  package private(set) var lastIndex: UInt64

  /// An empty log that continues after the entry `before`.
  package init(before: LogPosition = .start) {
    self.before = before
    lastIndex = before.index
  }

  package var isEmpty: Bool { lastIndex == before.index }
  package var firstIndex: UInt64 { before.index + 1 }
  package var last: LogPosition {
    LogPosition(term: runs.last?.term ?? before.term, index: lastIndex)
  }

  /// The term of the entry at `index`, which may be the entry `before`; nil if the log does not have the entry.
  package func term(at index: UInt64) -> UInt64? {
    if index == before.index { return before.term }
    guard index > before.index, index <= lastIndex else { return nil }
    return runs[run(of: index)].term
  }

  package func contains(_ position: LogPosition) -> Bool {
    term(at: position.index) == position.term
  }

  /// Index of the last entry up to `limit` whose term is at most `term`. If the log has none, returns `before.index`,
  /// or `limit` if that is lower.
  package func lastIndex(upTo limit: UInt64, ofTermAtMost term: UInt64) -> UInt64 {
    var end = min(limit, lastIndex)
    for run in runs.reversed() {
      if run.firstIndex > end { continue }
      if run.term <= term { return end }
      end = run.firstIndex - 1
    }
    return min(end, before.index)
  }

  package mutating func append(count: UInt64, term: UInt64) {
    guard count > 0 else { return }
    require(
      term >= last.term, "cannot append an entry of term \(term) after one of term \(last.term)")
    if runs.last?.term != term {
      runs.append(Run(firstIndex: lastIndex + 1, term: term))
    }
    lastIndex += count
  }

  /// Removes all entries from `index` on.
  package mutating func truncate(from index: UInt64) {
    require(index > before.index, "entry \(index) was already removed from the start of the log")
    guard index <= lastIndex else { return }
    while let run = runs.last, run.firstIndex >= index { runs.removeLast() }
    lastIndex = index - 1
  }

  /// Removes all entries up to `index` from the start of the log.
  package mutating func dropPrefix(through index: UInt64) {
    guard index > before.index else { return }
    require(index <= lastIndex, "cannot remove entry \(index), which is beyond the log's end")
    let term = runs[run(of: index)].term
    let place = run(of: index)
    runs.removeFirst(place)
    if index == lastIndex {
      runs.removeAll()
    } else {
      runs[0].firstIndex = index + 1
      if runs.count > 1, runs[1].firstIndex == index + 1 { runs.removeFirst() }
    }
    before = LogPosition(term: term, index: index)
  }

  /// The terms of the entries `first` to `last`, run-length encoded.
  package func runs(from first: UInt64, through last: UInt64) -> [TermRun] {
    guard first <= last else { return [] }
    require(
      first > before.index && last <= lastIndex,
      "entries \(first) to \(last) are not all in the log")
    var found: [TermRun] = []
    var index = first
    var place = run(of: first)
    while index <= last {
      let end = place + 1 < runs.count ? min(last, runs[place + 1].firstIndex - 1) : last
      found.append(TermRun(term: runs[place].term, count: end - index + 1))
      index = end + 1
      place += 1
    }
    return found
  }

  /// Position in `runs` of the run that contains `index`, by binary search.
  private func run(of index: UInt64) -> Int {
    if let last = runs.last, last.firstIndex <= index { return runs.count - 1 }
    var low = 0
    var high = runs.count
    while low < high {
      let middle = (low + high) / 2
      if runs[middle].firstIndex <= index { low = middle + 1 } else { high = middle }
    }
    return low - 1
  }
}

/// A number of consecutive entries of one term.
package struct TermRun: Equatable, Sendable {
  package var term: UInt64
  package var count: UInt64

  package init(term: UInt64, count: UInt64) {
    self.term = term
    self.count = count
  }
}
