import CommitLog
import GroupCoordinator
import LogOperations
import ReplicaAccess
import Replication
import LogState

/// Finds the dead letters whose records a reset delivers again.
struct ReplaySearch {
  private typealias Page = (offsets: [UInt64], next: UInt64)

  /// Other reads get the disk after so many letters.
  private static let lettersPerRead: Int = 1_000

  private let changes: GroupChanges
  private let start: SourceStart
  private var examined: [LetterRun] = []
  private var replayed: [LetterRun] = []

  init(from start: SourceStart, _ changes: GroupChanges) {
    self.start = start
    self.changes = changes
  }

  /// A further call reads only the letters that are new.
  mutating func letters(of group: ConsumerGroup) async throws(OperationError) -> ReplayedLetters {
    let all: [LetterRun] = (group.letters.waiting + group.letters.queue).sorted()
    for var run in all.subtracting(examined) {
      while !run.offsets.isEmpty {
        guard !Task.isCancelled else { throw .deadlineExceeded }
        let page: Page = try await changes.core.lookUp(
          in: group.source, for: changes.caller.subject
        ) {
          [run, start] (lookup) throws(CommitLogError) -> Page in
          try Self.read(run, from: start.position, lookup.starting(at: start.offsets))
        }
        guard page.next > run.offsets.lowerBound else { throw .notReady }
        for offset in page.offsets {
          replayed.join(LetterRun(log: run.log, offsets: offset..<offset + 1), at: replayed.count)
        }
        run.offsets = page.next..<run.offsets.upperBound
      }
    }
    examined = all
    return ReplayedLetters(replayed, total: group.deadLetters)
  }

  private static func read(_ run: LetterRun, from position: UInt64, _ lookup: SourceLookup)
    throws(CommitLogError) -> Page
  {
    var queue: LetterLookup = LetterLookup(run, lookup)
    guard let letters = try queue.next(limit: lettersPerRead) else { return ([], queue.place) }
    var offsets: [UInt64] = []
    for letter in letters {
      if try isReplayed(letter, from: position, lookup) { offsets.append(letter.position) }
    }
    return (offsets, queue.place)
  }

  private static func isReplayed(
    _ letter: SourceLookup.Found, from position: UInt64, _ lookup: SourceLookup
  ) throws(CommitLogError) -> Bool {
    let offset: UInt64 = letter.record.offset
    guard let id = lookup.source.log ?? lookup.state.named.id(of: letter.log),
      let log = LogHandle(id: id, asOf: lookup.state, in: lookup.runner),
      log.offsets.contains(offset), !log.removed.contains(offset)
    else { return false }
    guard lookup.source.log == nil else { return offset >= position }
    guard let first = try log.first(fromEntry: GroupPosition.index(position), reach: lookup.reach),
      offset >= max(first.offset, lookup.source.startOffsets[id] ?? 0)
    else { return false }
    // The letter may be from a deleted log of the same name.
    let records: [Record] = try lookup.reader().records(
      of: log.parts, from: offset, limit: log.offsets.upperBound, maxRecords: 1)
    return records.first?.timestamp == letter.record.timestamp
      && records.first?.value == letter.record.value
  }
}
