import CommitLog
import Maintenance
import Terms

/// Says that the record at an offset has a term with this hash.
struct IndexRow: Sendable, Equatable {
  let hash: UInt64
  let offset: UInt64
  let address: RecordAddress

  /// The order of rows in a file.
  var key: RowKey { RowKey(hash: hash, offset: offset) }
}

/// What rows are sorted by.
struct RowKey: Sendable, Comparable {
  let hash: UInt64
  let offset: UInt64

  static func < (left: RowKey, right: RowKey) -> Bool {
    left.hash == right.hash ? left.offset < right.offset : left.hash < right.hash
  }
}

/// Hashes terms with a secret, so that no producer can choose terms that make the searches of others slow.
struct TermHasher: Sendable, Equatable {
  let secret: UniqueID

  func hash(_ kind: RecordTerm.Kind, _ bytes: UnsafeRawBufferPointer) -> UInt64 {
    KeyHash(bytes, secret: (secret.high ^ UInt64(kind.rawValue), secret.low)).low
  }

  func hash(_ term: RecordTerm) -> UInt64 { term.bytes.withUnsafeBytes { hash(term.kind, $0) } }
}

/// Collects the first rows of a search, from tables and files in any order. Once it has enough, it narrows `offsets` to
/// end at the last of them, so that later sources can skip the rest.
struct RowCollector {
  let isBackward: Bool
  let limit: Int
  /// In the end, `rows` has all rows of these offsets.
  private(set) var offsets: Range<UInt64>
  /// After `settle`: in the direction of the search, one for each offset.
  private(set) var rows: [IndexRow] = []

  init(_ offsets: Range<UInt64>, isBackward: Bool, limit: Int) {
    (self.offsets, self.isBackward, self.limit) = (offsets, isBackward, limit)
  }

  mutating func add(_ row: IndexRow) {
    guard offsets.contains(row.offset) else { return }
    // Otherwise a short history would move its rows five times.
    if rows.isEmpty { rows.reserveCapacity(32) }
    rows.append(row)
  }

  /// Call after each batch of rows.
  mutating func narrow() {
    if rows.count >= limit { settle() }
  }

  mutating func settle() {
    guard !rows.isEmpty else { return }
    rows.sort { [isBackward] in isBackward ? $0.offset > $1.offset : $0.offset < $1.offset }
    var count: Int = 0
    for place in rows.indices where count < limit {
      guard count == 0 || rows[place].offset != rows[count - 1].offset else { continue }
      rows[count] = rows[place]
      count += 1
    }
    rows.removeLast(rows.count - count)
    guard count == limit, let last = rows.last?.offset else { return }
    offsets = isBackward ? last..<offsets.upperBound : offsets.lowerBound..<last + 1
  }
}
