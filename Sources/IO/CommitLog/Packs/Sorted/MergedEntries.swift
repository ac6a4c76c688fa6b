/// All pieces of some entries of a section, in their order.
///
/// Where many logs are interleaved, even a few entries need all blocks of their section. A consumer of several logs reads
/// in small steps, so the cache keeps these for it, and not the blocks.
///
/// Each range of entries decompresses the whole section, so ranges are as long as the cache allows. A reader gets a long one
/// only at its beginning. If that is evicted before its end, the cache is crowded, and the reader goes on with short ones.
final class MergedEntries: CachedValue, @unchecked Sendable {
  /// A section is read in this way if it has at least `leastLogs`, and the reader wants at least `leastWantedLogs`.
  fileprivate static let leastLogs: UInt64 = 32
  static let leastWantedLogs: UInt64 = 256
  /// The size of a short range, and the most for a long one, which is enough for a whole section.
  fileprivate static let leastBytes: Int = 2 << 20
  static let maxBytes: Int = 48 << 20
  /// So many long ranges fit in the cache.
  fileprivate static let readersInCache: Int = 4

  private let pieces: Pieces
  /// The entry of each piece, and its place in the bytes.
  private let starts: [(index: UInt64, byte: Int)]

  override var memoryBytes: Int { pieces.bytes.capacity + 16 * starts.capacity }
  fileprivate var lastEntry: UInt64 { pieces.indexes.upperBound }

  fileprivate init(_ pieces: Pieces) {
    var (starts, byte): ([(index: UInt64, byte: Int)], Int) = ([], 0)
    _ = pieces.allSatisfy { piece, _ in
      starts.append((piece.index, byte))
      byte += piece.bytes
      return true
    }
    (self.pieces, self.starts) = (pieces, starts)
  }

  /// Appends wanted pieces, and returns the last entry that was read.
  func read(
    _ indexes: ClosedRange<UInt64>, into bytes: inout [UInt8], _ maxBytes: Int,
    _ isWanted: (PartHeader) -> Bool
  ) -> UInt64 {
    let last: UInt64 = min(indexes.upperBound, pieces.indexes.upperBound)
    bytes.reserveCapacity(min(maxBytes, pieces.bytes.count) / 2 * 3)
    return pieces.bytes.withUnsafeBytes { all in
      var current: UInt64 = indexes.lowerBound
      for (index, byte) in starts[
        starts.indices.firstMatch { starts[$0].index >= indexes.lowerBound }...]
      {
        guard index <= last, index == current || bytes.count < maxBytes else {
          return min(last, index - 1)
        }
        current = index
        guard let piece = Piece(checking: .init(rebasing: all[byte...])) else {
          preconditionFailure("a merged piece of entry \(index) is malformed")
        }
        if isWanted(piece.part) {
          bytes += UnsafeRawBufferPointer(rebasing: all[byte..<byte + piece.bytes])
        }
      }
      return last
    }
  }
}

extension PackLoader {
  /// Those with the entry `index`; nil if its section has few logs, or if most of it belongs to unwanted ones.
  /// - Parameter logs: covers the wanted ones; nil for all.
  func merged(at index: UInt64, in pack: Pack<File>, for logs: LogSet?) throws(CommitLogError)
    -> MergedEntries?
  {
    guard let section = pack.sections(from: index).first,
      section.logs.count >= MergedEntries.leastLogs, logs.map(section.logs.overlaps) != false
    else { return nil }
    // Listing the blocks costs more than a step of the reader.
    if let known: MergedEntries = cache?.value(
      .init(.longMerged, pack.id, section.entries.lowerBound)), index <= known.lastEntry
    {
      return known
    }
    let all: [PackBlock] = try blocks(of: section, in: pack)
    let unwanted: Int = all.reduce(0) { $0 + (logs?.overlaps($1.logs) == false ? $1.rawBytes : 0) }
    guard 4 * unwanted <= 3 * all.reduce(0, { $0 + $1.rawBytes }) else { return nil }
    func range(ofBytes bytes: Int) -> ClosedRange<UInt64> {
      let count: UInt64 = 1 + section.entryCount(withBytes: bytes, of: all)
      let start: UInt64 = section.entries.lowerBound
      let first: UInt64 = start + (max(index, start) - start) / count * count
      return first...min(first + count - 1, section.entries.upperBound)
    }
    let share: Int = min(MergedEntries.maxBytes, (cache?.limit ?? 0) / MergedEntries.readersInCache)
    let long: ClosedRange<UInt64> = range(ofBytes: max(MergedEntries.leastBytes, share))
    let key: RecordCache.Key = .init(.longMerged, pack.id, long.lowerBound)
    if index <= long.lowerBound { return try merge(long, in: pack, as: key) }
    if let known: MergedEntries = cache?.value(key), index <= known.lastEntry { return known }
    let short: ClosedRange<UInt64> = range(ofBytes: MergedEntries.leastBytes)
    return try merge(short, in: pack, as: .init(.merged, pack.id, short.lowerBound))
  }

  private func merge(_ entries: ClosedRange<UInt64>, in pack: Pack<File>, as key: RecordCache.Key)
    throws(CommitLogError) -> MergedEntries
  {
    try value(key) { () throws(CommitLogError) in
      let own = PackLoader(codec: codec, cache: nil, reach: reach)
      var (pieces, next): (Pieces, UInt64) = (Pieces(entries, asOfIndex: 0), entries.lowerBound)
      while entries.contains(next) {
        next =
          1
          + (try own.read(pack, next...entries.upperBound, of: nil, into: &pieces.bytes, .max) {
            _ in true
          })
      }
      return MergedEntries(pieces)
    }
  }
}
