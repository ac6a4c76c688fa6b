import CommitLog
import Indexing
import Raft
import SimulatedDisk
import Terms

/// The followers and filtered groups that read one log on one server. Whatever they pass or get is compared with a full scan.
///
/// A follower looks only where `TermFollowers` sends it, and sleeps otherwise. A group takes one step of a search for each of its
/// chunks, and goes on where that step has ended.
final class FilteredReaders {
  /// Takes one step of a search.
  typealias Step = (inout TermSearch) throws -> Void

  private final class Reader {
    let terms: [RecordTerm]
    let required: [RecordTerm]
    var position: UInt64
    /// Nil for a group.
    var follower: TermFollowers.Follower?

    var filter: TermSet { TermSet(terms).narrowed(by: required.map(\.bytes)) }

    init(_ terms: [RecordTerm], with required: [RecordTerm], at position: UInt64) {
      (self.terms, self.required, self.position) = (terms, required, position)
    }
  }

  private static let mostReaders: Int = 6

  let log: UInt64
  let incarnation: Int
  private var random: SeededRandom
  private let followers: TermFollowers = TermFollowers()
  private var readers: [Reader] = []

  init(of log: AppliedLog, incarnation: Int, seed: UInt64) {
    (self.log, self.incarnation, random) = (log.id, incarnation, SeededRandom(seed: seed))
    followers.begin(at: log.offsets.upperBound)
  }

  /// Lets readers come and go, shows the followers some new records, and lets one reader go on. Returns how many it has got.
  func step(in log: AppliedLog, asOf entry: UInt64, _ model: GuardModel, search: Step) throws -> Int
  {
    let end: UInt64 = log.offsets.upperBound
    if readers.count < Self.mostReaders || random.oneIn(50) { replaceReader(before: end) }
    var all = TermSearch(TermSet(), in: min(followers.checked, end)..<end)
    all.maxRecords = 1 + random.below(60)
    try search(&all)
    for match in all.takeMatches() {
      match.record.withUnsafeBytes { followers.look(at: $0, position: match.offset) }
    }
    followers.finishStep(at: all.unsearched.lowerBound..<all.unsearched.lowerBound)

    let reader: Reader = readers[random.below(readers.count)]
    func compare(_ found: [TermSearch.Match], upTo next: UInt64) throws {
      try model.check(
        found, of: reader.terms, in: reader.position..<max(reader.position, next), of: log.id,
        asOf: entry, with: reader.required)
    }
    var offsets: Range<UInt64> = reader.position..<end
    if let follower = reader.follower {
      guard follower.wake == nil else {
        try compare([], upTo: followers.checked)
        return 0
      }
      let first: UInt64 = followers.skip(follower, from: reader.position)
      offsets = first..<max(first, min(end, follower.unread?.upperBound ?? first))
    }
    var own = TermSearch(reader.filter, in: offsets)
    own.maxBytes = 1 + random.below(2000)
    try search(&own)
    let found: [TermSearch.Match] = own.takeMatches()
    try compare(found, upTo: own.unsearched.lowerBound)
    reader.position = own.unsearched.lowerBound
    if let follower = reader.follower, follower.isQuiet(from: reader.position) {
      follower.wake = {}
    }
    return found.count
  }

  private func replaceReader(before end: UInt64) {
    if readers.count == Self.mostReaders {
      readers.remove(at: random.below(readers.count)).follower.map(followers.remove)
    }
    let isGroup: Bool = random.oneIn(3)
    let reader: Reader = Reader(
      (0...random.below(2 as Int)).map { _ in term(isGroup || random.oneIn(2) ? .tag : .key) },
      with: !isGroup && random.oneIn(3) ? [term(.tag)] : [],
      at: random.oneIn(2) ? end : random.below(end + 1))
    if !isGroup { reader.follower = followers.add(reader.filter, end: end) }
    readers.append(reader)
  }

  /// One of the terms that writers use most, or a rare one.
  private func term(_ kind: RecordTerm.Kind) -> RecordTerm {
    RecordTerm(kind, Array("t\(random.below(8 as Int))".utf8))
  }
}
