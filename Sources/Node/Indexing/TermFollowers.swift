import CommitLog
package import Terms

/// Tells the followers of keys and tags in one source where they have something to find.
///
/// One reader shows it each new record, in steps. It looks the hashes of the record's terms up among the followers, and notes the
/// position for those that match. Followers pass all other positions unread, and still find and check their records themselves.
/// So two terms with the same hash only wake a follower in vain. It is confined to one thread.
package final class TermFollowers {
  package final class Follower {
    /// Invariant: outside of these positions, no checked record matches, from the follower's position on.
    package fileprivate(set) var unread: Range<UInt64>?
    /// Set while the follower sleeps. It is called once.
    package var wake: (() -> Void)?
    /// The hashes of the terms, of which a record has to have one, and of the tags that it has to have each.
    fileprivate let hashes: (any: Set<UInt32>, each: [UInt32])
    /// The hashes under which it is found. Each matching record has one of them.
    fileprivate var filedUnder: [UInt32] = []
    /// The step in which a record has last matched.
    fileprivate var lastStep: Int = 0

    fileprivate init(_ terms: TermSet, unread: Range<UInt64>) {
      func hash(_ term: RecordTerm) -> UInt32 {
        term.bytes.withUnsafeBytes { TermFollowers.hash(term.kind, $0) }
      }
      hashes = (Set(terms.terms.map(hash)), terms.required.map { hash(RecordTerm(.tag, $0)) })
      self.unread = unread
    }

    /// Whether it may sleep at this position, since it will be woken for the next match.
    package func isQuiet(from position: UInt64) -> Bool { position >= unread?.upperBound ?? 0 }

    /// Notes that matches may lie at these positions.
    fileprivate func touch(_ positions: Range<UInt64>) {
      let known: Range<UInt64> = unread ?? positions
      unread =
        min(known.lowerBound, positions.lowerBound)..<max(known.upperBound, positions.upperBound)
    }
  }

  /// The followers with one hash.
  private final class Bucket {
    var all: [ObjectIdentifier: Follower] = [:]
    /// The last step in which all of them have matched, so that further records of that step cost nothing.
    var spentIn: Int = 0
  }

  /// The records before this position are looked at; 0 until the start is known.
  package private(set) var checked: UInt64 = 0
  private var all: [ObjectIdentifier: Follower] = [:]
  private var buckets: [UInt32: Bucket] = [:]
  private var step: Int = 1
  /// The followers that have matched in this step, each with its first match.
  private var matched: [(follower: Follower, position: UInt64)] = []
  /// Those of the record that is being looked at.
  private var hashes: [UInt32] = []

  package init() {}

  package var isEmpty: Bool { all.isEmpty }

  private static func hash(_ kind: RecordTerm.Kind, _ bytes: UnsafeRawBufferPointer) -> UInt32 {
    CRC32C.checksum(bytes, continuing: UInt32(kind.rawValue))
  }

  // MARK: For followers

  /// - Parameter end: where the source ends now. The follower searches the records before it by itself.
  package func add(_ terms: TermSet, end: UInt64) -> Follower {
    let follower = Follower(terms, unread: 0..<max(end, checked))
    all[ObjectIdentifier(follower)] = follower
    // Followers that share a term, and differ in a required tag, must not all be compared with each record that has that term.
    func crowd(_ hashes: [UInt32]) -> Int {
      hashes.reduce(0) { $0 + (buckets[$1]?.all.count ?? 0) }
    }
    let choices: [[UInt32]] = [Array(follower.hashes.any)] + follower.hashes.each.map { [$0] }
    follower.filedUnder = choices.min { crowd($0) < crowd($1) } ?? []
    for hash in follower.filedUnder {
      let same: Bucket = buckets[hash] ?? Bucket()
      same.all[ObjectIdentifier(follower)] = follower
      buckets[hash] = same
    }
    return follower
  }

  package func remove(_ follower: Follower) {
    follower.wake = nil
    all[ObjectIdentifier(follower)] = nil
    for hash in follower.filedUnder {
      buckets[hash]?.all[ObjectIdentifier(follower)] = nil
      if buckets[hash]?.all.isEmpty == true { buckets[hash] = nil }
    }
  }

  /// The first position from this one on that the follower has to look at.
  package func skip(_ follower: Follower, from position: UInt64) -> UInt64 {
    if let unread = follower.unread, position < unread.upperBound {
      return max(position, unread.lowerBound)
    }
    follower.unread = nil
    return max(position, checked)
  }

  // MARK: For the reader

  package func begin(at position: UInt64) {
    checked = position
    wakeAll(for: 0..<position)
  }

  /// - Parameter record: an encoded log.v1.Record.
  package func look(at record: UnsafeRawBufferPointer, position: UInt64) {
    hashes.removeAll(keepingCapacity: true)
    RecordTerm.forEach(in: record) { kind, bytes in
      if kind != .id { hashes.append(Self.hash(kind, bytes)) }
    }
    for hash in hashes {
      guard let same = buckets[hash], same.spentIn != step else { continue }
      same.spentIn = step
      for follower in same.all.values where follower.lastStep != step {
        guard follower.hashes.each.allSatisfy(hashes.contains),
          hashes.contains(where: follower.hashes.any.contains)
        else {
          same.spentIn = 0
          continue
        }
        follower.lastStep = step
        matched.append((follower, position))
      }
    }
  }

  /// Makes all followers look at this step for themselves, as when it has passed lost records.
  package func matchAll() { matched += all.values.map { ($0, checked) } }

  /// Wakes the followers that have matched.
  /// - Parameter reached: empty at the reader's position, or the position that it has read in part.
  package func finishStep(at reached: Range<UInt64>) {
    (checked, step) = (reached.lowerBound, step + 1)
    let found: [(follower: Follower, position: UInt64)] = exchange(&matched, with: [])
    for (follower, position) in found {
      follower.touch(position..<max(position + 1, reached.upperBound))
    }
    for (follower, _) in found { follower.wake.take()?() }
  }

  /// For a reader that cannot go on: all later positions count as unread.
  package func end() {
    matched = []
    wakeAll(for: checked..<UInt64.max)
  }

  private func wakeAll(for positions: Range<UInt64>) {
    let followers: [Follower] = Array(all.values)
    for follower in followers { follower.touch(positions) }
    for follower in followers { follower.wake.take()?() }
  }
}
