/// Upper limit for offsets, indexes, terms and sequence numbers. No log reaches it, and sums of smaller numbers do not
/// overflow. A larger number in a file is damage, even if the checksum is correct.
enum CountLimit {
  static let end: UInt64 = 1 << 62
}

/// The header of a store file: its first 64 bytes. Numbers are little-endian, ids big-endian.
///
///     byte  size  field
///        0     2  magic "DL"
///        2     2  format, 1
///        4     4  CRC-32C over bytes 0 to 3 and 8 to 63
///        8    16  cluster id when the segment was created; `distlogd recover` does not change it
///       24    16  log instance id
///       40     8  base offset: offset of the segment's first record
///       48     8  Raft index of the segment's first entry
///       56     8  term of the previous entry, 0 = none
struct SegmentHeader: Equatable, Sendable {
  static let size = 64
  private static let magic: UInt16 = 0x4C44
  static let format: UInt16 = 1

  var clusterID: UniqueID
  var logInstanceID: UniqueID
  var baseOffset: UInt64
  var firstIndex: UInt64
  var termBefore: UInt64

  var encoded: [UInt8] {
    var start = LittleEndianWriter()
    start.add(SegmentHeader.magic)
    start.add(SegmentHeader.format)
    var rest = LittleEndianWriter()
    rest.add(clusterID)
    rest.add(logInstanceID)
    rest.add(baseOffset)
    rest.add(firstIndex)
    rest.add(termBefore)
    let sum = CRC32C.checksum(start.bytes + rest.bytes)
    start.add(sum)
    return start.bytes + rest.bytes
  }

  /// Parses and verifies the header of `file`. Throws `foreign` if the header has another log id than `identity`.
  init(
    checking bytes: [UInt8], file: String, identity: LogIdentity?
  ) throws(CommitLogError) {
    func damaged(_ what: String) -> CommitLogError {
      .corrupt(file: file, position: 0, offset: 0, what: what)
    }
    guard bytes.count == SegmentHeader.size else {
      throw damaged("the segment header is truncated")
    }
    var reader = LittleEndianReader(bytes[...])
    guard reader.number(UInt16.self) == SegmentHeader.magic else {
      throw damaged("the file does not start with a segment header")
    }
    let format = reader.number(UInt16.self)
    let sum = reader.number(UInt32.self)
    guard CRC32C.checksum(Array(bytes[..<4] + bytes[8...])) == sum else {
      throw damaged("the checksum of the segment header is wrong")
    }
    guard format == SegmentHeader.format else {
      throw .unsupportedFormat(
        file: file, found: Int(format), supported: Int(SegmentHeader.format))
    }
    clusterID = reader.id()
    logInstanceID = reader.id()
    if let identity {
      // Do not compare the cluster id: `distlogd recover` gives an existing log a new one.
      guard logInstanceID == identity.logInstanceID else {
        throw .foreign(
          file: file, expected: "\(identity.logInstanceID)", found: "\(logInstanceID)")
      }
    }
    baseOffset = reader.number()
    firstIndex = reader.number()
    termBefore = reader.number()
    guard firstIndex >= 1, max(baseOffset, firstIndex, termBefore) < CountLimit.end else {
      throw damaged("impossible offset \(baseOffset), index \(firstIndex) or term \(termBefore)")
    }
  }

  init(identity: LogIdentity, baseOffset: UInt64, firstIndex: UInt64, termBefore: UInt64) {
    clusterID = identity.clusterID
    logInstanceID = identity.logInstanceID
    self.baseOffset = baseOffset
    self.firstIndex = firstIndex
    self.termBefore = termBefore
  }
}

extension SegmentHeader {
  /// The ids of a data folder whose identity file is lost; nil if no store is readable. They come from the first
  /// readable store and the file `formation`. Without that file, the storage id is a new one.
  static func ids<D: Disk>(_ disk: D, in folder: String) throws(CommitLogError) -> LogIdentity? {
    for name in try disk.names(in: folder) where name.hasSuffix(".store") {
      let path = folder + "/" + name
      let file = try disk.open(path)
      let count = Int(min(try file.size(), UInt64(size)))
      let bytes = try file.readBytes(count, at: 0)
      if let header = try? SegmentHeader(checking: bytes, file: path, identity: nil) {
        let formation = folder + "/../../formation"
        return LogIdentity(
          clusterID: try bootstrapID("cluster", disk, formation) ?? header.clusterID,
          storageID: try bootstrapID("storage", disk, formation) ?? .random(),
          logInstanceID: header.logInstanceID)
      }
    }
    return nil
  }

  /// Reads the id `name` from the file `formation` of a cluster member; nil if there is no such file.
  private static func bootstrapID<D: Disk>(
    _ name: String, _ disk: D, _ path: String
  ) throws(CommitLogError) -> UniqueID? {
    guard disk.exists(path) else { return nil }
    let file = try disk.open(path)
    let text = String(
      decoding: try file.readBytes(Int(min(try file.size(), 64 << 10)), at: 0), as: UTF8.self)
    let line = text.split(separator: "\n").first { $0.hasPrefix(name + " ") }
    return line.flatMap { UniqueID(String($0.dropFirst(name.count + 1))) }
  }
}
