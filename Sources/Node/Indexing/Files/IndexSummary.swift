import CommitLog
import Protobuf

/// The end of an index file, which says what its pages have. It stays in memory.
///
///     size  field
///  16 each  hash and offset of each page's first row
///        8  magic `DLTI`, and the format: 1
///       32  id of the log, history, secret of the hashes
///       32  first offset, end offset, rows, records
///        4  CRC-32C of all this
struct IndexSummary: Sendable {
  private static let magic: UInt64 = 1 << 32 | 0x4954_4C44
  private static let fixedBytes: UInt64 = 76
  private static let bytesPerPage: UInt64 = UInt64(IndexPage.size) + 16

  let log: UInt64
  let history: UInt64
  let hasher: TermHasher
  /// The file has the rows of all records with these offsets that were not gone when it was written.
  let offsets: Range<UInt64>
  /// The number of those records.
  let records: UInt64
  var rows: UInt64 = 0
  var firstKeys: [RowKey] = []

  var fileBytes: UInt64 { UInt64(firstKeys.count) * Self.bytesPerPage + Self.fixedBytes }

  var encoded: [UInt8] {
    var writer: LittleEndianWriter = LittleEndianWriter()
    for key in firstKeys {
      writer.add(key.hash)
      writer.add(key.offset)
    }
    for number in [
      Self.magic, log, history, hasher.secret.high, hasher.secret.low, offsets.lowerBound,
      offsets.upperBound, rows, records,
    ] { writer.add(number) }
    writer.add(CRC32C.checksum(writer.bytes))
    return writer.bytes
  }
}

extension IndexSummary {
  init(reading file: some DiskFile) throws(CommitLogError) {
    let size: UInt64 = try file.size()
    let pages: UInt64 = (size - min(size, Self.fixedBytes)) / Self.bytesPerPage
    let start: UInt64 = pages * UInt64(IndexPage.size)
    guard size == pages * Self.bytesPerPage + Self.fixedBytes,
      let summary = try file.readBytes(Int(size - start), at: start).withUnsafeBytes({
        try? Self.decode($0, pages: Int(pages))
      })
    else {
      throw .corrupt(
        file: file.path, position: start, offset: 0, what: "the end of an index file is damaged")
    }
    self = summary
  }

  private static func decode(_ bytes: UnsafeRawBufferPointer, pages: Int) throws(ProtobufError)
    -> IndexSummary?
  {
    var reader: WireReader = WireReader(bytes)
    var keys: [RowKey] = []
    keys.reserveCapacity(pages)
    for _ in 0..<pages {
      keys.append(RowKey(hash: try reader.fixed64(), offset: try reader.fixed64()))
    }
    var numbers: [UInt64] = []
    for _ in 0..<9 { numbers.append(try reader.fixed64()) }
    let sum: UInt32 = CRC32C.checksum(UnsafeRawBufferPointer(rebasing: bytes.dropLast(4)))
    guard try reader.fixed32() == sum, numbers[0] == magic, numbers[5] < numbers[6],
      numbers[7] <= pages * IndexPage.size, numbers[8] <= numbers[6] - numbers[5],
      zip(keys, keys.dropFirst()).allSatisfy(<)
    else { return nil }
    return IndexSummary(
      log: numbers[1], history: numbers[2],
      hasher: TermHasher(secret: UniqueID(high: numbers[3], low: numbers[4])),
      offsets: numbers[5]..<numbers[6], records: numbers[8], rows: numbers[7], firstKeys: keys)
  }
}
