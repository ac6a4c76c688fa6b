/// The first 128 bytes of a pack. In format 1, the pieces follow with their links, then a table with a row for each, then one for
/// those of the default log. In format 2, the sorted one, sections follow, then their table.
///
///     byte  size  field
///        0     4  magic "DLPK"
///        4     4  CRC-32C over bytes 8 to 127
///        8     4  format, 1 or 2
///       12     4  1 if `lacksRemoved`, else 0
///       16    16  log instance id
///       32    96  the numbers below, 8 bytes each, in order of declaration
struct PackHeader: Sendable, Equatable {
  static let size = 128
  /// Appended to the name of a pack that is a whole segment, for the name of its index.
  static let placesSuffix = ".places"
  private static let magic: UInt32 = 0x4B50_4C44
  private static let sortedFormat: UInt32 = 2

  /// The entries that the pack replaces.
  var firstIndex: UInt64
  var lastIndex: UInt64
  /// As in `Pieces`.
  var asOfIndex: UInt64 = 0
  /// Index of the entry of the first piece.
  var firstKept: UInt64 = 0
  /// Position of the tables: after the last piece, or the last section.
  var end = UInt64(PackHeader.size)
  var count: UInt64 = 0
  /// The pieces of the default log: their number, size, first offset, and the offset after them.
  var defaultCount: UInt64 = 0
  var defaultBytes: UInt64 = 0
  var defaultStart: UInt64 = 0
  var defaultEnd: UInt64 = 0
  /// Only in a sorted pack: the size of its `Pieces`, and that of its table.
  var pieceBytes: UInt64 = 0
  var tableBytes: UInt64 = 0
  var isSorted: Bool = false
  /// As in `Pieces`.
  var lacksRemoved: Bool = false
  /// Whether the pack is a whole segment. Its header is not stored then: `count` has its entries, and `defaultCount` records.
  var isSegment = false

  var indexes: ClosedRange<UInt64> { firstIndex...lastIndex }
  var fileBytes: UInt64 {
    isSorted ? table.end : isSegment ? end : end + (count + defaultCount) * UInt64(PackRow.size)
  }
  /// The size without compression.
  var rawBytes: UInt64 { isSorted ? UInt64(Self.size) + pieceBytes : fileBytes }
  var table: PackChunk { PackChunk(place: end, count: Int(tableBytes)) }
  var rows: Range<Int> { 0..<Int(count) }
  var defaultRows: Range<Int> { Int(count)..<Int(count + defaultCount) }

  var name: String {
    "\(Self.padded(firstIndex))-\(Self.padded(lastIndex)).pack"
  }

  private static func padded(_ number: UInt64) -> String {
    String(repeating: "0", count: 20 - String(number).count) + String(number)
  }

  /// The entries of the pack with this file name; nil if it is not the name of a pack.
  static func indexes(named name: String) -> ClosedRange<UInt64>? {
    guard name.hasSuffix(".pack") else { return nil }
    let numbers = name.dropLast(5).split(separator: "-").compactMap { UInt64($0) }
    guard numbers.count == 2, 1 <= numbers[0], numbers[0] <= numbers[1],
      numbers[1] < CountLimit.end
    else { return nil }
    return numbers[0]...numbers[1]
  }

  func encoded(for log: UniqueID) -> [UInt8] {
    var covered = LittleEndianWriter()
    covered.add(isSorted ? Self.sortedFormat : 1)
    covered.add(UInt32(lacksRemoved ? 1 : 0))
    covered.add(log)
    for number in [
      firstIndex, lastIndex, asOfIndex, firstKept, end, count, defaultCount, defaultBytes,
      defaultStart, defaultEnd, pieceBytes, tableBytes,
    ] { covered.add(number) }
    return covered.sealed(magic: Self.magic)
  }
}

extension PackHeader {
  /// Reads and verifies the header of the pack `file`, which belongs to the log `log`.
  init(of file: some DiskFile, log: UniqueID) throws(CommitLogError) {
    try self.init(
      try file.readBytes(Self.size, at: 0), path: file.path, size: try file.size(), log: log)
  }

  /// - Parameter log: nil for an object, whose log id and name do not count.
  init(_ bytes: [UInt8], path: String, size: UInt64, log: UniqueID?) throws(CommitLogError) {
    func damaged(_ what: String) -> CommitLogError {
      .corrupt(file: path, position: 0, offset: 0, what: what)
    }
    var reader = LittleEndianReader(bytes[...])
    guard reader.number() == Self.magic, reader.number() == CRC32C.checksum(Array(bytes[8...]))
    else { throw damaged("the header of the pack is damaged") }
    let (format, flags): (UInt32, UInt32) = (reader.number(), reader.number())
    guard (1...Self.sortedFormat).contains(format) else {
      throw .unsupportedFormat(
        file: path, found: Int(clamping: format), supported: Int(Self.sortedFormat))
    }
    let found = reader.id()
    if let log, found != log {
      throw .foreign(file: path, expected: "\(log)", found: "\(found)")
    }
    let numbers: [UInt64] = (0..<12).map { _ in reader.number() }
    self.init(
      firstIndex: numbers[0], lastIndex: numbers[1], asOfIndex: numbers[2], firstKept: numbers[3],
      end: numbers[4], count: numbers[5], defaultCount: numbers[6], defaultBytes: numbers[7],
      defaultStart: numbers[8], defaultEnd: numbers[9], pieceBytes: numbers[10],
      tableBytes: numbers[11], isSorted: format == Self.sortedFormat, lacksRemoved: flags & 1 != 0)
    guard numbers.allSatisfy({ $0 < CountLimit.end }), max(count, defaultCount) <= size,
      isSorted || log != nil, fileBytes == size,
      log == nil || path.hasSuffix(name) || path.hasSuffix(".new")
    else { throw damaged("the pack does not have the size or the name that its header says") }
  }
}

/// A row of the tables of format 1, which are sorted by `key` and `position`.
///
///     byte  size  field
///        0     8  key: the index of the piece's entry; in the table of the default log, the offset after the piece
///        8     8  place of the piece in the pack
///       16     4  position of its part in the frame
///       20     4  CRC-32C over bytes 0 to 19
struct PackRow: Equatable {
  static let size = 24

  var key: UInt64
  var place: UInt64
  var position: UInt32

  func write(to bytes: inout [UInt8]) {
    withUnsafeTemporaryAllocation(byteCount: Self.size, alignment: 8) { row in
      guard let base = row.baseAddress else { return }
      base.store64(key, 0)
      base.store64(place, 8)
      base.store32(position, 16)
      base.store32(CRC32C.checksum(UnsafeRawBufferPointer(rebasing: row[..<20])), 20)
      bytes += row
    }
  }
}

extension PackRow {
  init?(checking bytes: UnsafeRawBufferPointer) {
    guard bytes.count >= Self.size, let base = bytes.baseAddress,
      CRC32C.checksum(.init(rebasing: bytes[..<20])) == base.little32(20)
    else { return nil }
    self.init(key: base.little64(0), place: base.little64(8), position: base.little32(16))
  }
}
