package import ClusterProtocol

/// Which records the servers have written as dead letters of one group. Anyone who may produce to their log can imitate
/// the headers, so only this decides what a redrive takes. A letter is in at most one of the two lists.
package struct GroupLetters: Equatable, Sendable {
  /// Runs of one group. It may have `assuredRuns` even when `GroupTable.maxLetterRuns` is reached.
  package static let maxRuns: Int = 20_000
  package static let assuredRuns: Int = 16

  /// Sorted. May include deleted records.
  package private(set) var waiting: [LetterRun] = []
  /// The redriven letters from the first that may be unhandled. Each slot goes through all of them, as it does through the source.
  package private(set) var queue: [LetterRun] = []
  /// Invariant: has one place for each letter of `queue`.
  package private(set) var places: Range<UInt64> = 0..<0
  /// How many letters were removed from `waiting` for lack of room.
  package private(set) var forgotten: UInt64 = 0

  package init() {}

  package var runCount: Int { waiting.count + queue.count }

  /// The change that creates this state; nil if none is needed.
  var state: LetterChange? {
    var change: LetterChange = LetterChange()
    (change.added, change.queued) = (waiting.numbers, queue.numbers)
    (change.queueStart, change.forgotten) = (places.lowerBound, forgotten)
    return self == GroupLetters() ? nil : change
  }

  /// The waiting letters that still exist.
  /// - Parameter start: returns the first offset of the log with an id; nil if it is deleted.
  package func live(start: (UInt64) -> UInt64?) -> [LetterRun] {
    var deleted: [LetterRun] = []
    for run in waiting where run.log != deleted.last?.log {
      deleted.append(LetterRun(log: run.log, offsets: 0..<(start(run.log) ?? .max)))
    }
    return waiting.subtracting(deleted)
  }

  /// The queue from a place on.
  package func queued(from place: UInt64) -> [LetterRun] {
    var passed: UInt64 = max(place, places.lowerBound) - places.lowerBound
    var rest: ArraySlice<LetterRun> = queue[...]
    while let run = rest.popFirst() {
      guard passed >= run.count else {
        let offsets: Range<UInt64> = run.offsets.lowerBound + passed..<run.offsets.upperBound
        return [LetterRun(log: run.log, offsets: offsets)] + rest
      }
      passed -= run.count
    }
    return []
  }

  package mutating func apply(_ change: LetterChange) {
    for run in [LetterRun](numbers: change.added) {
      waiting.join(run, at: waiting.lastIndex { $0 < run }.map { $0 + 1 } ?? 0)
    }
    if !change.removed.isEmpty { waiting = waiting.subtracting(.init(numbers: change.removed)) }
    forgotten &+= change.forgotten
    let start: UInt64 = max(change.queueStart, places.lowerBound)
    if start > places.lowerBound { queue = queued(from: start) }
    for run in [LetterRun](numbers: change.queued) { queue.join(run, at: queue.count) }
    places = start..<max(start, start &+ queue.letterCount)
  }
}
