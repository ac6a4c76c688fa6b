import CommitLog
import LogState
package import Terms

/// The hashes of the keys and tags of some erased records.
package struct ErasedTerms: Sendable {
  private static let limit: Int = 65_536

  /// Nil if they are too many, or were not collected.
  fileprivate private(set) var hashes: Set<UInt32>?

  package init(isKnown: Bool) { hashes = isKnown ? [] : nil }

  package mutating func add(_ kind: RecordTerm.Kind, _ bytes: UnsafeRawBufferPointer) {
    guard kind != .id else { return }
    hashes?.insert(RecentTerms.hash(kind, bytes))
    if hashes?.count ?? 0 > Self.limit { hashes = nil }
  }
}

/// What this leader knows about the records that have left indexed logs, so that a guard outlasts the removal of other people's
/// records (rule 63).
///
/// A removed record no longer shows its terms, so the leader notes their hashes when it appends an erasure. That is in memory
/// only, and ends with the term or with the erasure's sweep: no trace of an erased key may stay. Erasures are numbered as in
/// `NamedLog.erasures`, and a guard has the number at which its read began. Three answers are possible:
///
/// - None of the later erasures has had one of the guard's terms. The guard holds.
/// - One has. The guard is stale.
/// - The leader does not know them all. If the guard has counted its history's records, the receiving server counts them
///   again (`VerdictSearch`). The same count proves that none is missing, because no record is ever added before the offset.
///   Otherwise the guard is stale.
///
/// The records of an aborted transaction were never visible, and so concern no guard. But a deletion vector does not tell them
/// from those that compaction, or an erasure that this leader does not know, has removed. `unknownEnd` bounds those.
final class RecentRemovals {
  private struct Erasure {
    let number: UInt64
    let entry: UInt64
    /// Where the log ended after it.
    let end: UInt64
    let terms: ErasedTerms

    var cost: Int { 16 + (terms.hashes?.count ?? 0) }

    /// Nil if its terms are unknown.
    func has(_ hashes: [UInt32]) -> Bool? {
      terms.hashes.map { own in hashes.contains(where: own.contains) }
    }
  }

  private struct Watch {
    /// Invariant: `erasures` has each one with a higher number, in order.
    var lastUnknown: UInt64
    var unknownEnd: UInt64
    var erasures: [Erasure] = []
  }

  /// About the number of hashes that are kept.
  private static let maxCost: Int = 262_144

  /// By the id of the log.
  private var watches: [UInt64: Watch] = [:]
  private var term: UInt64 = 0
  private var cost: Int = 0

  /// Call when entries were withdrawn.
  func forget() {
    watches = [:]
    cost = 0
  }

  /// Forgets the erasures up to this entry.
  func forget(through entry: UInt64) {
    for (id, var watch) in watches {
      for old in watch.erasures where old.entry <= entry {
        watch.lastUnknown = old.number
        watch.unknownEnd = max(watch.unknownEnd, old.end)
        cost -= old.cost
      }
      watch.erasures.removeAll { $0.entry <= entry }
      watches[id] = watch
    }
  }

  /// Notes an erasure that the leader of `term` appends.
  /// - Parameter log: as of the entry before.
  func add(_ terms: ErasedTerms, of log: NamedLog, end: UInt64, entry: UInt64, in term: UInt64) {
    guard log.isIndexed || watches[log.id] != nil else { return }
    var watch: Watch = watch(of: log, in: term)
    watches[log.id] = nil
    let erasure: Erasure = Erasure(
      number: (watch.erasures.last?.number ?? watch.lastUnknown) + 1, entry: entry, end: end,
      terms: terms)
    watch.erasures.append(erasure)
    watches[log.id] = watch
    cost += erasure.cost
    guard cost > Self.maxCost else { return }
    let entries: [UInt64] = watches.values.flatMap { $0.erasures.map(\.entry) }.sorted()
    forget(through: entries[entries.count / 2])
  }

  /// Notes that compaction has removed these records.
  func add(compacted encoded: [UInt8], of log: UInt64) {
    guard let known = watches[log]?.unknownEnd else { return }
    watches[log]?.unknownEnd = max(known, DeletionVector(encoded: encoded)?.end ?? 0)
  }

  /// Whether an erasure with a number above `last` has had a term with one of the hashes; nil if that is unknown.
  func hasErased(_ hashes: [UInt32], after last: UInt64, from log: NamedLog, in term: UInt64)
    -> Bool?
  {
    let watch: Watch = watch(of: log, in: term)
    var isKnown: Bool = last >= watch.lastUnknown
    for erasure in watch.erasures.reversed() {
      guard erasure.number > last else { break }
      guard let has = erasure.has(hashes) else {
        isKnown = false
        continue
      }
      if has { return true }
    }
    return isKnown ? false : nil
  }

  /// Whether a record from `offset` on that had a term with one of the hashes may have been erased or compacted.
  func mayHaveRemoved(_ hashes: [UInt32], from offset: UInt64, of log: NamedLog, in term: UInt64)
    -> Bool
  {
    let watch: Watch = watch(of: log, in: term)
    if log.removed.overlaps(offset..<max(offset, watch.unknownEnd)) { return true }
    return watch.erasures.reversed().prefix { $0.end > offset }.contains { $0.has(hashes) != false }
  }

  private func watch(of log: NamedLog, in term: UInt64) -> Watch {
    if exchange(&self.term, with: term) != term { forget() }
    if let known = watches[log.id] { return known }
    let hasOnlyAborts: Bool = log.erasures == 0 && !log.mayBeCompacted
    let new: Watch = Watch(
      lastUnknown: log.erasures, unknownEnd: hasOnlyAborts ? 0 : log.removed.end)
    watches[log.id] = new
    return new
  }
}
