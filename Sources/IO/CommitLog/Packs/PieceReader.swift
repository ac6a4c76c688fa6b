/// Takes the wanted records out of committed entries, whether those are in segments or in packs. Reads only the headers of
/// the others. May wait for the disk.
package struct PieceReader<D: Disk> {
  /// One call reads at most about this much of the log.
  private static var maxScanBytes: UInt64 { 16 << 20 }
  private static var readBytes: Int { 16 << 10 }

  private let view: LogView<D.File>
  private let region = ReadRegion(capacity: 0)
  /// The present time, if it is known: a later one in a file comes from a fast clock.
  private let now: UInt64

  /// Reads the log as it is now.
  package init(_ engine: LogEngine<D>, now: UInt64? = nil) {
    self.init(engine.currentView, now: now)
  }

  init(_ view: LogView<D.File>, now: UInt64? = nil) {
    self.view = view
    self.now = now ?? .max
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
    var last = min(indexes.upperBound, view.firstIndex - 1)
    if first >= view.firstIndex {
      let segment = view.segments[view.segment(ofIndex: first)]
      last = try read(segment, indexes, into: &pieces.bytes, maxBytes, isWanted)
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
    let start = try pack.firstRow(of: pack.header.rows) { $0.key >= indexes.lowerBound }?.place ?? 0
    // The entry that is being read, and the size of `bytes` before it.
    var (place, index, before) = (start, indexes.lowerBound, 0)
    do throws(CommitLogError) {
      while place < pack.header.end,
        let piece = try pack.piece(at: place, region, want: Self.readBytes),
        piece.index <= indexes.upperBound
      {
        if piece.index > index {
          guard bytes.count < maxBytes, place - start < Self.maxScanBytes else {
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

  /// Returns the last entry that was read.
  private func read(
    _ segment: Segment<D.File>, _ indexes: ClosedRange<UInt64>, into bytes: inout [UInt8],
    _ maxBytes: Int, _ isWanted: (PartHeader) -> Bool
  ) throws(CommitLogError) -> UInt64 {
    let written = try segment.store.modificationTime()
    let start = try segment.frame(at: Int(indexes.lowerBound - segment.firstIndex)).position
    var (position, index) = (start, indexes.lowerBound)
    repeat {
      guard let base = try load(FrameHeader.size, at: position, of: segment).baseAddress,
        let header = try? FrameHeader(checking: base), header.index == index
      else { throw damaged(segment, position, "the frame header is damaged") }
      if header.kind.hasRecords {
        let piece = Piece(
          index: index, storedBy: min(now, max(written, header.logTime)), recordsBefore: 0,
          part: PartHeader(defaultRecordsOf: header))
        try read(
          FramePlace(position: position, header: header), of: segment, piece, &bytes, isWanted)
      }
      position += UInt64(header.frameBytes)
      index += 1
    } while index <= indexes.upperBound && position < segment.end && bytes.count < maxBytes
      && position - start < Self.maxScanBytes
    return index - 1
  }

  /// Appends the wanted records of one frame. `first` describes those of the default log.
  private func read(
    _ frame: FramePlace, of segment: Segment<D.File>, _ first: Piece, _ bytes: inout [UInt8],
    _ isWanted: (PartHeader) -> Bool
  ) throws(CommitLogError) {
    let header = frame.header
    var piece = first
    if header.recordCount > 0, isWanted(piece.part) {
      let whole = try load(header.frameBytes, at: frame.position, of: segment)
      if let flaw = header.flaw(ofFrame: whole) { throw damaged(segment, frame.position, flaw) }
      let records = header.records(in: .init(rebasing: whole[FrameHeader.size...])).bytes
      piece.part.recordsChecksum =
        header.partsLength == 0 ? header.bodyChecksum : CRC32C.checksum(records)
      withUnsafeTemporaryAllocation(byteCount: PartHeader.size, alignment: 8) { start in
        if let base = start.baseAddress { piece.part.write(to: base) }
        piece.write(UnsafeRawBufferPointer(start), records, to: &bytes)
      }
    }
    var position = FrameHeader.size + header.recordBytes
    while position < header.frameBytes {
      let (place, left) = (frame.position + UInt64(position), header.frameBytes - position)
      let start = try load(min(left, PartHeader.maxBytes), at: place, of: segment)
      guard let part = PartHeader(checking: start, at: position), part.length <= left else {
        throw damaged(segment, frame.position, "the header of a named log's records is damaged")
      }
      piece.recordsBefore += piece.part.recordCount
      piece.part = part
      position += Int(part.length)
      guard isWanted(part) else { continue }
      let whole = try load(Int(part.length), at: place, of: segment)
      guard CRC32C.checksum(.init(rebasing: whole[part.recordsStart...])) == part.recordsChecksum
      else {
        throw damaged(segment, frame.position, "the checksum of a named log's records is wrong")
      }
      piece.write(whole, to: &bytes)
    }
  }

  private func load(
    _ count: Int, at position: UInt64, of segment: Segment<D.File>
  ) throws(CommitLogError) -> UnsafeRawBufferPointer {
    _ = try region.load(
      segment.store, at: position, need: count, want: Self.readBytes, limit: segment.end,
      mayBlock: true)
    let bytes = region.bytes(from: position)
    guard bytes.count >= count else { throw damaged(segment, position, "the frame is truncated") }
    return UnsafeRawBufferPointer(rebasing: bytes[..<count])
  }

  private func damaged(
    _ segment: Segment<D.File>, _ position: UInt64, _ what: String
  ) -> CommitLogError {
    .corrupt(file: segment.store.path, position: position, offset: segment.baseOffset, what: what)
  }
}

extension PartHeader {
  /// The header of a part with the default log's records in a frame, without their checksum.
  fileprivate init(defaultRecordsOf frame: FrameHeader) {
    self.init()
    baseOffset = frame.baseOffset
    recordCount = frame.recordCount
    length = UInt32(Self.size + frame.recordBytes)
    logTime = frame.logTime
    maxTimestamp = frame.maxTimestamp
  }
}
