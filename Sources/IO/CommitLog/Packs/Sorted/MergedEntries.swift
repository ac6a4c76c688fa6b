/// All pieces of some entries of a section, in their order.
///
/// Where many logs are interleaved, even a few entries need all blocks of their section. A consumer of several logs reads
/// in small steps, so the cache keeps these for it, and not the blocks.
final class MergedEntries: CachedValue, @unchecked Sendable {
  /// A section is read in this way if it has at least `leastLogs`, and the reader wants at least `leastWantedLogs`.
  fileprivate static let leastLogs: UInt64 = 32
  static let leastWantedLogs: UInt64 = 256
  fileprivate static let wantedBytes: Int = 2 << 20

  private let pieces: Pieces
  /// The entry of each piece, and its place in the bytes.
  private let starts: [(index: UInt64, byte: Int)]

  override var memoryBytes: Int { pieces.bytes.capacity + 16 * starts.capacity }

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
  /// Those with the entry `index`; nil if its section has few logs.
  func merged(at index: UInt64, in pack: Pack<File>) throws(CommitLogError) -> MergedEntries? {
    guard let section = pack.sections(from: index).first,
      section.logs.count >= MergedEntries.leastLogs
    else { return nil }
    let count: UInt64 =
      1
      + section.entryCount(
        withBytes: MergedEntries.wantedBytes, of: try blocks(of: section, in: pack))
    let start: UInt64 = section.entries.lowerBound
    let first: UInt64 = start + (max(index, start) - start) / count * count
    return try value(.init(.merged, pack.id, first)) { () throws(CommitLogError) in
      let own = PackLoader(codec: codec, cache: nil, reach: reach)
      var (pieces, next): (Pieces, UInt64) = (
        Pieces(first...min(first + count - 1, section.entries.upperBound), asOfIndex: 0), first
      )
      while pieces.indexes.contains(next) {
        next =
          1
          + (try own.read(
            pack, next...pieces.indexes.upperBound, of: nil, into: &pieces.bytes, .max
          ) { _ in true })
      }
      return MergedEntries(pieces)
    }
  }
}
