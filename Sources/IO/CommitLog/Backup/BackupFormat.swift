/// The header of a backup, which is the stream that `CommitLog.backup` writes and `CommitLog.restore` reads.
///
/// A backup consists of this header, chunks in order, and a last chunk with the trailer. Checksums cover every byte.
/// Numbers are little-endian; ids have their most significant byte first.
///
///     header, 128 bytes
///     byte  size  field
///        0     4  magic "DLIM"
///        4     4  CRC-32C over bytes 8 to 127
///        8     2  format, 4; 3 without packs, 2 also without a state, 1 if the feature level is 0
///       10     4  feature level of the folder
///       14     2  reserved, 0
///       16    16  cluster id
///       32    16  log instance id
///       48     8  base offset: offset of the first frame's first record
///       56     8  first Raft index
///       64     8  term of the entry before the first one, 0 = none
///       72     8  start offset: the lowest readable offset, inside the first frame
///       80     8  next offset after the last frame
///       88     8  next Raft index after the last frame
///       96     8  term of the last entry
///      104     8  log time of the last entry, ns since 1970
///      112     8  highest record timestamp up to the last entry, ns since 1970
///      120     8  size of the state
///
///     chunk: 16 bytes, followed by the payload
///        0     4  payload length; 0 = the last chunk
///        4     4  CRC-32C over length, sequence number and payload
///        8     8  sequence number, from 0
///
///     trailer: follows the last chunk's 16 bytes; the chunk's checksum covers it
///        0     8  total size of all payloads in bytes
///        8     8  number of frames
///
/// The concatenated payloads are the state, then the log's frames as stored on disk (`FrameHeader`). Only the backup of a
/// cluster with named logs has a state: the replicated state before the first frame, without which they cannot be read.
///
/// Later formats must keep the header's size and first 88 bytes, the chunks and the trailer: older clients verify those.
struct BackupHeader: Equatable, Sendable {
  static let size = 128
  static let format: UInt16 = 4
  private static let magic: UInt32 = 0x4D49_4C44
  static let chunkHeaderBytes = 16
  static let trailerBytes = 16
  /// Maximum payload size of one chunk in bytes. A reader must be able to buffer this much.
  static let maxChunkBytes = 1 << 20

  var clusterID: UniqueID
  var logInstanceID: UniqueID
  var baseOffset: UInt64
  var firstIndex: UInt64
  var termBefore: UInt64
  var startOffset: UInt64
  var nextOffset: UInt64
  var nextIndex: UInt64
  var lastTerm: UInt64
  var lastLogTime: UInt64
  var maxTimestamp: UInt64
  var featureLevel: UInt32
  var stateBytes: UInt64 = 0
  /// Whether the pieces (`Piece`) of the earlier entries stand between the state and the frames.
  var hasPacks = false
  /// Set if only a later version can read the payloads.
  private(set) var unsupported: CommitLogError?

  var encoded: [UInt8] {
    var covered = LittleEndianWriter()
    covered.add(hasPacks ? BackupHeader.format : stateBytes > 0 ? 3 : featureLevel == 0 ? 1 : 2)
    covered.add(featureLevel)
    covered.add(UInt16(0))
    covered.add(clusterID)
    covered.add(logInstanceID)
    for number in [
      baseOffset, firstIndex, termBefore, startOffset, nextOffset, nextIndex, lastTerm,
      lastLogTime, maxTimestamp, stateBytes,
    ] { covered.add(number) }
    var start = LittleEndianWriter()
    start.add(BackupHeader.magic)
    start.add(CRC32C.checksum(covered.bytes))
    return start.bytes + covered.bytes
  }

  /// Parses and verifies the header of the backup `file`.
  init(checking bytes: [UInt8], file: String) throws(CommitLogError) {
    func damaged(_ what: String) -> CommitLogError {
      .corrupt(file: file, position: 0, offset: 0, what: what)
    }
    guard bytes.count == BackupHeader.size else {
      throw damaged("the file is shorter than the header of a backup")
    }
    var reader = LittleEndianReader(bytes[...])
    guard reader.number(UInt32.self) == BackupHeader.magic else {
      throw damaged("the file is not a backup of a log")
    }
    let sum: UInt32 = reader.number()
    guard CRC32C.checksum(Array(bytes[8...])) == sum else {
      throw damaged("the checksum of the header is wrong")
    }
    let format: UInt16 = reader.number()
    hasPacks = format == 4
    featureLevel = reader.number()
    _ = reader.number(UInt16.self)
    clusterID = reader.id()
    logInstanceID = reader.id()
    baseOffset = reader.number()
    firstIndex = reader.number()
    termBefore = reader.number()
    startOffset = reader.number()
    nextOffset = reader.number()
    nextIndex = reader.number()
    lastTerm = reader.number()
    lastLogTime = reader.number()
    maxTimestamp = reader.number()
    stateBytes = reader.number()
    if !(1...BackupHeader.format).contains(format) {
      unsupported = .unsupportedFormat(
        file: file, found: Int(format), supported: Int(BackupHeader.format))
    } else if featureLevel > FeatureLevel.current {
      unsupported = .laterVersion(what: file, level: featureLevel)
    }
    if unsupported != nil, startOffset <= nextOffset { return }
    guard stateBytes <= 3 << 30, firstIndex >= 1, firstIndex <= nextIndex,
      hasPacks ? firstIndex > 1 : baseOffset <= startOffset,
      startOffset <= nextOffset,
      max(max(nextIndex, nextOffset), max(termBefore, lastTerm)) < CountLimit.end
    else { throw damaged("the offsets, indexes or terms in the header are inconsistent") }
  }

  init(_ identity: LogIdentity, tail: LogTail, startOffset: UInt64, featureLevel: UInt32) {
    self.featureLevel = featureLevel
    clusterID = identity.clusterID
    logInstanceID = identity.logInstanceID
    baseOffset = tail.nextOffset
    firstIndex = tail.nextIndex
    termBefore = tail.lastTerm
    self.startOffset = startOffset
    nextOffset = tail.nextOffset
    nextIndex = tail.nextIndex
    lastTerm = tail.lastTerm
    lastLogTime = tail.lastLogTime
    maxTimestamp = tail.maxTimestamp
  }

  /// The 16-byte header of a chunk. For the last chunk, `length` is 0 and `payload` is the trailer.
  static func chunkHeader(
    length: Int, sequence: UInt64, payload: UnsafeRawBufferPointer
  ) -> [UInt8] {
    var header = LittleEndianWriter()
    header.add(UInt32(length))
    header.add(checksum(length: UInt32(length), sequence: sequence, payload))
    header.add(sequence)
    return header.bytes
  }

  static func checksum(
    length: UInt32, sequence: UInt64, _ payload: UnsafeRawBufferPointer
  ) -> UInt32 {
    var numbers = LittleEndianWriter()
    numbers.add(length)
    numbers.add(sequence)
    return CRC32C.checksum(payload, continuing: CRC32C.checksum(numbers.bytes))
  }
}

/// The contents of a backup.
public struct BackupSummary: Sendable, Equatable {
  /// The offsets of the records in the backup.
  public var offsets: Range<UInt64>
  /// Number of log entries in the backup: batches of records, and control entries.
  public var frames: UInt64
  /// Number of records of named logs in the backup. Includes removed ones that were still on disk.
  public var namedRecords: UInt64 = 0
  /// Size of the backup in bytes.
  public var bytes: UInt64
  /// Id of the cluster that the backup was taken from, as a UUID.
  public var clusterID: String
}
