/// Loads single records from local sorted packs by their `RecordAddress`. Belongs to one thread.
///
/// The records of a history lie in as many blocks, which other readers hardly ever want. So this leaves the cache to them. It
/// reads a few rows of the directory, the block's headers, and only those frames of its content that have the record. It keeps
/// the last block for a history whose records are near each other.
final class PackedRecordLoader<File: DiskFile> {
  /// This much of a block's content is read with its headers: a small block whole, and of a large one its table of frames.
  private static var firstReadBytes: Int { 12 << 10 }
  /// A larger frame is left to the usual way, whose readers share it.
  private static var maxFrameBytes: Int { 256 << 10 }

  private let stored: ReadRegion = ReadRegion(capacity: 0)
  private let raw: ReadRegion = ReadRegion(capacity: 0)
  private var last: (pack: UInt64, block: PackBlock, headers: BlockHeaders)?
  /// The part of that block's content that is in `raw`.
  private var decoded: Range<Int> = 0..<0

  /// The bytes at the address, valid until the next call; nil if it does not lead to any. The caller must verify them.
  func load(
    _ offset: UInt64, at address: RecordAddress, of log: UInt64, in pack: Pack<File>,
    _ loader: PackLoader<File>
  ) throws(CommitLogError) -> UnsafeRawBufferPointer? {
    if last?.pack != pack.id || last?.headers.number(of: offset, in: log) == nil {
      (last, decoded) = (nil, 0..<0)
      guard let block = try block(with: offset, in: address.entry, of: log, pack, loader) else {
        return nil
      }
      let further: Int = block.isCompressed ? min(block.content.count, Self.firstReadBytes) : 0
      let rows: UnsafeRawBufferPointer = try pack.load(
        block.headers, upTo: block.content.place + UInt64(further), into: stored)
      last = BlockHeaders(rows, of: block).map { (pack.id, block, $0) }
    }
    guard let (_, block, headers) = last, let number = headers.number(of: offset, in: log),
      case let part = headers.pieces[number].part, part.batch == nil, !part.isCut,
      case let start = headers.starts[number] + Int(address.inPart),
      case let wanted = start..<start + Int(address.length),
      wanted.upperBound <= block.rawBytes
    else { return nil }
    guard block.isCompressed else { return try bytes(wanted, at: block.content.place, of: pack) }
    if wanted.clamped(to: decoded) != wanted {
      try decode(wanted, of: block, in: pack, loader.codec)
    }
    guard wanted.clamped(to: decoded) == wanted else { return nil }
    return UnsafeRawBufferPointer(
      rebasing: raw.memory[(start - decoded.lowerBound)...].prefix(wanted.count))
  }

  private func block(
    with offset: UInt64, in entry: UInt64, of log: UInt64, _ pack: Pack<File>,
    _ loader: PackLoader<File>
  ) throws(CommitLogError) -> PackBlock? {
    func isReached(_ piece: Piece) -> Bool {
      (piece.part.log, piece.part.endOffset) > (log, offset)
    }
    guard let section = pack.sections(from: entry).first, let page = section.page(of: log) else {
      return nil
    }
    let marks: [DirectoryMarks.Mark] = try loader.value(.init(.marks, pack.id, page.place)) {
      () throws(CommitLogError) -> DirectoryMarks in
      try pack.parse(page.chunk, reach: .disk) { DirectoryMarks($0.bytes, page, of: section) }
    }.marks
    let mark: DirectoryMarks.Mark = marks[
      (1..<marks.count).firstMatch { isReached(marks[$0].previous) } - 1]
    stored.forget()
    guard let rows = try bytes(mark.rows, at: page.chunk.place, of: pack),
      CRC32C.checksum(rows) == mark.checksum
    else { return nil }
    var (reader, previous, place): (VarintReader, Piece, UInt64) = (
      VarintReader(rows), mark.previous, mark.place
    )
    while reader.hasMore, let block = PackBlock(&reader, after: previous, at: place) {
      if isReached(block.last) { return block }
      (previous, place) = (block.last, block.content.end)
    }
    return nil
  }

  private func decode(
    _ wanted: Range<Int>, of block: PackBlock, in pack: Pack<File>, _ codec: (any BlockCodec)?
  ) throws(CommitLogError) {
    decoded = 0..<0
    let whole: BlockFrames = (0..<block.content.count, 0..<block.rawBytes)
    guard let codec,
      let start = try bytes(
        whole.stored.prefix(Self.firstReadBytes), at: block.content.place, of: pack),
      case let frames = codec.frames(with: wanted, after: start) ?? whole,
      case let content = frames.raw.clamped(to: whole.raw), content.count <= Self.maxFrameBytes,
      frames.stored.count <= Self.maxFrameBytes,
      let input = try bytes(frames.stored, at: block.content.place, of: pack),
      codec.decompress(input, into: raw.scratch(content.count))
    else { return }
    decoded = content
  }

  private func bytes(_ range: Range<Int>, at place: UInt64, of pack: Pack<File>)
    throws(CommitLogError) -> UnsafeRawBufferPointer?
  {
    guard
      let found = try pack.load(range.count, at: place + UInt64(range.lowerBound), into: stored),
      found.count >= range.count
    else { return nil }
    return UnsafeRawBufferPointer(rebasing: found[..<range.count])
  }
}

/// The places from which a page of a directory can be parsed. One log can have a thousand rows on a page, and the rows of
/// all pages would not fit into the cache.
private final class DirectoryMarks: CachedValue, @unchecked Sendable {
  struct Mark {
    /// The last piece before its blocks, and where they begin.
    let previous: Piece
    let place: UInt64
    /// Their rows on the page, and the CRC-32C of those.
    let rows: Range<Int>
    let checksum: UInt32
  }

  private static let rowsPerMark: Int = 32

  /// Not empty.
  let marks: [Mark]

  override var memoryBytes: Int { marks.capacity * MemoryLayout<Mark>.stride }

  init?(_ bytes: UnsafeRawBufferPointer, _ page: PackSection.Page, of section: PackSection) {
    var (reader, marks): (VarintReader, [Mark]) = (VarintReader(bytes), [])
    var next: (previous: Piece, place: UInt64) = (section.last, page.place)
    repeat {
      let (first, start): ((previous: Piece, place: UInt64), Int) = (next, reader.position)
      for _ in 0..<Self.rowsPerMark where reader.hasMore {
        guard let block = PackBlock(&reader, after: next.previous, at: next.place) else {
          return nil
        }
        next = (block.last, block.content.end)
      }
      let rows: Range<Int> = start..<reader.position
      marks.append(
        Mark(
          previous: first.previous, place: first.place, rows: rows,
          checksum: CRC32C.checksum(UnsafeRawBufferPointer(rebasing: bytes[rows]))))
    } while reader.hasMore
    self.marks = marks
  }
}
