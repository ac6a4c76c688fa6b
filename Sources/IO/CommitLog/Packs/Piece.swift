/// Records of one log that are kept without the rest of their entry: a part, and where it was.
///
///     byte  size  field
///        0     4  magic "DLPC"
///        4     4  CRC-32C over bytes 8 to 35, which include the checksum of the part's header
///        8     8  index of the entry
///       16     8  a time at which the entry was stored already, ns since 1970
///       24     4  position of the part in its frame; 0 for the default log
///       28     4  number of the entry's records before the part
///       32        the part, unchanged or detached. Records of the default log get the header of a part of the log 0
package struct Piece: Sendable {
  static let size = 32
  /// Maximum size of all that precedes the records.
  static let maxHeaderBytes = size + PartHeader.maxBytes
  private static let magic: UInt32 = 0x4350_4C44

  package var index: UInt64
  var storedBy: UInt64
  package var recordsBefore: UInt32
  package var part: PartHeader

  /// Size with the records.
  package var bytes: Int { Self.size + Int(part.length) }
  var link: PartLink {
    PartLink(index: index, endOffset: part.endOffset, position: part.position, length: part.length)
  }

  static func begins(_ bytes: UnsafeRawBufferPointer) -> Bool {
    bytes.count >= 4 && bytes.baseAddress?.little32(0) == magic
  }

  /// Appends the piece with these bytes of its part, which may be given in two halves.
  func write(
    _ start: UnsafeRawBufferPointer, _ rest: UnsafeRawBufferPointer? = nil, to bytes: inout [UInt8]
  ) {
    withUnsafeTemporaryAllocation(byteCount: Self.size, alignment: 8) { header in
      guard let base = header.baseAddress else { return }
      base.store32(Self.magic, 0)
      base.store64(index, 8)
      base.store64(storedBy, 16)
      base.store32(part.position, 24)
      base.store32(recordsBefore, 28)
      let own = CRC32C.checksum(UnsafeRawBufferPointer(rebasing: header[8...]))
      base.store32(CRC32C.checksum(.init(rebasing: start[..<4]), continuing: own), 4)
      bytes += header
    }
    bytes += start
    if let rest { bytes += rest }
  }

  /// Appends a piece without links.
  func write(content: UnsafeRawBufferPointer, to bytes: inout [UInt8]) {
    var part: PartHeader = part
    part.recordsChecksum = CRC32C.checksum(content)
    withUnsafeTemporaryAllocation(byteCount: part.recordsStart, alignment: 8) { start in
      if let base = start.baseAddress { part.write(to: base) }
      write(UnsafeRawBufferPointer(start), content, to: &bytes)
    }
  }

  /// The offsets whose records the piece has, from its bytes.
  package func storedOffsets(in bytes: UnsafeRawBufferPointer) -> [Range<UInt64>] {
    if part.log == 0 {
      // The empty records that a sweep has left in place of deleted ones have no term (`LiveRecords.rest`).
      var (start, position): (UInt64, Int) = (part.baseOffset, 0)
      while RecordFormat.read(content(in: bytes), &position)?.term == 0 { start += 1 }
      return start < part.endOffset ? [start..<part.endOffset] : []
    }
    guard part.isCut else { return [part.offsets] }
    let records: StoredRecords = StoredRecords(
      RecordRun(content(in: bytes), part.offsets, count: Int(part.storedCount)))
    return DeletionVector(records.map { .init($0.offset..<$0.offset + 1, bytes: 0) }).runs().map(
      \.offsets)
  }

  /// The records or the batch, from the bytes of the piece.
  func content(in bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
    UnsafeRawBufferPointer(rebasing: bytes[Self.size + part.recordsStart..<self.bytes])
  }

  /// Whether `bytes`, which begin with this piece, have its records undamaged.
  func isWhole(in bytes: UnsafeRawBufferPointer) -> Bool {
    bytes.count >= self.bytes && CRC32C.checksum(content(in: bytes)) == part.recordsChecksum
  }
}

extension Piece {
  /// Parses and verifies all but the records; nil if that is incomplete or damaged.
  init?(checking bytes: UnsafeRawBufferPointer) {
    guard bytes.count >= Self.size + PartHeader.size, Self.begins(bytes),
      let base = bytes.baseAddress,
      CRC32C.checksum(.init(rebasing: bytes[8..<Self.size + 4])) == base.little32(4),
      let part = PartHeader(
        checking: .init(rebasing: bytes[Self.size...]), at: Int(base.little32(24))),
      base.little64(8) < CountLimit.end,
      part.length <= FrameHeader.maxBodyBytes + PartHeader.maxBytes,
      (part.log == 0) == (part.position == 0), base.little32(28) < 1 << 30
    else { return nil }
    self.init(
      index: base.little64(8), storedBy: base.little64(16), recordsBefore: base.little32(28),
      part: part)
  }
}

/// What is left of consecutive committed entries when their dead records are dropped.
package struct Pieces: Sendable {
  package var indexes: ClosedRange<UInt64>
  /// All records that are missing were deleted or removed by the entries up to this one.
  package var asOfIndex: UInt64
  /// The pieces, in the order of the log.
  package var bytes: [UInt8]
  /// Whether links may no longer lead to all of them. They need a sorted pack then.
  package var isUnlinked: Bool
  /// Whether records may be missing from the middle of a log, because they were removed.
  package var lacksRemoved: Bool

  package init(
    _ indexes: ClosedRange<UInt64>, asOfIndex: UInt64, bytes: [UInt8] = [],
    isUnlinked: Bool = false, lacksRemoved: Bool = false
  ) {
    self.lacksRemoved = lacksRemoved
    self.isUnlinked = isUnlinked
    self.indexes = indexes
    self.asOfIndex = asOfIndex
    self.bytes = bytes
  }

  /// Passes each piece and its bytes to `body`, until it returns false. Does not verify records.
  /// - Returns: whether all bytes were passed.
  package func allSatisfy(_ body: (Piece, UnsafeRawBufferPointer) -> Bool) -> Bool {
    bytes.withUnsafeBytes { all in
      var rest = all
      while !rest.isEmpty {
        guard let piece = Piece(checking: rest), piece.bytes <= rest.count, body(piece, rest)
        else { return false }
        rest = UnsafeRawBufferPointer(rebasing: rest[piece.bytes...])
      }
      return true
    }
  }

  /// The same for a `body` that throws.
  func passAll(_ body: (Piece, UnsafeRawBufferPointer) throws(CommitLogError) -> Bool)
    throws(CommitLogError) -> Bool
  {
    var failure: CommitLogError?
    let hasPassedAll: Bool = allSatisfy { piece, bytes in
      do throws(CommitLogError) {
        return try body(piece, bytes)
      } catch {
        failure = error
        return false
      }
    }
    if let failure { throw failure }
    return hasPassedAll
  }
}
