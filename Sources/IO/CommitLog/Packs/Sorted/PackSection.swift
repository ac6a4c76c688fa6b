// The tables of a sorted pack (docs/internals/storage.md#packs). All their numbers are varints.

/// A range of a sorted pack that ends with its own checksum. An empty one has none.
struct PackChunk: Sendable, Equatable {
  let place: UInt64
  /// Without the checksum.
  let count: Int

  var end: UInt64 { place + UInt64(count == 0 ? 0 : count + 4) }

  /// Depends on the place, so that misplaced bytes are noticed.
  func checksum(_ bytes: UnsafeRawBufferPointer) -> UInt32 {
    CRC32C.checksum(bytes, continuing: UInt32(truncatingIfNeeded: place))
  }

  /// Nil unless `stored` begins with this chunk, undamaged.
  func content(checking stored: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
    guard stored.count >= count + 4 else { return nil }
    let content: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: stored[..<count])
    return stored.baseAddress?.little32(count) == checksum(content) ? content : nil
  }
}

/// The pieces of consecutive entries, sorted by log and offset. This much of it is always in memory.
struct PackSection: Sendable {
  /// From the entry of its first piece to that of its last.
  let entries: ClosedRange<UInt64>
  /// The times of the last entry.
  let logTime: UInt64
  let storedBy: UInt64
  /// At least those that it has.
  let logs: LogSet
  let pages: [Page]

  /// The part of the directory with the blocks of some logs, so that a reader of one log needs no others.
  struct Page: Sendable {
    let lastLog: UInt64
    /// Where its blocks begin. The page follows them.
    let place: UInt64
    let chunk: PackChunk
  }

  /// The only page that can have a log.
  func page(of log: UInt64) -> Page? {
    pages.dropFirst(pages.indices.firstMatch { pages[$0].lastLog >= log }).first
  }

  /// Has only the entry and the times.
  var last: Piece {
    var part: PartHeader = PartHeader()
    part.logTime = logTime
    return Piece(index: entries.upperBound, storedBy: storedBy, recordsBefore: 0, part: part)
  }

  /// About how many entries have so many bytes of `Pieces` in these of its blocks.
  func entryCount(withBytes bytes: Int, of blocks: [PackBlock]) -> UInt64 {
    UInt64(
      entries.count
        / (1 + blocks.reduce(0) { $0 + $1.rawBytes + 5 * $1.headers.count } / max(1, bytes)))
  }

  func write(to bytes: inout [UInt8]) {
    let ids: [UInt8] = logs.ids.encoded
    for number in [entries.lowerBound, entries.upperBound - entries.lowerBound, logTime] {
      bytes.addVarint(number)
    }
    bytes.addVarint(storedBy, near: logTime)
    bytes.addVarint(UInt64(pages.count))
    for page in pages {
      for number in [page.lastLog, page.chunk.place - page.place, UInt64(page.chunk.count)] {
        bytes.addVarint(number)
      }
    }
    bytes.addVarint(UInt64(ids.count))
    bytes += ids
  }

  /// Parses the table that ends a pack; nil if it does not fit the header.
  static func all(in bytes: UnsafeRawBufferPointer, of header: PackHeader) -> [PackSection]? {
    var (reader, sections): (VarintReader, [PackSection]) = (VarintReader(bytes), [])
    var (place, next): (UInt64, UInt64) = (UInt64(PackHeader.size), header.firstIndex)
    while reader.hasMore {
      let first: UInt64 = reader.number()
      let (last, logTime): (UInt64, UInt64) = (first + reader.number(), reader.number(atMost: .max))
      let storedBy: UInt64 = reader.number(near: logTime)
      var pages: [Page] = []
      for _ in 0..<reader.number(atMost: UInt64(bytes.count)) where place <= header.end {
        pages.append(
          Page(
            lastLog: reader.number(), place: place,
            chunk: PackChunk(place: place + reader.number(), count: Int(reader.number32()))))
        place = pages[pages.count - 1].chunk.end
      }
      let size: Int = Int(reader.number32())
      guard reader.isValid, size <= bytes.count - reader.position, first >= next,
        last <= header.lastIndex, place <= header.end,
        let ids = DeletionVector(encoded: Array(bytes[reader.position..<reader.position + size]))
      else { return nil }
      sections.append(
        PackSection(
          entries: first...last, logTime: logTime, storedBy: storedBy, logs: LogSet(ids: ids),
          pages: pages))
      (reader, next) = (
        VarintReader(bytes, at: reader.position + size), last + 1
      )
    }
    return place == header.end ? sections : nil
  }
}

/// A row of a section's directory: pieces whose contents are compressed together.
struct PackBlock: Sendable {
  /// The most that contents can take: a block ends with the piece that fills it.
  static let maxBytes: UInt64 = UInt64(2 * FrameHeader.maxBodyBytes)

  let last: Piece
  let logs: ClosedRange<UInt64>
  let entries: ClosedRange<UInt64>
  let maxTimestamp: UInt64
  /// The headers of the pieces before `last`.
  let headers: PackChunk
  let content: PackChunk
  let rawBytes: Int

  var isCompressed: Bool { content.count < rawBytes }

  func write(after previous: Piece, to bytes: inout [UInt8]) {
    last.writeHeader(after: previous, to: &bytes)
    for number in [
      logs.upperBound - logs.lowerBound, last.index - entries.lowerBound,
      entries.upperBound - last.index,
      maxTimestamp - last.part.maxTimestamp, UInt64(headers.count), UInt64(content.count),
      UInt64(rawBytes - content.count),
    ] { bytes.addVarint(number) }
  }
}

extension PackBlock {
  init?(_ reader: inout VarintReader, after previous: Piece, at place: UInt64) {
    guard let last = Piece(header: &reader, after: previous) else { return nil }
    self.last = last
    logs = last.part.log - reader.number(atMost: last.part.log)...last.part.log
    let first: UInt64 = last.index - reader.number(atMost: last.index)
    entries = first...last.index + reader.number()
    maxTimestamp = last.part.maxTimestamp &+ reader.number(atMost: .max)
    headers = PackChunk(place: place, count: Int(reader.number(atMost: Self.maxBytes)))
    content = PackChunk(place: headers.end, count: Int(reader.number(atMost: Self.maxBytes)))
    rawBytes = content.count + Int(reader.number(atMost: Self.maxBytes))
    guard reader.isValid else { return nil }
  }
}

/// The rows in one page of a directory.
final class DirectoryPage: CachedValue, @unchecked Sendable {
  let blocks: [PackBlock]

  override var memoryBytes: Int { blocks.capacity * MemoryLayout<PackBlock>.stride }

  init?(_ bytes: UnsafeRawBufferPointer, _ page: PackSection.Page, of section: PackSection) {
    var (reader, blocks, place): (VarintReader, [PackBlock], UInt64) = (
      VarintReader(bytes), [], page.place
    )
    while reader.hasMore {
      guard let block = PackBlock(&reader, after: blocks.last?.last ?? section.last, at: place)
      else { return nil }
      blocks.append(block)
      place = block.content.end
    }
    guard reader.isValid, place == page.chunk.place else { return nil }
    self.blocks = blocks
  }
}

/// The headers of the pieces in one block.
final class BlockHeaders: CachedValue, @unchecked Sendable {
  let pieces: [Piece]
  /// Where the content of each begins, and where the last one ends.
  let starts: [Int]

  override var memoryBytes: Int { pieces.capacity * (MemoryLayout<Piece>.stride + 8) }

  init(_ pieces: [Piece]) {
    var starts: [Int] = [0]
    starts.reserveCapacity(pieces.count + 1)
    for number in pieces.indices {
      starts.append(starts[number] + pieces[number].part.contentBytes)
    }
    (self.pieces, self.starts) = (pieces, starts)
  }

  convenience init?(_ bytes: UnsafeRawBufferPointer, of block: PackBlock) {
    var (reader, pieces): (VarintReader, [Piece]) = (VarintReader(bytes), [])
    pieces.reserveCapacity(bytes.count / 20 + 1)
    var previous: Piece = block.last
    while reader.hasMore {
      guard let piece = Piece(header: &reader, after: previous), block.entries.contains(piece.index)
      else { return nil }
      pieces.append(piece)
      previous = piece
    }
    pieces.append(block.last)
    self.init(pieces)
    guard starts.last == block.rawBytes else { return nil }
  }

  /// That of the piece with this offset.
  func number(of offset: UInt64, in log: UInt64) -> Int? {
    pieces.withUnsafeBufferPointer { pieces in
      let number: Int = pieces.indices.firstMatch {
        (pieces[$0].part.log, pieces[$0].part.endOffset) > (log, offset)
      }
      return number < pieces.count && pieces[number].part.log == log
        && pieces[number].part.baseOffset <= offset ? number : nil
    }
  }

  func content(of number: Int, in block: RecordBuffer) -> UnsafeRawBufferPointer {
    UnsafeRawBufferPointer(rebasing: block.bytes[starts[number]..<starts[number + 1]])
  }
}

/// The header of a detached piece in a sorted pack: its differences from the one before.
extension Piece {
  func writeHeader(after previous: Piece, to bytes: inout [UInt8]) {
    bytes.addVarint(index, near: previous.index)
    bytes.addVarint(storedBy, near: previous.storedBy)
    bytes.addVarint(UInt64(recordsBefore))
    bytes.addVarint(UInt64(part.position))
    bytes.addVarint(part.log, near: previous.part.log)
    bytes.addVarint(part.baseOffset, near: previous.part.endOffset)
    bytes.addVarint(part.bytesBefore, near: previous.part.bytesBefore + previous.part.bytes)
    bytes.addVarint(part.logTime, near: previous.part.logTime)
    bytes.addVarint(
      part.maxTimestamp &- part.logTime, near: previous.part.maxTimestamp &- previous.part.logTime)
    bytes.addVarint(UInt64(part.recordCount))
    bytes.addVarint(UInt64(part.storedCount))
    bytes.addVarint(UInt64(part.contentBytes))
    bytes.addVarint(part.overheadBytes)
    bytes.addVarint(part.bytes, near: part.overheadBytes + UInt64(part.contentBytes))
    guard let batch = part.batch else { return bytes.addVarint(0) }
    bytes.addVarint(
      UInt64(batch.codec) << 3 | (batch.isTraced ? 4 : 0) | (batch.hasAppendTime ? 3 : 1))
    bytes.addVarint(UInt64(batch.decodedBytes))
    bytes.addVarint(part.term, near: previous.part.term)
  }

  init?(header reader: inout VarintReader, after previous: Piece) {
    self.init(
      index: reader.number(near: previous.index), storedBy: reader.number(near: previous.storedBy),
      recordsBefore: reader.number32(), part: PartHeader())
    part.position = reader.number32()
    part.log = reader.number(near: previous.part.log)
    part.baseOffset = reader.number(near: previous.part.endOffset)
    part.bytesBefore = reader.number(near: previous.part.bytesBefore + previous.part.bytes)
    part.logTime = reader.number(near: previous.part.logTime)
    part.maxTimestamp =
      part.logTime &+ reader.number(near: previous.part.maxTimestamp &- previous.part.logTime)
    part.recordCount = reader.number32()
    part.detached.storedCount = reader.number32()
    let content: UInt64 = reader.number(atMost: PackBlock.maxBytes)
    part.detached.overheadBytes = reader.number32()
    part.detached.bytes = UInt32(
      truncatingIfNeeded: reader.number(near: UInt64(part.detached.overheadBytes) + content))
    if case let flags = reader.number(atMost: 0x7FF), flags != 0 {
      part.batch = .init(
        decodedBytes: UInt32(reader.number(atMost: UInt64(FrameHeader.maxBodyBytes))),
        codec: UInt8(flags >> 3), hasAppendTime: flags & 2 != 0)
      part.batch?.isTraced = flags & 4 != 0
      part.term = reader.number(near: previous.part.term)
    }
    part.length = UInt32(part.recordsStart) + UInt32(content)
    guard reader.isValid, part.isValidDetached, part.recordCount > 0,
      index | part.log | part.baseOffset | part.bytesBefore < CountLimit.end
    else { return nil }
  }
}
