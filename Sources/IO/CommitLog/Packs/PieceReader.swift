/// Takes the wanted records out of committed entries, whether those are in segments or in packs. Reads only the headers of
/// the others. May wait for the disk.
package struct PieceReader<D: Disk> {
  private typealias Frames = SegmentPieces<D.File>

  private let view: LogView<D.File>
  private let region = ReadRegion(capacity: 0)
  /// The present time, if it is known: a later one in a file comes from a fast clock.
  private let now: UInt64
  /// The last entry that is read from packs.
  private var lastPacked: UInt64

  /// Reads the log as it is now.
  /// - Parameter prefersPacks: also reads packs beyond the floor, which were fetched for a snapshot.
  package init(_ engine: LogEngine<D>, now: UInt64? = nil, prefersPacks: Bool = false) {
    self.init(engine.currentView, now: now)
    if prefersPacks { lastPacked = max(lastPacked, view.packs.lastIndex) }
  }

  init(_ view: LogView<D.File>, now: UInt64? = nil) {
    self.view = view
    self.now = now ?? .max
    lastPacked = view.firstIndex - 1
  }

  /// The wanted records of the first of these entries, and of those after it up to about `maxBytes`. A log without packs
  /// has none before its first entry.
  /// - Parameter asOfIndex: the entry as of which `isWanted` decides.
  package func read(
    _ indexes: ClosedRange<UInt64>, asOfIndex: UInt64 = 0, maxBytes: Int = 512 << 10,
    where isWanted: (PartHeader) -> Bool
  ) throws(CommitLogError) -> Pieces {
    if view.isClosed { throw .closed }
    region.forget()
    let first = indexes.lowerBound
    var pieces = Pieces(indexes, asOfIndex: asOfIndex)
    var last = min(indexes.upperBound, lastPacked)
    if first > lastPacked {
      let segment = view.segments[view.segment(ofIndex: first)]
      last = try Frames(segment, region, now: now).read(
        indexes, into: &pieces.bytes, maxBytes, isWanted)
    } else if !view.packs.isEmpty {
      let pack = view.packs[view.packs.place(ofIndex: first)]
      pieces.asOfIndex = max(asOfIndex, pack.header.asOfIndex)
      last = try read(
        pack, first...min(last, pack.header.lastIndex), into: &pieces.bytes, maxBytes, isWanted)
    }
    pieces.indexes = first...last
    return pieces
  }

  /// Returns the last entry that was read.
  private func read(
    _ pack: Pack<D.File>, _ indexes: ClosedRange<UInt64>, into bytes: inout [UInt8],
    _ maxBytes: Int, _ isWanted: (PartHeader) -> Bool
  ) throws(CommitLogError) -> UInt64 {
    if let segment = pack.segment {
      return try pack.watching { () throws(CommitLogError) in
        try Frames(segment, region, now: now).read(indexes, into: &bytes, maxBytes, isWanted)
      }
    }
    let start = try pack.firstRow(of: pack.header.rows) { $0.key >= indexes.lowerBound }?.place ?? 0
    // The entry that is being read, and the size of `bytes` before it.
    var (place, index, before) = (start, indexes.lowerBound, 0)
    do throws(CommitLogError) {
      while place < pack.header.end,
        let piece = try pack.piece(at: place, region, want: Frames.readBytes),
        piece.index <= indexes.upperBound
      {
        if piece.index > index {
          guard bytes.count < maxBytes, place - start < Frames.maxScanBytes else {
            return piece.index - 1
          }
          (index, before) = (piece.index, bytes.count)
        }
        if isWanted(piece.part) { bytes += try pack.bytes(of: piece, at: place, region) }
        place += UInt64(piece.bytes)
      }
    } catch {
      // The entries before the damage may be what another server lacks. The next call reports it.
      guard index > indexes.lowerBound else { throw error }
      bytes.removeLast(bytes.count - before)
      return index - 1
    }
    return indexes.upperBound
  }
}
