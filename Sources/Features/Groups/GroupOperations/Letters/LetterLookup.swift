import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogOperations
import ReplicaAccess
import Replication
import LogState

/// Reads a group's redriven letters as the records that they were. Positions are places in the queue. May wait for the disk.
struct LetterLookup {
  /// Limits of `slots`.
  private static let lettersPerRead: Int = 256
  private static let maxReads: Int = 256

  private let lookup: SourceLookup
  private var runs: ArraySlice<LetterRun>
  /// The place of the next letter.
  private(set) var place: UInt64
  /// Whether the last call of `next` has passed deleted letters. Erased ones are no loss.
  private(set) var hasPassedLoss: Bool = false

  init(_ letters: GroupLetters, from place: UInt64, _ lookup: SourceLookup) {
    self.lookup = lookup
    self.place = max(place, letters.places.lowerBound)
    runs = letters.queued(from: place)[...]
  }

  /// Reads one run. Its offsets serve as places.
  init(_ run: LetterRun, _ lookup: SourceLookup) {
    self.lookup = lookup
    place = run.offsets.lowerBound
    runs = [run]
  }

  /// The slots of the next letters, as far as these have passed them, and of some more, which they may be passing.
  /// - Parameter places: of each slot.
  mutating func slots(passedBy places: [UInt64]) throws(CommitLogError) -> [UInt32] {
    var slots: [UInt32] = []
    var unhandled: Int = 0
    for _ in 0..<Self.maxReads where unhandled < Self.lettersPerRead {
      let first: UInt64 = place
      guard let letters = try next(limit: Self.lettersPerRead),
        UInt64(letters.count) == place - first
      else { break }
      for letter in letters {
        slots.append(letter.slot)
        if unhandled > 0 || places[Int(letter.slot)] <= letter.position {
          unhandled += 1 + letter.record.value.count / 4_096
        }
      }
    }
    return slots
  }

  /// Passes at least one place, and returns its letters. They are none if they were deleted or erased, and nil at the queue's end.
  mutating func next(limit: Int) throws(CommitLogError) -> [SourceLookup.Found]? {
    guard let run = runs.first else { return nil }
    let log: LogHandle? = LogHandle(id: run.log, asOf: lookup.state, in: lookup.runner)
    // By the replicated state: letters that only this server lacks are not lost.
    let start: UInt64 = lookup.state.start(ofLog: run.log) ?? .max
    let first: UInt64 = run.offsets.lowerBound
    hasPassedLoss = log == nil || start > first
    guard let log, !hasPassedLoss else {
      pass(min(start, run.offsets.upperBound) - first)
      return []
    }
    // Compaction spares letters, but an erasure or a recovery can leave gaps.
    var (cursor, letters): (LogCursor, [Record]) = (LogCursor(nextOffset: first), [])
    _ = try lookup.reader().read(
      &cursor, of: log.parts, limit: min(log.offsets.upperBound, run.offsets.upperBound),
      maxRecords: limit, maxBytes: 1 << 20
    ) { letters = $0.decoded }
    guard cursor.nextOffset > first else { return nil }
    defer { pass(cursor.nextOffset - first) }
    return letters.compactMap { letter -> SourceLookup.Found? in
      guard let (name, record) = DeadLetter.original(of: letter) else { return nil }
      let slot: UInt32 = record.key.withUnsafeBytes {
        lookup.source.slot(key: $0, offset: record.offset, logSlot: lookup.source.slot(ofLog: name))
      }
      return SourceLookup.Found(
        log: name, record: record, position: place + (letter.offset - first), slot: slot)
    }
  }

  private mutating func pass(_ count: UInt64) {
    place += count
    let offsets: Range<UInt64> = runs[runs.startIndex].offsets
    runs[runs.startIndex].offsets = offsets.lowerBound + count..<offsets.upperBound
    if runs[runs.startIndex].offsets.isEmpty { runs.removeFirst() }
  }
}

extension CommittedLogs {
  /// The first offset of the log with this id; nil if it is deleted.
  func start(ofLog id: UInt64) -> UInt64? {
    id == 0 ? defaultStart : named[id: id]?.offsets.lowerBound
  }
}
