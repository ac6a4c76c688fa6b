/// Loads single records from local sorted packs by their `RecordAddress`. Belongs to one thread.
///
/// The records of a history lie in as many blocks, which other readers hardly ever want. So this leaves the cache to them, and
/// keeps only `BlockPlaces` there, which lead from an offset to its block. A block of an indexed log begins with a table of its
/// frames, so a record takes two small reads and the decompression of one frame. That is quick enough for an event loop.
///
/// Other blocks have no table: uncompressed ones, small ones, and those from before the log had an index. There the headers
/// tell where the record's part begins. The last frame and headers are kept, for a history whose records are near each other.
final class PackedRecordLoader<File: DiskFile> {
  /// How much this has decompressed so far.
  private(set) var decodedBytes: Int = 0

  private let table: ReadRegion = ReadRegion(capacity: 0)
  private let stored: ReadRegion = ReadRegion(capacity: 0)
  private let raw: ReadRegion = ReadRegion(capacity: 0)
  /// The pack that the regions and the next two fields belong to.
  private var packID: UInt64 = 0
  /// The content of `raw`, and where its compressed bytes are.
  private var decoded: (place: UInt64, bytes: UnsafeRawBufferPointer)?
  private var last: (block: PackBlock, headers: BlockHeaders)?

  /// The bytes at the address, valid until the next call; nil if it does not lead to any, or if reading would block. The caller
  /// must verify them.
  func load(
    _ offset: UInt64, at address: RecordAddress, of log: UInt64, in pack: Pack<File>,
    _ loader: PackLoader<File>, reach: Reach
  ) throws(CommitLogError) -> UnsafeRawBufferPointer? {
    if exchange(&packID, with: pack.id) != pack.id {
      table.forget()
      stored.forget()
      (decoded, last) = (nil, nil)
    }
    let usual: Reach = exchange(&loader.reach, with: reach)
    defer { loader.reach = usual }
    guard let section = pack.sections(from: address.entry).first, let page = section.page(of: log)
    else { return nil }
    let rows: [BlockPlaces.Row] = try loader.value(.init(.places, pack.id, page.place)) {
      () throws(CommitLogError) -> BlockPlaces in
      try pack.parse(page.chunk, reach: reach) {
        DirectoryPage($0.bytes, page, of: section).map(BlockPlaces.init)
      }
    }.rows
    let number: Int = rows.indices.firstMatch { (rows[$0].log, rows[$0].endOffset) > (log, offset) }
    guard number < rows.count else { return nil }
    if rows[number].log == log, let frame = try frame(with: offset, in: rows[number], pack, loader)
    {
      return try decode(frame, at: rows[number].place, of: pack, loader).flatMap {
        Self.record(offset, in: $0)
      }
    }
    guard reach != .memory else { return nil }
    if last?.block.content.place != rows[number].place {
      let block: PackBlock = try loader.blocks(on: page, of: section, in: pack)[number]
      last = BlockHeaders(try pack.load(block.headers, into: stored), of: block).map { (block, $0) }
    }
    return try load(offset, inLastBlockAt: address, of: log, in: pack, loader)
  }

  private func frame(
    with offset: UInt64, in block: BlockPlaces.Row, _ pack: Pack<File>, _ loader: PackLoader<File>
  ) throws(CommitLogError) -> BlockFrame? {
    // Enough for a table with twice the usual number of frames.
    let count: Int = Int(min(block.storedBytes, 64 + block.rawBytes / 128))
    guard block.storedBytes < block.rawBytes,
      let start = try pack.load(count, at: block.place, into: table, reach: loader.reach)
    else { return nil }
    return loader.codec?.frame(with: offset, after: start)
  }

  private static func record(_ offset: UInt64, in frame: UnsafeRawBufferPointer)
    -> UnsafeRawBufferPointer?
  {
    var byte: Int = 0
    while let end = RecordFormat.end(ofRecordAt: byte, in: frame) {
      if RecordFormat.offset(ofRecordAt: byte, in: frame) == offset {
        return UnsafeRawBufferPointer(rebasing: frame[byte..<end])
      }
      byte = end
    }
    return nil
  }

  private func load(
    _ offset: UInt64, inLastBlockAt address: RecordAddress, of log: UInt64, in pack: Pack<File>,
    _ loader: PackLoader<File>
  ) throws(CommitLogError) -> UnsafeRawBufferPointer? {
    guard let (block, headers) = last, let number = headers.number(of: offset, in: log),
      case let part = headers.pieces[number].part, part.batch == nil, !part.isCut,
      case let start = headers.starts[number] + Int(address.inPart),
      case let wanted = start..<start + Int(address.length), wanted.upperBound <= block.rawBytes
    else { return nil }
    let place: UInt64 = block.content.place
    guard block.isCompressed else { return try bytes(wanted, at: place, of: pack, loader.reach) }
    return try decode((0..<block.content.count, block.rawBytes), at: place, of: pack, loader).map {
      UnsafeRawBufferPointer(rebasing: $0[wanted])
    }
  }

  /// Nil for a large frame. That is left to the usual way, whose readers share it.
  /// - Parameter place: of the block's content.
  private func decode(
    _ frame: BlockFrame, at place: UInt64, of pack: Pack<File>, _ loader: PackLoader<File>
  ) throws(CommitLogError) -> UnsafeRawBufferPointer? {
    let start: UInt64 = place + UInt64(frame.stored.lowerBound)
    if let decoded, decoded.place == start, decoded.bytes.count == frame.rawBytes {
      return decoded.bytes
    }
    decoded = nil
    guard max(frame.rawBytes, frame.stored.count) <= (loader.reach == .memory ? 32 : 256) << 10,
      let input = try bytes(frame.stored, at: place, of: pack, loader.reach),
      case let output = raw.scratch(frame.rawBytes),
      loader.codec?.decompress(input, into: output) == true
    else { return nil }
    decoded = (start, UnsafeRawBufferPointer(output))
    decodedBytes &+= frame.rawBytes
    return decoded?.bytes
  }

  private func bytes(_ range: Range<Int>, at place: UInt64, of pack: Pack<File>, _ reach: Reach)
    throws(CommitLogError) -> UnsafeRawBufferPointer?
  {
    let start: UInt64 = place + UInt64(range.lowerBound)
    guard let found = try pack.load(range.count, at: start, into: stored, reach: reach),
      found.count >= range.count
    else { return nil }
    return UnsafeRawBufferPointer(rebasing: found[..<range.count])
  }
}

/// Where the contents of the blocks on a page of a directory are. A `DirectoryPage` takes several times the memory, and those
/// of a large log would not fit into the cache.
private final class BlockPlaces: CachedValue, @unchecked Sendable {
  struct Row {
    /// Those of the block's last piece.
    let log: UInt64
    let endOffset: UInt64
    let place: UInt64
    let storedBytes: UInt32
    let rawBytes: UInt32
  }

  let rows: [Row]

  override var memoryBytes: Int { rows.capacity * MemoryLayout<Row>.stride }

  init(_ page: DirectoryPage) {
    rows = page.blocks.map {
      Row(
        log: $0.last.part.log, endOffset: $0.last.part.endOffset, place: $0.content.place,
        storedBytes: UInt32($0.content.count), rawBytes: UInt32($0.rawBytes))
    }
  }
}
