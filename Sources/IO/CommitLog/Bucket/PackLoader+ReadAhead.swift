/// How many blocks in a row a reader of one log has taken from the bucket, before some offset.
private final class Streak: CachedValue, @unchecked Sendable {
  let blocks: Int

  init(_ blocks: Int) { self.blocks = blocks }
}

/// Decides what to fetch ahead of a read. Does nothing for local packs.
extension PackLoader {
  /// A reader of one log looks ahead by at most so many of its sections, within so many packs.
  private static var maxSectionsAhead: Int { 16 }
  private static var maxPacksAhead: Int { 64 }
  /// A reader in the order of the entries is one to two such steps ahead, in uncompressed bytes.
  private static var stepBytes: Int { 6 << 20 }

  /// For a reader of one log that enters the first of these blocks at `offset`. The longer it has read, the more is fetched.
  func readAhead(
    of tree: PartTree, at offset: UInt64, _ blocks: ArraySlice<PackBlock>, _ headers: BlockHeaders,
    in pack: Pack<File>, _ view: LogView<File>
  ) {
    guard reach != .memory, let ahead = pack.remote?.readAhead, let cache, let block = blocks.first,
      let last = headers.pieces.last(where: { $0.part.log == tree.log })
    else { return }
    let streak: Streak? = cache.value(.init(.streak, tree.log, offset))
    let count: Int = min(64, streak?.blocks ?? 0)
    cache.add(
      Streak(count + 1),
      as: .init(.streak, tree.log, tree.removed.firstKept(from: last.part.endOffset)))
    let cached: RecordBuffer? = cache.value(.init(.content, pack.id, block.content.place))
    guard count > 0, cached == nil else { return }
    var bytes: Int = min(ahead.room, count * count * ReadAhead.leastBytes)
    let unit: UInt64 = bytes >= 4 << 20 ? 2 << 20 : UInt64(ReadAhead.leastBytes)
    expect(blocks, of: tree.log, in: pack, &bytes, unit: unit)
    var left: Int = min(Self.maxSectionsAhead, count)
    let own = PackLoader(codec: nil, cache: cache, reach: .memory)
    for later in view.packs[view.packs.place(ofIndex: last.index)...].prefix(Self.maxPacksAhead) {
      guard let name = later.remote?.name else { return }
      for section in later.sections
      where section.entries.lowerBound > last.index && section.logs.contains(tree.log) {
        guard left > 0, let page = section.page(of: tree.log) else { return }
        left -= 1
        own.reach = ahead.has(name, at: page.chunk.place) ? .disk : .memory
        let rows: [PackBlock]? = try? own.blocks(on: page, of: section, in: later)
        if rows == nil { ahead.expect(page.chunk.place..<page.chunk.end, of: name) }
        guard bytes > 0 else { return }
        // Until its page has arrived, a section is taken to have as much of the log as of the others.
        guard let rows else {
          bytes -= Int(
            (page.chunk.place - page.place)
              / max(1, section.logs.count / UInt64(section.pages.count)))
          continue
        }
        expect(rows[...], of: tree.log, in: later, &bytes, unit: unit)
      }
    }
  }

  /// For a reader of these blocks in the order of their entries.
  func readAhead(
    _ entries: ClosedRange<UInt64>, _ blocks: [PackBlock], of section: PackSection,
    in pack: Pack<File>
  ) {
    guard pack.isRemote else { return }
    let (start, step): (UInt64, UInt64) = (
      section.entries.lowerBound, 1 + section.entryCount(withBytes: Self.stepBytes, of: blocks)
    )
    let last: UInt64 = min(
      entries.upperBound, start + ((entries.lowerBound - start) / step + 2) * step)
    expect(blocks.filter { $0.entries.overlaps(entries.lowerBound...last) }, in: pack)
  }

  /// Fetches those that are not cached, neighbours in one request.
  func expect(_ blocks: [PackBlock], in pack: Pack<File>) {
    guard let remote = pack.remote, let ahead = remote.readAhead, reach == .bucket else {
      return
    }
    var ranges: [Range<UInt64>] = []
    for block in blocks {
      let cached: RecordBuffer? = cache?.value(.init(.content, pack.id, block.content.place))
      guard cached == nil else { continue }
      let isNear: Bool =
        ranges.last.map { block.headers.place <= $0.upperBound + (32 << 10) } ?? false
      let start: UInt64 = isNear ? ranges.removeLast().lowerBound : block.headers.place
      ranges.append(start..<block.content.end)
    }
    for range in ranges { ahead.expect(range, of: remote.name) }
  }

  func expect(pages: [PackSection.Page], in pack: Pack<File>) {
    guard let remote = pack.remote, reach == .bucket else { return }
    for page in pages {
      let cached: DirectoryPage? = cache?.value(.init(.directory, pack.id, page.place))
      if cached == nil {
        remote.readAhead?.expect(page.chunk.place..<page.chunk.end, of: remote.name)
      }
    }
  }

  /// Fetches about `bytes` of the log's blocks on one page, and subtracts their size.
  private func expect(
    _ blocks: ArraySlice<PackBlock>, of log: UInt64, in pack: Pack<File>, _ bytes: inout Int,
    unit: UInt64
  ) {
    let first: Int = blocks.indices.firstMatch { blocks[$0].logs.upperBound >= log }
    let end: Int = blocks.indices.firstMatch { blocks[$0].logs.lowerBound > log }
    guard first < end, bytes > 0, let remote = pack.remote else { return }
    let all: Range<UInt64> = blocks[first].headers.place..<blocks[end - 1].content.end
    // Without rounding, each block that is read would add a request of its size.
    let limit: UInt64 = ((all.lowerBound + UInt64(bytes)) / unit + 1) * unit
    remote.readAhead?.expect(all.lowerBound..<min(all.upperBound, limit), of: remote.name)
    bytes -= all.count
  }
}
