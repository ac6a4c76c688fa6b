/// Takes the wanted records out of the frames of one segment.
struct SegmentPieces<File: DiskFile> {
  /// One call reads at most about this much.
  static var maxScanBytes: UInt64 { 16 << 20 }
  static var readBytes: Int { 16 << 10 }

  private let segment: Segment<File>
  private let region: ReadRegion
  private let now: UInt64
  private let checksAll: Bool

  /// - Parameters:
  ///   - now: as in `PieceReader`.
  ///   - checksAll: whether to verify all bytes, not only those of wanted records.
  init(_ segment: Segment<File>, _ region: ReadRegion, now: UInt64, checksAll: Bool = false) {
    (self.segment, self.region, self.now, self.checksAll) = (segment, region, now, checksAll)
  }

  /// Returns the last entry that was read. Damage after the first entry ends the call, and the next one reports it.
  func read(
    _ indexes: ClosedRange<UInt64>, into bytes: inout [UInt8], _ maxBytes: Int,
    _ isWanted: (Piece) -> Bool
  ) throws(CommitLogError) -> UInt64 {
    let written = try segment.store.modificationTime()
    let start = try segment.frame(at: Int(indexes.lowerBound - segment.firstIndex)).position
    var (position, index) = (start, indexes.lowerBound)
    repeat {
      let before = bytes.count
      do throws(CommitLogError) {
        guard let base = try load(FrameHeader.size, at: position).baseAddress,
          let header = try? FrameHeader(checking: base), header.index == index
        else { throw damaged(position, "the frame header is damaged") }
        if checksAll, let flaw = header.flaw(ofFrame: try load(header.frameBytes, at: position)) {
          throw damaged(position, flaw)
        }
        if header.kind.hasRecords {
          var piece = Piece(defaultRecordsOf: header, written: written)
          piece.storedBy = min(now, piece.storedBy)
          try read(FramePlace(position: position, header: header), piece, &bytes, isWanted)
        }
        position += UInt64(header.frameBytes)
      } catch {
        guard index > indexes.lowerBound else { throw error }
        bytes.removeLast(bytes.count - before)
        break
      }
      index += 1
    } while index <= indexes.upperBound && position < segment.end && bytes.count < maxBytes
      && position - start < Self.maxScanBytes
    return index - 1
  }

  /// Appends the wanted records of one frame. `first` describes those of the default log.
  private func read(
    _ frame: FramePlace, _ first: Piece, _ bytes: inout [UInt8],
    _ isWanted: (Piece) -> Bool
  ) throws(CommitLogError) {
    let header = frame.header
    var piece = first
    if header.recordCount > 0, isWanted(piece) {
      let whole = try load(header.frameBytes, at: frame.position)
      if let flaw = header.flaw(ofFrame: whole) { throw damaged(frame.position, flaw) }
      let records = header.records(in: .init(rebasing: whole[FrameHeader.size...])).bytes
      piece.part.recordsChecksum =
        header.partsLength == 0 ? header.bodyChecksum : CRC32C.checksum(records)
      withUnsafeTemporaryAllocation(byteCount: PartHeader.size, alignment: 8) { start in
        if let base = start.baseAddress { piece.part.write(to: base) }
        piece.write(UnsafeRawBufferPointer(start), records, to: &bytes)
      }
    }
    var position = FrameHeader.size + header.partsStart
    while position < header.frameBytes {
      let (place, left) = (frame.position + UInt64(position), header.frameBytes - position)
      let start = try load(min(left, PartHeader.maxBytes), at: place)
      guard let part = PartHeader(checking: start, at: position), part.length <= left else {
        throw damaged(frame.position, "the header of a named log's records is damaged")
      }
      piece.recordsBefore += piece.part.recordCount
      piece.part = part
      position += Int(part.length)
      guard isWanted(piece) else { continue }
      let whole = try load(Int(part.length), at: place)
      guard CRC32C.checksum(.init(rebasing: whole[part.recordsStart...])) == part.recordsChecksum
      else {
        throw damaged(frame.position, "the checksum of a named log's records is wrong")
      }
      piece.write(whole, to: &bytes)
    }
  }

  private func load(
    _ count: Int, at position: UInt64
  ) throws(CommitLogError) -> UnsafeRawBufferPointer {
    _ = try region.load(
      segment.store, at: position, need: count, want: Self.readBytes, limit: segment.end,
      reach: .disk)
    let bytes = region.bytes(from: position)
    guard bytes.count >= count else { throw damaged(position, "the frame is truncated") }
    return UnsafeRawBufferPointer(rebasing: bytes[..<count])
  }

  private func damaged(
    _ position: UInt64, _ what: String
  ) -> CommitLogError {
    .corrupt(file: segment.store.path, position: position, offset: segment.baseOffset, what: what)
  }
}

extension PartHeader {
  /// The header of a part with the default log's records in a frame, without their checksum.
  init(defaultRecordsOf frame: FrameHeader) {
    self.init()
    baseOffset = frame.baseOffset
    recordCount = frame.recordCount
    length = UInt32(Self.size + frame.recordBytes)
    logTime = frame.logTime
    maxTimestamp = frame.maxTimestamp
  }
}

extension Piece {
  /// - Parameter written: the modification time of the frame's store.
  init(defaultRecordsOf frame: FrameHeader, written: UInt64) {
    self.init(
      index: frame.index, storedBy: max(written, frame.logTime), recordsBefore: 0,
      part: PartHeader(defaultRecordsOf: frame))
  }
}
