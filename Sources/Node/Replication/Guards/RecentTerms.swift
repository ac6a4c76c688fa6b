import CommitLog
import Mutants
import Terms

/// The terms of the records that this leader has lately appended to indexed logs: see `WriteCheck`.
///
/// For each log, it has the hashes of all terms in one range of offsets. An append that does not continue the range begins a
/// new one. So whatever adds records without passing here, it can only make an answer "unknown".
///
/// A look-up compares only the rows after a verdict's end, which are few unless the verdict's server lags. Two terms with the
/// same hash cost a write one repeat.
final class RecentTerms {
  private struct Row {
    let offset: UInt64
    let hash: UInt32
  }

  private final class Tail {
    var offsets: Range<UInt64>
    /// By offset.
    var rows: [Row] = []
    /// How many rows there were at the last sweep, and where `offsets` ended.
    var swept: (rows: Int, end: UInt64)

    init(at offset: UInt64) { (offsets, swept) = (offset..<offset, (0, offset)) }
  }

  /// Rows are kept at least until so many more were added.
  private static let rowsPerSweep: Int = 65_536
  private static let maxListedHashes: Int = 4

  /// The same for the records that it has removed.
  let removals: RecentRemovals = RecentRemovals()
  /// By the id of the log.
  private var tails: [UInt64: Tail] = [:]
  /// The term of Raft in which they were appended.
  private var term: UInt64 = 0
  private var rowsSinceSweep: Int = 0
  /// The entry that was being built at the last sweep.
  private var sweptEntry: UInt64 = 0

  static func hash(_ kind: RecordTerm.Kind, _ bytes: UnsafeRawBufferPointer) -> UInt32 {
    CRC32C.checksum(bytes, continuing: UInt32(kind.rawValue))
  }

  /// Call when entries were withdrawn: their offsets will be used again.
  func forget() { (tails, rowsSinceSweep, sweptEntry) = ([:], 0, 0) }

  /// Notes records that the leader of `term` appends to a log at `offset`.
  func add(_ records: BatchRecords, at offset: UInt64, of log: UInt64, in term: UInt64) {
    if term != self.term { forget() }
    self.term = term
    let tail: Tail =
      tails[log].flatMap { $0.offsets.upperBound == offset ? $0 : nil }
      ?? begin(log, at: offset)
    let before: Int = tail.rows.count
    var (rest, next): (BatchRecords, UInt64) = (records, offset)
    while let record = rest.next() {
      if !record.key.isEmpty {
        tail.rows.append(Row(offset: next, hash: Self.hash(.key, record.key)))
      }
      if !record.headers.isEmpty {
        RecordTerm.forEach(in: record.headers) {
          tail.rows.append(Row(offset: next, hash: Self.hash($0, $1)))
        }
      }
      next += 1
    }
    tail.offsets = tail.offsets.lowerBound..<next
    rowsSinceSweep += tail.rows.count - before
  }

  /// Drops the rows from before the last sweep, if enough have followed. Those of uncommitted entries stay, since no verdict
  /// can cover them yet.
  func sweep(at entry: UInt64, committed: UInt64) {
    guard rowsSinceSweep >= Self.rowsPerSweep, sweptEntry <= committed else { return }
    tails = tails.filter { $0.value.offsets.upperBound > $0.value.swept.end }
    for tail in tails.values {
      tail.rows = Array(tail.rows[tail.swept.rows...])
      tail.offsets = tail.swept.end..<tail.offsets.upperBound
      tail.swept = (tail.rows.count, tail.offsets.upperBound)
    }
    (rowsSinceSweep, sweptEntry) = (0, entry)
  }

  /// Whether it is certain that no record at these offsets has a term with one of the hashes.
  /// - Parameter offsets: end where the log ends.
  func lacks(_ hashes: [UInt32], in offsets: Range<UInt64>, of log: UInt64, in term: UInt64) -> Bool
  {
    guard !offsets.isEmpty else { return true }
    guard term == self.term, let tail = tails[log], tail.offsets.upperBound == offsets.upperBound,
      tail.offsets.lowerBound <= offsets.lowerBound
    else { return Mutant.verdictIgnoresUnknownTerms.isOn }
    let set: Set<UInt32>? = hashes.count > Self.maxListedHashes ? Set(hashes) : nil
    for row in tail.rows.reversed() {
      guard row.offset >= offsets.lowerBound else { break }
      if set?.contains(row.hash) ?? hashes.contains(row.hash) {
        return Mutant.verdictIgnoresRecentTerms.isOn
      }
    }
    return true
  }

  private func begin(_ log: UInt64, at offset: UInt64) -> Tail {
    let tail: Tail = Tail(at: offset)
    tails[log] = tail
    // So that a sweep also comes for logs whose records have no terms.
    rowsSinceSweep += 1
    return tail
  }
}
