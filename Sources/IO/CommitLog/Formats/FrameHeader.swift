/// The kind of a log entry. Consumers skip all kinds but `data` and `parts`. A server stops at a kind that it does not know, whose
/// `featureLevel` is nil: if it skipped the entry, its state would differ from that of the other servers.
@usableFromInline package struct FrameKind: RawRepresentable, Sendable, Hashable {
  @usableFromInline package let rawValue: UInt8
  @inlinable package init(rawValue: UInt8) { self.rawValue = rawValue }

  @inlinable package static func == (left: FrameKind, right: FrameKind) -> Bool {
    left.rawValue == right.rawValue
  }

  /// An entry with records of the default log.
  @inlinable package static var data: FrameKind { FrameKind(rawValue: 1) }
  /// A new leader's first entry, which is empty.
  @inlinable package static var noOperation: FrameKind { FrameKind(rawValue: 2) }
  @inlinable package static var configuration: FrameKind { FrameKind(rawValue: 3) }
  @inlinable package static var logStart: FrameKind { FrameKind(rawValue: 4) }
  @inlinable package static var producers: FrameKind { FrameKind(rawValue: 5) }
  @inlinable package static var settings: FrameKind { FrameKind(rawValue: 7) }
  /// An entry that sets the cluster's feature level.
  @inlinable package static var level: FrameKind { FrameKind(rawValue: 8) }
  @inlinable package static var cursors: FrameKind { FrameKind(rawValue: 9) }
  /// An entry with records of named logs (`PartHeader`). Before them it may have records of the default log or, from
  /// feature level 4 on, what an entry of the kind `logs` has.
  @inlinable package static var parts: FrameKind { FrameKind(rawValue: 10) }
  /// An entry that creates, changes or deletes named logs.
  @inlinable package static var logs: FrameKind { FrameKind(rawValue: 11) }
  /// An entry that changes consumer groups. If the change comes with records, the entry has the kind `parts`.
  @inlinable package static var groups: FrameKind { FrameKind(rawValue: 12) }

  package var hasRecords: Bool { self == .data || self == .parts }

  /// Whether this version knows the kind.
  package var isKnown: Bool {
    switch self {
    case .data, .noOperation, .configuration, .logStart, .producers, .settings, .level, .cursors,
      .parts, .logs, .groups:
      true
    default: false
    }
  }
}

/// The header of a frame (one log entry on disk): 96 bytes, little-endian. The body follows, then the next frame.
///
///     byte  size  field
///        0     4  magic "DLFR"
///        4     4  header CRC-32C over bytes 8 to 95, which include the body's CRC-32C
///        8     4  body length, at most 16 MiB
///       12     4  body CRC-32C
///       16     1  format, 1
///       17     1  kind
///       18     2  flags: bit 0 = first frame of a write, bit 1 = control bytes follow the default log's records
///       20     4  number of records of the default log
///       24     8  Raft index, counted from 1 without gaps
///       32     8  term; in a standalone log that of the previous entry, at first 1
///       40     8  base offset: offset of the first record; without records, of the next one in the log
///       48     8  commit mark: entries up to this index are never replaced (rule 31)
///       56     8  log time: time of the append, ns since 1970, never decreasing
///       64     8  highest record timestamp of the log up to this frame, ns since 1970
///       72     8  producer id, 0 = none
///       80     8  base sequence: the producer's sequence number of the first record; with flag bit 1, the control bytes' length
///       88     4  producer epoch
///       92     4  length of the parts, which end the body, with those control bytes; 0 unless kind is parts
///
/// The flag "first frame of a write" distinguishes damage from a torn write, which a power failure has interrupted
/// before it was acknowledged. A write starts only when the previous write is durable. An invalid frame is therefore
/// damage if a later frame has the flag, and may otherwise be a torn write. The flag may differ between servers.
package struct FrameHeader: Sendable, Equatable {
  package static let size = 96
  package static let magic: UInt32 = 0x5246_4C44
  package static let format: UInt8 = 1
  package static let maxBodyBytes = 16 << 20
  static let startsWriteFlag: UInt16 = 1
  static let lateControlFlag: UInt16 = 2

  package var kind = FrameKind.data
  package var flags: UInt16 = 0
  package var bodyLength: UInt32 = 0
  package var bodyChecksum: UInt32 = 0
  package var recordCount: UInt32 = 0
  package var index: UInt64 = 0
  package var term: UInt64 = 0
  package var baseOffset: UInt64 = 0
  package var commitMark: UInt64 = 0
  package var logTime: UInt64 = 0
  package var maxTimestamp: UInt64 = 0
  package var producerID: UInt64 = 0
  package var baseSequence: UInt64 = 0
  package var producerEpoch: UInt32 = 0
  package var partsLength: UInt32 = 0

  package init() {}

  /// Size of header and body in bytes.
  package var frameBytes: Int { FrameHeader.size + Int(bodyLength) }
  /// Size of the body without its parts.
  var recordBytes: Int { Int(bodyLength) - Int(partsLength) }
  /// Where the first part begins in the body.
  var partsStart: Int {
    guard flags & Self.lateControlFlag != 0 else { return recordBytes }
    return recordBytes + Int(min(baseSequence, UInt64(partsLength)))
  }
  /// The bytes of the body that are no records: after those of the default log, and before the parts.
  package var controlRange: Range<Int> { (recordCount == 0 ? 0 : recordBytes)..<partsStart }
  package var controlBytes: Int { controlRange.count }
  package var nextOffset: UInt64 { baseOffset &+ UInt64(recordCount) }
  package var offsets: Range<UInt64> { baseOffset..<nextOffset }
  package var startsWrite: Bool { flags & FrameHeader.startsWriteFlag != 0 }

  /// Why bytes are not a valid frame header.
  enum Flaw: Error, Equatable {
    case notAFrame
    case checksum
    case format(UInt8)
    case bodyTooLong(UInt32)
    case impossibleCount

    var text: String {
      switch self {
      case .notAFrame: "no frame starts here"
      case .checksum: "the checksum of the frame header is wrong"
      case .format(let format): "the frame has the unknown format \(format)"
      case .bodyTooLong(let length): "the frame has the impossible body length \(length)"
      case .impossibleCount: "an index, offset or term in the frame header is out of range"
      }
    }
  }

  /// Parses and verifies the 96 bytes at `bytes`.
  init(checking bytes: UnsafeRawPointer) throws(Flaw) {
    guard bytes.little32(0) == FrameHeader.magic else { throw .notAFrame }
    let covered = UnsafeRawBufferPointer(start: bytes + 8, count: FrameHeader.size - 8)
    guard CRC32C.checksum(covered) == bytes.little32(4) else { throw .checksum }
    let format = bytes.load(fromByteOffset: 16, as: UInt8.self)
    guard format == FrameHeader.format else { throw .format(format) }
    self.init(verified: bytes)
    guard bodyLength <= FrameHeader.maxBodyBytes else { throw .bodyTooLong(bodyLength) }
    guard partsLength <= bodyLength else { throw .bodyTooLong(partsLength) }
    guard max(max(index, term), max(baseOffset, commitMark)) < CountLimit.end else {
      throw .impossibleCount
    }
  }

  /// What is wrong with the body of the frame at `bytes`, which has this header; nil if the body is valid.
  func flaw(ofFrame bytes: UnsafeRawBufferPointer) -> String? {
    guard bytes.count >= frameBytes else { return "the frame body is truncated" }
    let body = UnsafeRawBufferPointer(rebasing: bytes[FrameHeader.size..<frameBytes])
    return CRC32C.checksum(body) == bodyChecksum ? nil : "the checksum of the frame body is wrong"
  }

  /// Parses the 96 bytes at `bytes`, which were verified earlier.
  init(verified bytes: UnsafeRawPointer) {
    bodyLength = bytes.little32(8)
    bodyChecksum = bytes.little32(12)
    kind = FrameKind(rawValue: bytes.load(fromByteOffset: 17, as: UInt8.self))
    flags = bytes.little16(18)
    recordCount = bytes.little32(20)
    index = bytes.little64(24)
    term = bytes.little64(32)
    baseOffset = bytes.little64(40)
    commitMark = bytes.little64(48)
    logTime = bytes.little64(56)
    maxTimestamp = bytes.little64(64)
    producerID = bytes.little64(72)
    baseSequence = bytes.little64(80)
    producerEpoch = bytes.little32(88)
    partsLength = bytes.little32(92)
  }

  /// Writes the header's 96 bytes, including its checksum.
  func write(to bytes: UnsafeMutableRawPointer) {
    bytes.store32(FrameHeader.magic, 0)
    bytes.store32(bodyLength, 8)
    bytes.store32(bodyChecksum, 12)
    bytes.storeBytes(of: FrameHeader.format, toByteOffset: 16, as: UInt8.self)
    bytes.storeBytes(of: kind.rawValue, toByteOffset: 17, as: UInt8.self)
    bytes.store16(flags, 18)
    bytes.store32(recordCount, 20)
    bytes.store64(index, 24)
    bytes.store64(term, 32)
    bytes.store64(baseOffset, 40)
    bytes.store64(commitMark, 48)
    bytes.store64(logTime, 56)
    bytes.store64(maxTimestamp, 64)
    bytes.store64(producerID, 72)
    bytes.store64(baseSequence, 80)
    bytes.store32(producerEpoch, 88)
    bytes.store32(partsLength, 92)
    FrameHeader.seal(bytes)
  }

  /// Sets or clears the flag "first frame of a write" in the finished frame at `bytes`. The flag may still have another
  /// value from a failed attempt to write the frame.
  @inline(__always)
  static func setStartsWrite(_ starts: Bool, _ bytes: UnsafeMutableRawPointer) {
    let old = UnsafeRawPointer(bytes).little16(18)
    let new = starts ? old | startsWriteFlag : old & ~startsWriteFlag
    guard new != old else { return }
    // Verify the old checksum first: a new one would hide bytes that were corrupted in memory.
    let covered = UnsafeRawBufferPointer(start: bytes + 8, count: size - 8)
    precondition(
      CRC32C.checksum(covered) == UnsafeRawPointer(bytes).little32(4),
      "a frame about to be written was damaged in memory")
    bytes.store16(new, 18)
    seal(bytes)
  }

  private static func seal(_ bytes: UnsafeMutableRawPointer) {
    let covered = UnsafeRawBufferPointer(start: bytes + 8, count: size - 8)
    bytes.store32(CRC32C.checksum(covered), 4)
  }
}
