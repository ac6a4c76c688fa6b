/// Turns pieces into the bytes that follow the header of a sorted pack. Holds one section in memory.
struct SortedEncoder: PackEncoder {
  private static let maxSectionPieces: Int = 160 << 10
  /// A section with so many pieces is larger by a third: the reader of a small log needs two disk reads for each section.
  private static let manyPieces: Int = 32 << 10
  private static let maxBlockPieces: Int = 512
  private static let sharedBlockBytes: Int = 6 << 10
  /// A history decompresses a frame for each of its records. Smaller ones save little time, and take much more space.
  private static let indexedFrameBytes: Int = 3 << 10

  private let codec: (any BlockCodec)?
  private let sectionBytes: Int
  private let blockBytes: Int
  private let pageBlocks: Int
  private let logs: LiveLogs?
  /// Those of the open section, in the order of their entries, and where each begins in `contents`.
  private var pieces: [(piece: Piece, start: Int)] = []
  private var contents: [UInt8] = []
  private var table: [UInt8] = []
  private var place: UInt64 = UInt64(PackHeader.size)

  init(_ options: CommitLog.Options, _ logs: LiveLogs?) {
    (codec, self.logs) = (options.codec, logs)
    sectionBytes = min(16 << 20, options.segmentBytes / 4)
    blockBytes = min(64 << 10, sectionBytes / 4)
    pageBlocks = min(40, sectionBytes / blockBytes / 2)
  }

  mutating func add(_ piece: Piece, _ bytes: UnsafeRawBufferPointer, _ output: PackOutput)
    throws(CommitLogError)
  {
    let most: Int = pieces.count < Self.manyPieces ? sectionBytes : sectionBytes + sectionBytes / 3
    if contents.count >= most || pieces.count >= Self.maxSectionPieces,
      piece.index != pieces.last?.piece.index
    {
      try closeSection(output)
    }
    // Doubling would take twice the memory of a section.
    if contents.count > sectionBytes / 16 {
      contents.reserveCapacity(sectionBytes + sectionBytes / 2)
    }
    pieces.append((piece, contents.count))
    pieces[pieces.count - 1].piece.part.detach()
    contents += piece.content(in: bytes)
  }

  mutating func finish(_ header: inout PackHeader, _ output: PackOutput) throws(CommitLogError) {
    try closeSection(output)
    (pieces, contents) = ([], [])
    (header.end, header.tableBytes) = (place, UInt64(table.count))
    _ = try write(table, output)
  }

  private mutating func closeSection(_ output: PackOutput) throws(CommitLogError) {
    guard let first = pieces.first?.piece, let last = pieces.last?.piece else { return }
    let order: [(log: UInt64, number: Int)] = pieces.indices.map { (pieces[$0].piece.part.log, $0) }
      .sorted { $0 < $1 }
    let logs: LogSet = LogSet(ascending: order.lazy.map { $0.log }).bounded
    func section(_ pages: [PackSection.Page]) -> PackSection {
      PackSection(
        entries: first.index...last.index, logTime: last.part.logTime, storedBy: last.storedBy,
        logs: logs, pages: pages)
    }
    var (pages, blocks, start, size): ([PackSection.Page], [PackBlock], Int, Int) = ([], [], 0, 0)
    for end in 1...order.count {
      let (isLast, log): (Bool, UInt64) = (end == order.count, order[end - 1].log)
      let endsLog: Bool = isLast || order[end].log != log
      size += pieces[order[end - 1].number].piece.part.contentBytes
      // Readers of other logs should not have to decompress much. So shared blocks are small, and a large piece gets its own.
      guard
        isLast || size >= (endsLog ? min(blockBytes, Self.sharedBlockBytes) : blockBytes)
          || end - start == Self.maxBlockPieces
          || pieces[order[end].number].piece.part.contentBytes >= 128 << 10
      else { continue }
      blocks.append(try writeBlock(order[start..<end].map { $0.number }, size: size, output))
      (start, size) = (end, 0)
      guard isLast || endsLog && blocks.count >= pageBlocks else { continue }
      var (rows, previous): ([UInt8], Piece) = ([], section([]).last)
      for block in blocks { block.write(after: exchange(&previous, with: block.last), to: &rows) }
      pages.append(
        PackSection.Page(
          lastLog: log, place: blocks[0].headers.place, chunk: try write(rows, output)))
      blocks = []
    }
    section(pages).write(to: &table)
    pieces.removeAll(keepingCapacity: true)
    contents.removeAll(keepingCapacity: true)
  }

  private mutating func writeBlock(_ numbers: [Int], size: Int, _ output: PackOutput)
    throws(CommitLogError) -> PackBlock
  {
    let last: Piece = pieces[numbers[numbers.count - 1]].piece
    var (headers, raw, previous): ([UInt8], [UInt8], Piece) = ([], [], last)
    var (low, high, highest, isPrecompressed): (UInt64, UInt64, UInt64, Bool) = (.max, 0, 0, true)
    raw.reserveCapacity(size)
    for number in numbers {
      let (piece, start): (Piece, Int) = pieces[number]
      if number != numbers.last {
        piece.writeHeader(after: exchange(&previous, with: piece), to: &headers)
      }
      raw += contents[start..<start + piece.part.contentBytes]
      (low, high, highest) = (
        min(low, piece.index), max(high, piece.index), max(highest, piece.part.maxTimestamp)
      )
      // Small batches still have much in common.
      if piece.part.batch?.codec ?? 0 == 0 || piece.part.contentBytes < 4096 {
        isPrecompressed = false
      }
    }
    let cuts: [FrameStart] = self.cuts(in: numbers, of: last.part.log, size: size)
    return PackBlock(
      last: last, logs: pieces[numbers[0]].piece.part.log...last.part.log, entries: low...high,
      maxTimestamp: highest,
      headers: try write(headers, output),
      content: try write(isPrecompressed ? raw : compressed(raw, cuts) ?? raw, output),
      rawBytes: size)
  }

  /// Divides a block into frames if its last log is indexed. Each of those after the first begins with a record of that log.
  private func cuts(in numbers: [Int], of log: UInt64, size: Int) -> [FrameStart] {
    guard logs?.records(log)?.isIndexed == true else { return [] }
    var (cuts, position, due): ([FrameStart], Int, Int) = ([], 0, Self.indexedFrameBytes)
    contents.withUnsafeBytes { all in
      for number in numbers {
        let (part, start): (PartHeader, Int) = (pieces[number].piece.part, pieces[number].start)
        guard part.log == log, part.batch == nil else {
          // A reader cannot pass these bytes.
          (position, due) = (position + part.contentBytes, 1)
          continue
        }
        let records: UnsafeRawBufferPointer = .init(
          rebasing: all[start..<start + part.contentBytes])
        var byte: Int = 0
        while let end = RecordFormat.end(ofRecordAt: byte, in: records) {
          if case let here = position + byte, here >= due,
            size - here >= Self.indexedFrameBytes / 2,
            let offset = RecordFormat.offset(ofRecordAt: byte, in: records)
          {
            cuts.append((here, offset))
            due = here + Self.indexedFrameBytes
          }
          byte = end
        }
        position += part.contentBytes
      }
    }
    return cuts
  }

  /// Nil unless that saves a sixteenth.
  private func compressed(_ raw: [UInt8], _ cuts: [FrameStart]) -> [UInt8]? {
    guard let codec, raw.count >= 64 else { return nil }
    let most: Int = raw.count - raw.count / 16
    let result: [UInt8] = Array(unsafeUninitializedCapacity: most) { target, count in
      count =
        raw.withUnsafeBytes {
          codec.compress(
            $0, into: UnsafeMutableRawBufferPointer(start: target.baseAddress, count: most),
            cuts: cuts)
        } ?? 0
    }
    return result.isEmpty ? nil : result
  }

  private mutating func write(_ bytes: [UInt8], _ output: PackOutput) throws(CommitLogError)
    -> PackChunk
  {
    let chunk: PackChunk = PackChunk(place: place, count: bytes.count)
    guard !bytes.isEmpty else { return chunk }
    bytes.withUnsafeBytes { bytes in
      output.bytes += bytes
      withUnsafeBytes(of: chunk.checksum(bytes).littleEndian) { output.bytes += $0 }
    }
    place = chunk.end
    try output.writeIfFull()
    return chunk
  }
}
