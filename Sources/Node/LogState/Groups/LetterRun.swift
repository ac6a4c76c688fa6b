/// Consecutive records of a log that are dead letters of one group.
package struct LetterRun: Equatable, Comparable, Sendable {
  /// The id of the log.
  package let log: UInt64
  package var offsets: Range<UInt64>

  package init(log: UInt64, offsets: Range<UInt64>) { (self.log, self.offsets) = (log, offsets) }

  package var count: UInt64 { offsets.upperBound - offsets.lowerBound }

  package static func < (left: LetterRun, right: LetterRun) -> Bool {
    (left.log, left.offsets.lowerBound) < (right.log, right.offsets.lowerBound)
  }
}

extension [LetterRun] {
  /// Reads a list of a `LetterChange`.
  package init(numbers: [UInt64]) {
    self = stride(from: 2, to: numbers.count, by: 3).compactMap { place -> LetterRun? in
      let first: UInt64 = numbers[place - 1]
      let end: UInt64 = first &+ numbers[place]
      return first < end ? LetterRun(log: numbers[place - 2], offsets: first..<end) : nil
    }
  }

  package var numbers: [UInt64] { flatMap { [$0.log, $0.offsets.lowerBound, $0.count] } }
  package var letterCount: UInt64 { reduce(0) { $0 &+ $1.count } }

  /// Inserts a run, or lengthens the one before `place` if the new one continues it.
  package mutating func join(_ run: LetterRun, at place: Int) {
    guard place > 0, self[place - 1].log == run.log,
      self[place - 1].offsets.upperBound == run.offsets.lowerBound
    else { return insert(run, at: place) }
    self[place - 1].offsets = self[place - 1].offsets.lowerBound..<run.offsets.upperBound
  }

  /// The letters that are not among `others`. Both lists must be sorted.
  package func subtracting(_ others: [LetterRun]) -> [LetterRun] {
    var kept: [LetterRun] = []
    var others: ArraySlice<LetterRun> = others[...]
    for var run in self {
      while let other = others.first, other.log <= run.log {
        if other.log == run.log {
          let cut: Range<UInt64> = other.offsets.clamped(to: run.offsets)
          let before: Range<UInt64> = run.offsets.lowerBound..<cut.lowerBound
          if !before.isEmpty { kept.append(LetterRun(log: run.log, offsets: before)) }
          run.offsets = cut.upperBound..<run.offsets.upperBound
          if run.offsets.isEmpty { break }
        }
        others.removeFirst()
      }
      if !run.offsets.isEmpty { kept.append(run) }
    }
    return kept
  }
}
