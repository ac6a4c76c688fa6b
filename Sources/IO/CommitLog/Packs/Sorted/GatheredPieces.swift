/// The pieces of one small log from many sections, as if they were one block. The cache keeps these for its reader, and not
/// the directories and blocks, most of which is about other logs.
final class GatheredPieces: CachedValue, @unchecked Sendable {
  let headers: BlockHeaders
  let content: RecordBuffer

  override var memoryBytes: Int { headers.memoryBytes + content.memoryBytes }

  fileprivate init(_ pieces: [Piece], _ bytes: [UInt8]) {
    let region: ReadRegion = ReadRegion(capacity: bytes.count)
    bytes.withUnsafeBytes { region.memory.copyMemory(from: $0) }
    (headers, content) = (
      BlockHeaders(pieces), RecordBuffer(UnsafeRawBufferPointer(region.memory), in: region)
    )
  }
}

/// Makes `GatheredPieces`. It asks the disk for all directory pages at once, and then for all blocks: a reader would wait for
/// one after the other. It ends at a fault, which the read reports.
struct PieceGatherer<File: DiskFile> {
  private typealias Page = (pack: Pack<File>, page: PackSection.Page, base: Piece)

  private static var maxSections: Int { 64 }
  /// A section with fewer logs is read in the usual way.
  private static var leastLogs: UInt64 { 32 }
  /// So is one where the log's blocks have more bytes.
  private static var maxSectionBytes: Int { 32 << 10 }

  private let log: UInt64
  private let offsets: Range<UInt64>
  private let codec: (any BlockCodec)?
  private let region: ReadRegion = ReadRegion(capacity: 0)
  private var pieces: [Piece] = []
  private var contents: [UInt8] = []

  init(_ offsets: Range<UInt64>, of log: UInt64, codec: (any BlockCodec)?) {
    (self.offsets, self.log, self.codec) = (offsets, log, codec)
  }

  /// Begins with the section that has the entry `index`. Nil unless the log is small in that and the next one.
  mutating func gather(from index: UInt64, maxBytes: Int, _ view: LogView<File>) -> GatheredPieces?
  {
    let pages: [Page] = pages(from: index, view)
    var found: [(pack: Pack<File>, block: PackBlock)] = []
    var bytes: Int = 0
    for (number, page) in pages.enumerated() {
      if number == 1 {
        for (pack, later, _) in pages.dropFirst() {
          pack.file?.prefetch(later.chunk.place..<later.chunk.end)
        }
      }
      guard bytes < maxBytes, let own = blocks(on: page) else { break }
      for block in own {
        page.pack.file?.prefetch(block.headers.place..<block.content.end)
        found.append((page.pack, block))
        bytes += block.rawBytes / block.logs.count
      }
    }
    guard found.count > 1 else { return nil }
    for (pack, block) in found {
      guard pieces.last?.part.endOffset ?? 0 < offsets.upperBound, take(from: block, in: pack)
      else { break }
    }
    return pieces.isEmpty ? nil : GatheredPieces(pieces, contents)
  }

  private func pages(from index: UInt64, _ view: LogView<File>) -> [Page] {
    var pages: [Page] = []
    for pack in view.packs[view.packs.place(ofIndex: index)...].prefix(Self.maxSections) {
      guard pack.header.isSorted, !pack.isRemote, view.isUnlinked(pack.header.lastIndex),
        (try? view.checkReadable(CollectionOfOne(pack))) != nil
      else { break }
      for section in pack.sections(from: index) where section.logs.contains(log) {
        guard pages.count < Self.maxSections,
          pages.count <= offsets.upperBound - offsets.lowerBound,
          section.logs.count >= Self.leastLogs,
          let page = section.page(of: log)
        else { return pages }
        pages.append((pack, page, section.last))
      }
    }
    return pages
  }

  /// Nil if they are too large, or cannot be read.
  private func blocks(on page: Page) -> [PackBlock]? {
    region.forget()
    guard let rows = try? page.pack.load(page.page.chunk, into: region) else { return nil }
    var (reader, previous, place): (VarintReader, Piece, UInt64) = (
      VarintReader(rows), page.base, page.page.place
    )
    var own: [PackBlock] = []
    while reader.hasMore {
      guard let block = PackBlock(&reader, after: previous, at: place) else { return nil }
      if block.logs.contains(log) { own.append(block) }
      guard block.logs.upperBound <= log else { break }
      (previous, place) = (block.last, block.content.end)
    }
    return own.reduce(0) { $0 + $1.rawBytes } <= Self.maxSectionBytes ? own : nil
  }

  /// Returns false, and takes nothing, if the block cannot be read.
  private mutating func take(from block: PackBlock, in pack: Pack<File>) -> Bool {
    region.forget()
    let before: Int = pieces.count
    guard let headers = try? pack.load(block.headers, upTo: block.content.end, into: region),
      let own = takeHeaders(headers, of: block),
      let stored = try? pack.load(block.content, into: region),
      takeContent(own, of: stored, block)
    else {
      pieces.removeSubrange(before...)
      return false
    }
    return true
  }

  /// Returns where the log's records are in the block's content.
  private mutating func takeHeaders(_ bytes: UnsafeRawBufferPointer, of block: PackBlock) -> Range<
    Int
  >? {
    var (reader, previous): (VarintReader, Piece) = (VarintReader(bytes), block.last)
    var (start, count, isLast): (Int, Int, Bool) = (0, 0, false)
    while !isLast {
      isLast = !reader.hasMore
      guard let piece = isLast ? block.last : Piece(header: &reader, after: previous) else {
        return nil
      }
      guard piece.part.log <= log else { break }
      if piece.part.log == log {
        pieces.append(piece)
        count += piece.part.contentBytes
      } else {
        start += piece.part.contentBytes
      }
      previous = piece
    }
    return start + count <= block.rawBytes ? start..<start + count : nil
  }

  private mutating func takeContent(
    _ own: Range<Int>, of stored: UnsafeRawBufferPointer, _ block: PackBlock
  ) -> Bool {
    guard block.isCompressed else {
      contents += UnsafeRawBufferPointer(rebasing: stored[own])
      return true
    }
    let raw: UnsafeMutableRawBufferPointer = .allocate(byteCount: block.rawBytes, alignment: 16)
    defer { raw.deallocate() }
    guard codec?.decompress(stored, into: raw) == true else { return false }
    contents += UnsafeRawBufferPointer(rebasing: raw[own])
    return true
  }
}
