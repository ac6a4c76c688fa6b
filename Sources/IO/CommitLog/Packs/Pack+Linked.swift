/// Packs whose parts have their links: those of format 1, and whole segments.
extension Pack {
  /// The row with this number; nil if reading would block.
  func row(
    _ number: Int, _ region: ReadRegion, want: Int = 0, reach: Reach = .disk
  ) throws(CommitLogError) -> PackRow? {
    let place = header.end + UInt64(number * PackRow.size)
    guard
      let bytes = try load(PackRow.size, at: place, into: region, want: want, reach: reach)
    else { return nil }
    guard let row = PackRow(checking: bytes), row.place < header.end else {
      throw damaged(at: place, "the table of the pack is damaged")
    }
    return row
  }

  /// Binary search for the first of these rows that matches `fits`. If none does, the result has the place `header.end`.
  /// Nil if reading would block.
  func firstRow(
    of rows: Range<Int>, reach: Reach = .disk, where fits: (PackRow) throws(CommitLogError) -> Bool
  ) throws(CommitLogError) -> PackRow? {
    guard file != nil else { throw .incomplete(entries: header.indexes) }
    let region = ReadRegion(capacity: 0)
    var found = PackRow(key: .max, place: header.end, position: .max)
    var (low, high) = (rows.lowerBound, rows.upperBound)
    while low < high {
      let (middle, size) = ((low + high) / 2, (high - low) * PackRow.size)
      // One read serves the last steps.
      if size <= 4096, try row(low, region, want: size, reach: reach) == nil { return nil }
      guard let row = try row(middle, region, reach: reach) else { return nil }
      if try fits(row) { (found, high) = (row, middle) } else { low = middle + 1 }
    }
    return found
  }

  /// The piece at `place`, without its records; nil if reading would block.
  func piece(
    at place: UInt64, _ region: ReadRegion, want: Int = 0, reach: Reach = .disk
  ) throws(CommitLogError) -> Piece? {
    guard
      let bytes = try load(
        Piece.maxHeaderBytes, at: place, into: region, want: want, reach: reach)
    else { return nil }
    guard let piece = Piece(checking: bytes), header.indexes.contains(piece.index),
      place + UInt64(piece.bytes) <= header.end
    else { throw damaged(at: place, "the header of packed records is damaged") }
    return piece
  }

  /// The verified bytes of the piece at `place`.
  func bytes(
    of piece: Piece, at place: UInt64, _ region: ReadRegion
  ) throws(CommitLogError) -> UnsafeRawBufferPointer {
    guard let bytes = try load(piece.bytes, at: place, into: region, want: 16 << 10),
      piece.isWhole(in: bytes)
    else { throw damaged(at: place, "the checksum of packed records is wrong") }
    return UnsafeRawBufferPointer(rebasing: bytes[..<piece.bytes])
  }

  /// Reads the first `size` bytes of the part at `place` into `region`, and returns its header; nil if reading would block.
  func part(
    _ link: PartLink, size: Int, at place: UInt64, into region: ReadRegion, reach: Reach
  ) throws(CommitLogError) -> PartHeader? {
    guard let bytes = try load(size, at: place, into: region, reach: reach) else {
      return nil
    }
    guard bytes.count >= size, let part = PartHeader(checking: bytes, at: Int(link.position)),
      part.endOffset == link.endOffset, part.length == link.length
    else { throw damaged(at: place, "the header of packed records is damaged") }
    return part
  }

  /// The first piece with the default log's record `offset` or a later one; nil if reading would block.
  func defaultPiece(from offset: UInt64, reach: Reach) throws(CommitLogError) -> Piece? {
    if let segment {
      return try piece(holding: max(offset, header.defaultStart), in: segment, reach: reach)
    }
    guard
      let row = try firstRow(of: header.defaultRows, reach: reach, where: { $0.key > offset })
    else { return nil }
    return try piece(at: row.place, ReadRegion(capacity: 0), reach: reach)
  }

  /// The first piece in these rows that matches `fits`. All pieces after a match must match, too.
  func first(of rows: Range<Int>, where fits: (Piece) -> Bool) throws(CommitLogError) -> Piece? {
    if let segment { return try first(of: rows, in: segment, where: fits) }
    let region = ReadRegion(capacity: 0)
    var found: Piece?
    _ = try firstRow(of: rows) { (row) throws(CommitLogError) in
      guard let piece = try piece(at: row.place, region), fits(piece) else { return false }
      found = piece
      return true
    }
    return found
  }

  /// Reads the first `size` bytes of a part into `region`, and returns its header; nil if reading would block. Throws that
  /// `offset` is truncated if the pack lacks the part.
  func part(
    _ link: PartLink, size: Int, for offset: UInt64, into region: ReadRegion, reach: Reach
  ) throws(CommitLogError) -> PartHeader? {
    region.forget()
    if let segment {
      return try part(link, size: size, in: segment, into: region, reach: reach)
    }
    let wanted: RunPlace = (link.index, link.position)
    guard
      let row = try firstRow(
        of: header.rows, reach: reach, where: { ($0.key, $0.position) >= wanted })
    else { return nil }
    guard (row.key, row.position) == wanted else {
      throw .offsetTruncated(offset: offset, start: link.endOffset)
    }
    return try part(
      link, size: size, at: row.place + UInt64(Piece.size), into: region, reach: reach)
  }

  /// Appends wanted pieces, and returns the last entry that was read.
  func readLinked(
    _ indexes: ClosedRange<UInt64>, _ region: ReadRegion, now: UInt64, into bytes: inout [UInt8],
    _ maxBytes: Int, _ isWanted: (Piece) -> Bool
  ) throws(CommitLogError) -> UInt64 {
    if let segment {
      return try watching { () throws(CommitLogError) in
        try SegmentPieces<File>(segment, region, now: now).read(
          indexes, into: &bytes, maxBytes, isWanted)
      }
    }
    let start = try firstRow(of: header.rows) { $0.key >= indexes.lowerBound }?.place ?? 0
    // The entry that is being read, and the size of `bytes` before it.
    var (place, index, before) = (start, indexes.lowerBound, 0)
    do throws(CommitLogError) {
      while place < header.end,
        let piece = try piece(at: place, region, want: SegmentPieces<File>.readBytes),
        piece.index <= indexes.upperBound
      {
        if piece.index > index {
          guard bytes.count < maxBytes, place - start < SegmentPieces<File>.maxScanBytes else {
            return piece.index - 1
          }
          (index, before) = (piece.index, bytes.count)
        }
        if isWanted(piece) { bytes += try self.bytes(of: piece, at: place, region) }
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

  /// As `check`.
  func checkLinked(
    _ body: (Piece, UnsafeRawBufferPointer) -> Bool,
    _ failed: (CommitLogError) throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    if let segment { return try check(segment, body, failed) }
    let (table, pieces) = (ReadRegion(capacity: 0), ReadRegion(capacity: 0))
    for number in 0..<header.defaultRows.upperBound {
      do throws(CommitLogError) {
        guard let row = try row(number, table, want: 64 << 10), header.rows.contains(number),
          let piece = try piece(at: row.place, pieces, want: 256 << 10)
        else { continue }
        guard row.key == piece.index, row.position == piece.part.position else {
          throw damaged(at: row.place, "the table of the pack does not match its records")
        }
        guard body(piece, try bytes(of: piece, at: row.place, pieces)) else { return }
      } catch {
        try failed(error)
      }
    }
  }
}

/// Writes format 1, for clusters below `FeatureLevel.sortedPacks`.
struct LinkedEncoder: PackEncoder {
  private var rows: [UInt8] = []
  private var defaultRows: [UInt8] = []
  private var place: UInt64 = UInt64(PackHeader.size)

  mutating func add(_ piece: Piece, _ bytes: UnsafeRawBufferPointer, _ output: PackOutput)
    throws(CommitLogError)
  {
    PackRow(key: piece.index, place: place, position: piece.part.position).write(to: &rows)
    if piece.part.log == 0 {
      PackRow(key: piece.part.endOffset, place: place, position: 0).write(to: &defaultRows)
    }
    place += UInt64(piece.bytes)
    output.bytes += UnsafeRawBufferPointer(rebasing: bytes[..<piece.bytes])
    try output.writeIfFull()
  }

  func finish(_ header: inout PackHeader, _ output: PackOutput) {
    output.bytes += rows + defaultRows
  }
}
