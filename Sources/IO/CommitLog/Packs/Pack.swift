import Synchronization

/// A file with the live records of entries that are no longer in the log. Its records never change; another pack replaces it.
final class Pack<File: DiskFile>: Sendable {
  let header: PackHeader
  /// Nil for a gap: entries whose pack this server lacks.
  let file: File?
  /// Set if `file` is the store of a segment.
  let segment: Segment<File>?
  private let hasDamage = Atomic(false)

  init(_ header: PackHeader, _ file: File?, _ segment: Segment<File>? = nil) {
    self.segment = segment
    self.header = header
    self.file = file
  }

  convenience init(gap indexes: ClosedRange<UInt64>) {
    self.init(PackHeader(firstIndex: indexes.lowerBound, lastIndex: indexes.upperBound), nil)
  }

  /// False for a gap, and after a read has found damage. Another server has to send these entries again.
  var isSound: Bool { file != nil && !hasDamage.load(ordering: .relaxed) }

  func damaged(at place: UInt64, _ what: String) -> CommitLogError {
    hasDamage.store(true, ordering: .relaxed)
    return .corrupt(
      file: file?.path ?? "", position: place, offset: header.defaultStart, what: what)
  }

  /// `count` bytes from `place` on, or fewer at the end of the file; nil if reading would block.
  func load(
    _ count: Int, at place: UInt64, into region: ReadRegion, want: Int = 0, mayBlock: Bool = true
  ) throws(CommitLogError) -> UnsafeRawBufferPointer? {
    guard let file else { throw .incomplete(entries: header.indexes) }
    do throws(CommitLogError) {
      let isThere = try region.load(
        file, at: place, need: count, want: want, limit: header.fileBytes, mayBlock: mayBlock)
      return isThere ? region.bytes(from: place) : nil
    } catch {
      if case .io = error { hasDamage.store(true, ordering: .relaxed) }
      throw error
    }
  }

  /// The row with this number; nil if reading would block.
  func row(
    _ number: Int, _ region: ReadRegion, want: Int = 0, mayBlock: Bool = true
  ) throws(CommitLogError) -> PackRow? {
    let place = header.end + UInt64(number * PackRow.size)
    guard
      let bytes = try load(PackRow.size, at: place, into: region, want: want, mayBlock: mayBlock)
    else { return nil }
    guard let row = PackRow(checking: bytes), row.place < header.end else {
      throw damaged(at: place, "the table of the pack is damaged")
    }
    return row
  }

  /// Binary search for the first of these rows that matches `fits`. If none does, the result has the place `header.end`.
  /// Nil if reading would block.
  func firstRow(
    of rows: Range<Int>, mayBlock: Bool = true, where fits: (PackRow) throws(CommitLogError) -> Bool
  ) throws(CommitLogError) -> PackRow? {
    guard file != nil else { throw .incomplete(entries: header.indexes) }
    let region = ReadRegion(capacity: 0)
    var found = PackRow(key: .max, place: header.end, position: .max)
    var (low, high) = (rows.lowerBound, rows.upperBound)
    while low < high {
      let (middle, size) = ((low + high) / 2, (high - low) * PackRow.size)
      // One read serves the last steps.
      if size <= 4096, try row(low, region, want: size, mayBlock: mayBlock) == nil { return nil }
      guard let row = try row(middle, region, mayBlock: mayBlock) else { return nil }
      if try fits(row) { (found, high) = (row, middle) } else { low = middle + 1 }
    }
    return found
  }

  /// The piece at `place`, without its records; nil if reading would block.
  func piece(
    at place: UInt64, _ region: ReadRegion, want: Int = 0, mayBlock: Bool = true
  ) throws(CommitLogError) -> Piece? {
    guard
      let bytes = try load(
        Piece.maxHeaderBytes, at: place, into: region, want: want, mayBlock: mayBlock)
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
    _ link: PartLink, size: Int, at place: UInt64, into region: ReadRegion, mayBlock: Bool
  ) throws(CommitLogError) -> PartHeader? {
    guard let bytes = try load(size, at: place, into: region, mayBlock: mayBlock) else {
      return nil
    }
    guard bytes.count >= size, let part = PartHeader(checking: bytes, at: Int(link.position)),
      part.endOffset == link.endOffset, part.length == link.length
    else { throw damaged(at: place, "the header of packed records is damaged") }
    return part
  }

  /// The first piece with the default log's record `offset` or a later one; nil if reading would block.
  func defaultPiece(from offset: UInt64, mayBlock: Bool) throws(CommitLogError) -> Piece? {
    if let segment {
      return try piece(holding: max(offset, header.defaultStart), in: segment, mayBlock: mayBlock)
    }
    guard
      let row = try firstRow(of: header.defaultRows, mayBlock: mayBlock, where: { $0.key > offset })
    else { return nil }
    return try piece(at: row.place, ReadRegion(capacity: 0), mayBlock: mayBlock)
  }

  /// Whether the file still has the header that it had when it was opened.
  func hasSoundHeader(of log: UniqueID) -> Bool {
    guard let file else { return false }
    guard let segment else { return (try? PackHeader(of: file, log: log)) == header }
    return (try? Self.segmentHeader(of: file)) == segment.header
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

  /// Verifies every byte. Passes each sound piece to `body`, until it returns false, and each fault to `failed`.
  func check(
    _ body: (Piece, UnsafeRawBufferPointer) -> Bool = { _, _ in true },
    failed: (CommitLogError) throws(CommitLogError) -> Void = { (error) throws(CommitLogError) in
      throw error
    }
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

extension Pack {
  /// The packs in a log's folder, in order and with gaps, from the first entry to at least the one before `floor`.
  /// - Parameter failed: called for each file that cannot be used.
  static func all<D: Disk>(
    _ disk: D, in folder: String, of log: UniqueID, floor: UInt64,
    failed: (CommitLogError) -> Void
  ) throws(CommitLogError) -> [Pack] where D.File == File {
    var found: [Pack] = []
    for name in try disk.names(in: folder) {
      guard let indexes = PackHeader.indexes(named: name) else { continue }
      let file = try disk.open(folder + "/" + name)
      do throws(CommitLogError) {
        found.append(try open(file, indexes, of: log, disk))
      } catch {
        guard !error.isOfLaterVersion, !error.isRetryable else { throw error }
        failed(error)
      }
    }
    // After a crash, a pack may stand beside those that it replaces.
    found.sort {
      ($0.header.firstIndex, $1.header.lastIndex) < ($1.header.firstIndex, $0.header.lastIndex)
    }
    var packs: [Pack] = []
    for pack in found where pack.header.firstIndex > packs.lastIndex {
      packs.extend(to: pack.header.firstIndex - 1)
      packs.append(pack)
    }
    packs.extend(to: floor - 1)
    return packs
  }
}

/// Lets `[Pack]` have methods.
protocol AnyPack {
  var header: PackHeader { get }
  init(gap: ClosedRange<UInt64>)
}

extension Pack: AnyPack {}

extension Array where Element: AnyPack {
  /// The last entry that these packs cover; 0 if there are none.
  var lastIndex: UInt64 { last?.header.lastIndex ?? 0 }

  /// Appends a gap, unless the packs reach the entry `index`.
  mutating func extend(to index: UInt64) {
    if lastIndex < index { append(Element(gap: lastIndex + 1...index)) }
  }

  /// The position of the pack that covers the entry `index`; `count` if none does.
  func place(ofIndex index: UInt64) -> Int {
    var (low, high) = (0, count)
    while low < high {
      let middle = (low + high) / 2
      if self[middle].header.lastIndex < index { low = middle + 1 } else { high = middle }
    }
    return low
  }
}
