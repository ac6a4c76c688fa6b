import ClusterProtocol
package import LogState

/// The dead letters whose records a reset delivers again. The group forgets them, or it would handle those records twice.
package struct ReplayedLetters: Sendable {
  /// Sorted.
  private let runs: [LetterRun]
  /// `ConsumerGroup.deadLetters` when they were looked up.
  let total: UInt64

  package init(_ runs: [LetterRun], total: UInt64) {
    (self.runs, self.total) = (runs.sorted(), total)
  }

  var isEmpty: Bool { runs.isEmpty }

  /// The change that removes them, and each slot's place after it. The rest of the queue is queued anew, in its order.
  func removal(from group: ConsumerGroup) -> (change: LetterChange, places: [UInt64]) {
    var kept: [LetterRun] = []
    var formerPlaces: [Range<UInt64>] = []
    var place: UInt64 = group.letters.places.lowerBound
    for run in group.letters.queue {
      for piece in [run].subtracting(overlapping(run)) {
        let first: UInt64 = place + (piece.offsets.lowerBound - run.offsets.lowerBound)
        kept.append(piece)
        formerPlaces.append(first..<first + piece.count)
      }
      place += run.count
    }
    let waiting: [LetterRun] = group.letters.waiting
    var change: LetterChange = LetterChange()
    change.removed = waiting.subtracting(waiting.subtracting(runs)).numbers
    (change.queueStart, change.queued) = (place, kept.numbers)
    let places: [UInt64] = group.slots.map { slot -> UInt64 in
      let passed: Range<UInt64> = 0..<slot.redriven
      return formerPlaces.reduce(place) { $0 + UInt64($1.clamped(to: passed).count) }
    }
    return (change, places)
  }

  /// May include one run more.
  private func overlapping(_ run: LetterRun) -> [LetterRun] {
    var (low, high): (Int, Int) = (0, runs.count)
    while high - low > 1 {
      let middle: Int = (low + high) / 2
      if runs[middle] < run { low = middle } else { high = middle }
    }
    let end: LetterRun = LetterRun(log: run.log, offsets: run.offsets.upperBound..<UInt64.max)
    return Array(runs[low...].prefix(while: { $0 < end }))
  }
}
