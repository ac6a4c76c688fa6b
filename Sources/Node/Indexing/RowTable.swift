/// The rows of consecutive records in memory: an array in the order of their offsets, and a hash table whose chains lead
/// from the newest row of a bucket to its oldest.
struct RowTable: Sendable {
  private(set) var offsets: Range<UInt64>
  /// The size of the records, which would have to be read again after a restart.
  private(set) var recordBytes: Int = 0
  /// Whether it takes no more rows, and waits to be saved.
  var isClosed: Bool = false
  private var rows: [IndexRow] = []
  /// For each row, the one before it in its bucket. Here and in `newest`, rows count from 1, and 0 is none.
  private var earlier: [UInt32] = []
  /// For each bucket, its last row. The highest bits of a hash are its bucket, so buckets ascend like hashes.
  private var newest: [UInt32] = [0, 0]

  init(from offset: UInt64) { offsets = offset..<offset }

  var count: Int { rows.count }

  /// Adds the rows of the records up to `end`.
  mutating func add(_ new: [IndexRow], upTo end: UInt64, recordBytes: Int) {
    offsets = offsets.lowerBound..<end
    self.recordBytes += recordBytes
    if rows.count + new.count > newest.count { grow(for: rows.count + new.count) }
    for row in new where !hasLatest(row) {
      rows.append(row)
      link(rows.count - 1)
    }
  }

  func collect(_ hash: UInt64, into collector: inout RowCollector) {
    var found: [Int] = []
    var next: Int = Int(newest[bucket(of: hash)])
    let wanted: Range<UInt64> = collector.offsets
    while next > 0, rows[next - 1].offset >= wanted.lowerBound,
      !collector.isBackward || found.count < collector.limit
    {
      if rows[next - 1].hash == hash, rows[next - 1].offset < wanted.upperBound {
        found.append(next - 1)
      }
      next = Int(earlier[next - 1])
    }
    for place in found.suffix(collector.limit) { collector.add(rows[place]) }
    collector.narrow()
  }

  /// All rows, by hash and offset.
  func sorted() -> [IndexRow] {
    var result: [IndexRow] = []
    result.reserveCapacity(rows.count)
    for last in newest where last > 0 {
      let start: Int = result.count
      var (next, isMixed): (Int, Bool) = (Int(last), false)
      while next > 0 {
        result.append(rows[next - 1])
        isMixed = isMixed || rows[next - 1].hash != result[start].hash
        next = Int(earlier[next - 1])
      }
      guard result.count > start + 1 else { continue }
      result.withUnsafeMutableBufferPointer { all in
        var own: UnsafeMutableBufferPointer<IndexRow> = .init(rebasing: all[start...])
        if isMixed { own.sort { $0.key < $1.key } } else { own.reverse() }
      }
    }
    return result
  }

  private func bucket(of hash: UInt64) -> Int {
    Int(hash &>> UInt64(64 - newest.count.trailingZeroBitCount))
  }

  /// Whether the newest record has this row already: it may have one tag twice.
  private func hasLatest(_ row: IndexRow) -> Bool {
    guard rows.last?.offset == row.offset else { return false }
    var next: Int = Int(newest[bucket(of: row.hash)])
    while next > 0, rows[next - 1].offset == row.offset {
      if rows[next - 1].hash == row.hash { return true }
      next = Int(earlier[next - 1])
    }
    return false
  }

  private mutating func link(_ place: Int) {
    let own: Int = bucket(of: rows[place].hash)
    earlier.append(newest[own])
    newest[own] = UInt32(place + 1)
  }

  private mutating func grow(for count: Int) {
    var buckets: Int = newest.count
    while buckets < count { buckets *= 4 }
    newest = [UInt32](repeating: 0, count: buckets)
    earlier.removeAll(keepingCapacity: true)
    for place in rows.indices { link(place) }
  }
}
