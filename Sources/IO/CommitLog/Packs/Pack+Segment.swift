/// Packs that are whole segments. A mostly live segment passes below the floor without a copy: its store gets the name of a
/// pack, and its index that name with `.places` appended.
extension Pack {
  /// Opens the pack in `file`, which replaces the entries `indexes`.
  static func open<D: Disk>(
    _ file: File, _ indexes: ClosedRange<UInt64>, of log: UniqueID, _ disk: D
  ) throws(CommitLogError) -> Pack where D.File == File {
    let path = file.path
    guard let first = try segmentHeader(of: file)
    else {
      return try Pack(file, of: log)
    }
    guard first.logInstanceID == log else {
      throw .foreign(file: path, expected: "\(log)", found: "\(first.logInstanceID)")
    }
    let size = try file.size()
    let places = path + PackHeader.placesSuffix
    // An index without entries never reads its file: each frame is then searched in the store.
    let index =
      disk.exists(places)
      ? try SegmentIndex(try disk.open(places), count: indexes.count, maxBytes: 0, disk: disk)
      : try SegmentIndex(file, count: 0, maxBytes: 0, disk: disk)
    defer { index.release() }
    let segment = Segment(
      header: first, store: file, index: index, name: path, end: size, reservedEnd: size)
    let last = try segment.frame(at: indexes.count - 1)
    guard first.firstIndex == indexes.lowerBound, last.end == size else {
      throw .corrupt(
        file: path, position: 0, offset: 0,
        what: "the pack does not have the entries that its name says")
    }
    var header = PackHeader(firstIndex: indexes.lowerBound, lastIndex: indexes.upperBound)
    (header.isSegment, header.firstKept) = (true, indexes.lowerBound)
    (header.end, header.count) = (size, UInt64(indexes.count))
    if last.header.nextOffset > first.baseOffset {
      (header.defaultStart, header.defaultEnd) = (first.baseOffset, last.header.nextOffset)
      header.defaultCount = header.defaultEnd - header.defaultStart
      header.defaultBytes = segment.defaultBytes(before: header.defaultEnd)
    }
    return Pack(header, file, segment)
  }

  /// This pack with a new index, if its own is missing or short.
  func reindexed<D: Disk>(of log: UniqueID, _ disk: D) throws(CommitLogError) -> Pack
  where D.File == File {
    guard let segment, segment.index.count < header.count else { return self }
    var (entries, place) = (LittleEndianWriter(), try segment.frame(at: 0))
    while true {
      entries.add(UInt32(clamping: place.header.baseOffset - segment.baseOffset))
      entries.add(place.position)
      guard place.end < segment.end else { break }
      place = try segment.frame(after: place)
    }
    let path = segment.store.path + PackHeader.placesSuffix
    if disk.exists(path) { try disk.remove(path) }
    let file = try disk.create(path)
    try file.write(entries.bytes, at: 0)
    try file.sync()
    return try Self.open(segment.store, header.indexes, of: log, disk)
  }

  /// Nil if the file does not begin like a store.
  static func segmentHeader(of file: File) throws(CommitLogError) -> SegmentHeader? {
    let bytes = try file.readBytes(SegmentHeader.size, at: 0)
    return try? SegmentHeader(checking: bytes, file: file.path, identity: nil)
  }

  /// Runs `read`, and remembers the damage that it finds.
  func watching<Value>(_ read: () throws(CommitLogError) -> Value) throws(CommitLogError) -> Value {
    do throws(CommitLogError) {
      return try read()
    } catch {
      if !error.isRetryable { _ = damaged(at: 0, "") }
      throw error
    }
  }

  /// The frame that matches `fits`; nil if reading would block.
  /// - Parameters:
  ///   - ordinal: its number by the index, which is only a cache.
  ///   - search: finds it if the index is wrong.
  private func frame(
    _ ordinal: Int?, reach: Reach, fits: (FrameHeader) -> Bool,
    search: () throws(CommitLogError) -> FramePlace
  ) throws(CommitLogError) -> FramePlace? {
    if let ordinal, let position = segment?.index[ordinal, reach: reach]?.position,
      position < header.end
    {
      let region = ReadRegion(capacity: 0)
      defer { withExtendedLifetime(region) {} }
      guard let bytes = try load(FrameHeader.size, at: position, into: region, reach: reach)
      else { return nil }
      if bytes.count >= FrameHeader.size, let base = bytes.baseAddress,
        let found = try? FrameHeader(checking: base), fits(found)
      {
        return FramePlace(position: position, header: found)
      }
    }
    return reach == .memory ? nil : try watching(search)
  }

  private func frame(ofEntry index: UInt64, in segment: Segment<File>, reach: Reach)
    throws(CommitLogError) -> FramePlace?
  {
    let ordinal = Int(index - segment.firstIndex)
    return try frame(
      ordinal, reach: reach, fits: { $0.index == index },
      search: { () throws(CommitLogError) in try segment.frame(at: ordinal) })
  }

  /// The piece with the default log's record `offset`; nil if reading would block.
  func piece(holding offset: UInt64, in segment: Segment<File>, reach: Reach)
    throws(CommitLogError) -> Piece?
  {
    let found = try frame(
      segment.index.ordinal(ofOffset: offset - segment.baseOffset, reach: reach), reach: reach,
      fits: { $0.offsets.contains(offset) },
      search: { () throws(CommitLogError) in try segment.frame(holding: offset) })
    guard let found else { return nil }
    // A read needs only the piece's place.
    let written: UInt64 = reach == .memory ? 0 : try segment.store.modificationTime()
    return Piece(defaultRecordsOf: found.header, written: written)
  }

  /// As `first(of:where:)`. The rows stand for the entries, and those of the default log for its offsets.
  func first(of rows: Range<Int>, in segment: Segment<File>, where fits: (Piece) -> Bool)
    throws(CommitLogError) -> Piece?
  {
    let written = try segment.store.modificationTime()
    var (low, high, found) = (rows.lowerBound, rows.upperBound, Piece?.none)
    while low < high {
      let middle = (low + high) / 2
      let frame = try watching { () throws(CommitLogError) in
        header.rows.contains(middle)
          ? try segment.frame(at: middle)
          : try segment.frame(holding: header.defaultStart + UInt64(middle) - header.count)
      }
      let piece = Piece(defaultRecordsOf: frame.header, written: written)
      if fits(piece) { (found, high) = (piece, middle) } else { low = middle + 1 }
    }
    return found
  }

  /// Reads the first `size` bytes of a part into `region`, and returns its header; nil if reading would block.
  func part(
    _ link: PartLink, size: Int, in segment: Segment<File>, into region: ReadRegion, reach: Reach
  ) throws(CommitLogError) -> PartHeader? {
    guard let frame = try frame(ofEntry: link.index, in: segment, reach: reach) else {
      return nil
    }
    guard link.position == 0 else {
      return try part(
        link, size: size, at: frame.position + UInt64(link.position), into: region,
        reach: reach)
    }
    var part = Piece(defaultRecordsOf: frame.header, written: 0).part
    part.recordsChecksum = frame.header.bodyChecksum
    if frame.header.partsLength > 0 {
      guard
        let whole = try load(
          frame.header.frameBytes, at: frame.position, into: region, reach: reach)
      else { return nil }
      if let flaw = frame.header.flaw(ofFrame: whole) { throw damaged(at: frame.position, flaw) }
      part.recordsChecksum = CRC32C.checksum(
        frame.header.records(in: .init(rebasing: whole[FrameHeader.size...])).bytes)
      region.forget()
    }
    // The end of the frame's header stands where a part has its own.
    let place = frame.position + UInt64(FrameHeader.size - PartHeader.size)
    guard let bytes = try load(size, at: place, into: region, reach: reach) else {
      return nil
    }
    guard bytes.count >= size else { throw damaged(at: place, "the frame is truncated") }
    return part
  }

  /// As `check(_:failed:)`.
  func check(
    _ segment: Segment<File>, _ body: (Piece, UnsafeRawBufferPointer) -> Bool,
    _ failed: (CommitLogError) throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    let reader = SegmentPieces(segment, ReadRegion(capacity: 0), now: .max, checksAll: true)
    var next = header.firstIndex
    while next <= header.lastIndex {
      var pieces = Pieces(header.indexes, asOfIndex: 0)
      do throws(CommitLogError) {
        next = try watching { () throws(CommitLogError) in
          try reader.read(next...header.lastIndex, into: &pieces.bytes, 256 << 10) { _ in true }
        }
        guard pieces.allSatisfy(body) else { return }
      } catch {
        try failed(error)
      }
      next += 1
    }
  }
}
