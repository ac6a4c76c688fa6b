/// Where a part is in the log, and where its records end.
package struct PartLink: Sendable, Equatable {
  static let size = 24

  /// Index of the entry that has the part.
  package var index: UInt64
  /// Offset after the part's last record.
  package var endOffset: UInt64
  /// Bytes between the start of the frame and the part.
  package var position: UInt32
  package var length: UInt32

  package init(index: UInt64, endOffset: UInt64, position: UInt32, length: UInt32) {
    self.index = index
    self.endOffset = endOffset
    self.position = position
    self.length = length
  }
}

/// The header of a part: consecutive records of one named log. Parts stand at the end of a frame's body, after any
/// records of the default log. Each has its own checksums, so that it can be read without the rest of the frame.
///
///     byte  size  field
///        0     4  CRC-32C over the rest of the header and the links
///        4     4  length of the whole part
///        8     8  id of the log
///       16     8  offset of the first record in that log
///       24     4  record count
///       28     4  CRC-32C of the records
///       32     8  `bytes` of all earlier parts of the log
///       40     8  log time, ns since 1970
///       48     8  highest record timestamp of the log up to this part, or at least of it and those that it links to
///       56     2  number of links
///       58     1  0 for records. Bit 0: a `SentBatch`; bit 1: its records have the log time; bit 2: one is traced.
///                 Bit 3: the part is detached: it comes from a sorted pack, has no links, and may lack removed records
///       59     1  codec of the batch
///       60        links to earlier parts (`PartTree`): index 8, end offset 8, position 4, length 4
///                 only with a batch: term 8, decoded size 4
///                 only if detached: `bytes` 4, `overheadBytes` 4, `storedCount` 4
///                 the records or the batch
package struct PartHeader: Sendable, Equatable {
  static let size = 60
  /// Maximum size of a header with its links, in bytes: three for each level of a `PartTree`.
  static let maxBytes = size + 3 * 32 * PartLink.size + batchBytes
  static let batchBytes: Int = 12
  private static let detachedBytes: Int = 12

  /// What the length of a detached part no longer says. All 0 for other parts.
  struct Detached: Sendable, Equatable {
    var bytes: UInt32 = 0
    var overheadBytes: UInt32 = 0
    var storedCount: UInt32 = 0
  }

  package var log: UInt64 = 0
  package var baseOffset: UInt64 = 0
  package var bytesBefore: UInt64 = 0
  package var logTime: UInt64 = 0
  package var maxTimestamp: UInt64 = 0
  package var recordCount: UInt32 = 0
  package var length: UInt32 = 0
  package var linkCount: UInt32 = 0
  var recordsChecksum: UInt32 = 0
  /// Bytes between the start of the frame and the part. Not stored.
  package var position: UInt32 = 0
  /// Nil if the part has records in the log's own encoding. Each of those has its term.
  var batch: SentBatch.Format?
  var detached: Detached = Detached()
  var term: UInt64 = 0

  package init() {}

  package var endOffset: UInt64 { baseOffset + UInt64(recordCount) }
  /// The disk space that counts for the part's log. A part at the start of a body is charged for the frame's header.
  package var bytes: UInt64 {
    isDetached
      ? UInt64(detached.bytes)
      : UInt64(length) + UInt64(position == FrameHeader.size ? position : 0)
  }
  package var offsets: Range<UInt64> { baseOffset..<endOffset }
  /// How many of its records the part still has.
  package var storedCount: UInt32 { isDetached ? detached.storedCount : recordCount }
  package var isCut: Bool { storedCount < recordCount }
  /// As in `SentBatch.Format`; 0 without a batch.
  package var codec: UInt8 { batch?.codec ?? 0 }
  var isDetached: Bool { detached.bytes > 0 }
  /// How much of `bytes` belongs to no single record: all, if the part was appended as a batch.
  var overheadBytes: UInt64 {
    isDetached ? UInt64(detached.overheadBytes) : bytes - UInt64(batch == nil ? contentBytes : 0)
  }
  var recordsStart: Int {
    linksEnd + (batch == nil ? 0 : Self.batchBytes) + (isDetached ? Self.detachedBytes : 0)
  }
  var contentBytes: Int { Int(length) - recordsStart }
  /// 0 without a batch.
  var decodedBytes: Int { Int(batch?.decodedBytes ?? 0) }
  private var linksEnd: Int { Self.size + Int(linkCount) * PartLink.size }

  /// Parses and verifies the header and links at the start of `bytes`; nil if they are incomplete or damaged.
  init?(checking bytes: UnsafeRawBufferPointer, at position: Int) {
    guard bytes.count >= Self.size, let base = bytes.baseAddress else { return nil }
    length = base.little32(4)
    log = base.little64(8)
    baseOffset = base.little64(16)
    recordCount = base.little32(24)
    recordsChecksum = base.little32(28)
    bytesBefore = base.little64(32)
    logTime = base.little64(40)
    maxTimestamp = base.little64(48)
    linkCount = UInt32(base.little16(56))
    self.position = UInt32(position)
    if base.little16(58) & ~8 != 0 {
      guard bytes[58] & ~0b1110 == 1, log != 0, linksEnd + Self.batchBytes <= bytes.count,
        case let decoded = base.little32(linksEnd + 8), decoded <= FrameHeader.maxBodyBytes
      else { return nil }
      term = base.little64(linksEnd)
      batch = .init(decodedBytes: decoded, codec: bytes[59], hasAppendTime: bytes[58] & 2 != 0)
      batch?.isTraced = bytes[58] & 4 != 0
    }
    if bytes[58] & 8 != 0 {
      guard case let start = recordsStart, start + Self.detachedBytes <= bytes.count else {
        return nil
      }
      detached = Detached(
        bytes: base.little32(start), overheadBytes: base.little32(start + 4),
        storedCount: base.little32(start + 8))
      guard isValidDetached else { return nil }
    }
    guard recordsStart <= min(bytes.count, Int(length), Self.maxBytes), recordCount > 0,
      max(baseOffset, bytesBefore) < CountLimit.end,
      CRC32C.checksum(UnsafeRawBufferPointer(rebasing: bytes[4..<recordsStart])) == base.little32(0)
    else { return nil }
  }

  var isValidDetached: Bool {
    isDetached && linkCount == 0 && overheadBytes <= bytes && storedCount <= recordCount
      && (!isCut || batch == nil && log != 0)
  }

  /// Drops the links.
  /// - Parameter rest: the number and size of the records that replace the content.
  mutating func detach(keeping rest: (count: Int, bytes: Int)? = nil) {
    let content: Int = rest?.bytes ?? contentBytes
    detached = Detached(
      bytes: UInt32(bytes), overheadBytes: UInt32(overheadBytes),
      storedCount: rest.map { UInt32($0.count) } ?? storedCount)
    if rest != nil { (batch, term) = (nil, 0) }
    linkCount = 0
    length = UInt32(recordsStart + content)
  }

  /// A record's share of `bytes`. The shares of all records add up to it.
  package func bytes(ofRecord offset: UInt64, size: Int) -> UInt64 {
    let (number, overhead): (UInt64, UInt64) = (offset - baseOffset, overheadBytes)
    return overhead * (number + 1) / UInt64(recordCount) - overhead * number / UInt64(recordCount)
      + UInt64(overhead == bytes ? 0 : size)
  }

  /// Writes the header before the links, which must be there already.
  func write(to bytes: UnsafeMutableRawPointer) {
    bytes.store32(length, 4)
    bytes.store64(log, 8)
    bytes.store64(baseOffset, 16)
    bytes.store32(recordCount, 24)
    bytes.store32(recordsChecksum, 28)
    bytes.store64(bytesBefore, 32)
    bytes.store64(logTime, 40)
    bytes.store64(maxTimestamp, 48)
    bytes.store32(linkCount, 56)
    if let batch {
      let flags: UInt16 = (batch.hasAppendTime ? 3 : 1) | (batch.isTraced ? 4 : 0)
      bytes.store16(UInt16(batch.codec) << 8 | flags, 58)
      bytes.store64(term, linksEnd)
      bytes.store32(batch.decodedBytes, linksEnd + 8)
    }
    if isDetached {
      bytes.store16(UnsafeRawPointer(bytes).little16(58) | 8, 58)
      bytes.store32(detached.bytes, recordsStart - 12)
      bytes.store32(detached.overheadBytes, recordsStart - 8)
      bytes.store32(detached.storedCount, recordsStart - 4)
    }
    bytes.store32(
      CRC32C.checksum(UnsafeRawBufferPointer(start: bytes + 4, count: recordsStart - 4)), 0)
  }

  static func write(_ link: PartLink, to bytes: UnsafeMutableRawPointer) {
    bytes.store64(link.index, 0)
    bytes.store64(link.endOffset, 8)
    bytes.store32(link.position, 16)
    bytes.store32(link.length, 20)
  }

  /// The link with this number, from a verified part.
  static func link(_ number: Int, of part: UnsafeRawBufferPointer) -> PartLink {
    guard let base = part.baseAddress else { preconditionFailure("the part is empty") }
    let bytes = base + size + number * PartLink.size
    return PartLink(
      index: bytes.little64(0), endOffset: bytes.little64(8), position: bytes.little32(16),
      length: bytes.little32(20))
  }

  /// The records or the batch of this part, from the body of its frame.
  func content(in body: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
    let start = Int(position) - FrameHeader.size
    return UnsafeRawBufferPointer(rebasing: body[start + recordsStart..<start + Int(length)])
  }
}

extension FrameHeader {
  /// The parts in the body of the frame with this header; nil if they are malformed.
  package func parts(in body: UnsafeRawBufferPointer) -> [PartHeader]? {
    var parts: [PartHeader] = []
    var start = partsStart
    while start < body.count {
      let rest = UnsafeRawBufferPointer(rebasing: body[start...])
      guard let part = PartHeader(checking: rest, at: Self.size + start), part.length <= rest.count
      else { return nil }
      parts.append(part)
      start += Int(part.length)
    }
    return parts
  }

  func namedRecords(in body: UnsafeRawBufferPointer) -> UInt64 {
    parts(in: body)?.reduce(0) { $0 + UInt64($1.recordCount) } ?? 0
  }

  /// The records of the default log in the body of the frame with this header.
  package func records(in body: UnsafeRawBufferPointer) -> RecordRun {
    RecordRun(
      bytes: UnsafeRawBufferPointer(rebasing: body[..<(recordCount > 0 ? recordBytes : 0)]),
      firstOffset: baseOffset, count: Int(recordCount))
  }
}

/// Leads to every part of a named log, without an index file: the parts link to each other.
///
/// Each 4th part links to the three before it. Each 16th also links to the three 4th parts before those, and so on. The
/// parts to which none links yet are the roots, at most three for each power of four. So a part is found with one read for
/// each level, and reading all parts in order takes 1.25 reads for each.
package struct PartTree: Sendable, Equatable {
  /// Stands for the default log, which has the id 0. Readers find its records by the index files.
  package static var `default`: PartTree { PartTree(log: 0) }

  package let log: UInt64
  /// Number of parts that the log has ever had.
  package private(set) var count: UInt64
  /// In the order of their offsets.
  package private(set) var roots: PartRoots
  /// Offset after the log's last record.
  package private(set) var endOffset: UInt64
  /// The records that every read skips. Invariant: they are among the log's offsets.
  package var removed: DeletionVector = DeletionVector()
  /// Whether each part has the highest timestamp of the whole log up to it.
  package var hasAscendingTimes: Bool = true
  /// The entry with the last record; nil if the log never had one.
  package var lastEntry: UInt64? { roots.last?.index }

  package init(log: UInt64, count: UInt64 = 0, roots: [PartLink] = []) {
    self.log = log
    self.count = count
    self.roots = PartRoots(roots)
    endOffset = roots.last?.endOffset ?? 0
  }

  /// The links that the next part gets.
  package var nextLinks: Slice<PartRoots> {
    roots.suffix(3 * ((count + 1).trailingZeroBitCount / 2))
  }

  /// Adds the next part, which is in the entry `index`.
  package mutating func add(_ part: PartHeader, in index: UInt64) {
    count += 1
    endOffset = part.endOffset
    roots.replaceLast(
      Int(part.linkCount),
      with: PartLink(
        index: index, endOffset: part.endOffset, position: part.position, length: part.length))
  }
}
