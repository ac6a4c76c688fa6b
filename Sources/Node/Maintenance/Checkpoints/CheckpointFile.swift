import ClusterProtocol
package import LogState
import Raft
package import CommitLog
import Protobuf

/// A checkpoint: a file with the replicated state after one log entry. The file holds two copies of the state in
/// separate disk sectors, and one intact copy is enough. Each write replaces the whole file.
///
///     byte  size  field of a copy
///        0     4  magic "DLCP"
///        4     4  CRC-32C over the rest of the copy
///        8     4  format, 2
///       12     4  length of the body
///       16        a raft.v1.Checkpoint
///
/// The second copy begins in the middle of the file, at a multiple of 4096 bytes. A file of format 1 has one copy.
package struct CheckpointFile<D: Disk> {
  private static var magic: UInt32 { 0x5043_4C44 }
  private static var format: UInt32 { 2 }
  private static var headerBytes: Int { 16 }
  private static var sectorBytes: Int { 4096 }
  /// Number of bytes read at a time.
  private static var pieceBytes: UInt64 { 1 << 20 }

  private let folder: String
  let path: String
  private let disk: D

  init(_ name: String, in folder: String, disk: D) {
    self.folder = folder
    self.disk = disk
    path = folder + "/" + name
  }

  /// The size of the file; 0 if it cannot be opened.
  var bytes: UInt64 { disk.exists(path) ? (try? disk.open(path).size()) ?? 0 : 0 }

  func modificationTime() throws(CommitLogError) -> UInt64 {
    try disk.open(path).modificationTime()
  }

  /// The saved state; nil if the file does not exist. If one copy is damaged, rewrites the file from the other.
  package func read() throws(CommitLogError) -> ReplicatedState? {
    guard disk.exists(path) else { return nil }
    let file = try disk.open(path)
    file.dropCache()
    let size = try file.size()
    var good: [UInt8]?
    var isIntact = true
    for position in [0, size / 2] {
      var body: [UInt8] = []
      do throws(CommitLogError) {
        try readCopy(in: file, at: position, of: size) { if good == nil { body += $0 } }
        good = good ?? body
      } catch {
        guard error.isDamage else { throw error }
        isIntact = false
      }
    }
    guard let good else {
      throw damaged(0, "both copies are damaged; \(CommitLogError.remedy)")
    }
    let state: ReplicatedState
    do {
      state = try ReplicatedState(serialized: good)
    } catch {
      throw damaged(0, "the checkpoint cannot be parsed: \(error)")
    }
    if !isIntact {
      do throws(CommitLogError) {
        try write(serialized: good)
      } catch {
        // If the repair fails, the old file is still there, and its intact copy is enough.
      }
    }
    return state
  }

  /// Verifies both copies on disk without loading the whole state into memory. Returns the last log entry that the
  /// state includes; nil if the file does not exist.
  func positionIfIntact() throws(CommitLogError) -> LogPosition? {
    guard disk.exists(path) else { return nil }
    let file = try disk.open(path)
    file.dropCache()
    let size = try file.size()
    var position: LogPosition?
    for start in [0, size / 2] {
      try readCopy(in: file, at: start, of: size) { piece in
        position = position ?? Checkpoint.position(from: piece)
      }
    }
    return position
  }

  /// Reads the copy at byte `position`, passes its body to `take` in pieces, and verifies its checksum.
  ///
  /// - Returns: the checksum.
  @discardableResult
  private func readCopy(
    in file: D.File, at position: UInt64, of size: UInt64, _ take: ([UInt8]) -> Void = { _ in }
  ) throws(CommitLogError) -> UInt32 {
    let start = position + UInt64(Self.headerBytes)
    guard start <= size else { throw damaged(position, "the file is incomplete") }
    let header = try file.readBytes(Self.headerBytes, at: position)
    var reader = LittleEndianReader(header[...])
    let magic: UInt32 = reader.number()
    let checksum: UInt32 = reader.number()
    let format: UInt32 = reader.number()
    let length: UInt32 = reader.number()
    guard magic == Self.magic, UInt64(length) <= size - start else {
      throw damaged(position, "the checkpoint's header is invalid")
    }
    var sum = CRC32C.checksum(Array(header[8...]))
    let end = start + UInt64(length)
    for place in stride(from: start, to: end, by: Int(Self.pieceBytes)) {
      let piece = try file.readBytes(Int(min(Self.pieceBytes, end - place)), at: place)
      sum = CRC32C.checksum(piece, continuing: sum)
      take(piece)
    }
    guard checksum == sum else { throw damaged(position, "wrong checksum") }
    guard format <= Self.format else {
      throw .unsupportedFormat(file: path, found: Int(format), supported: Int(Self.format))
    }
    return checksum
  }

  /// Writes the file and verifies it by reading it back; durable on return.
  package func write(_ state: ReplicatedState) throws(CommitLogError) {
    try write(serialized: state.serialized())
  }

  package static func size(ofBody bytes: Int) -> UInt64 {
    UInt64(2 * ((headerBytes + bytes + sectorBytes - 1) / sectorBytes * sectorBytes))
  }

  /// - Parameter reserve: provides the file if the disk is full.
  package func write(serialized body: [UInt8], using reserve: Reserve<D>? = nil)
    throws(CommitLogError)
  {
    var covered = LittleEndianWriter()
    covered.add(Self.format)
    covered.add(UInt32(body.count))
    let checksum = CRC32C.checksum(body, continuing: CRC32C.checksum(covered.bytes))
    var header = LittleEndianWriter()
    header.add(Self.magic)
    header.add(checksum)
    let copy = header.bytes + covered.bytes + body
    let distance = Self.size(ofBody: body.count) / 2
    let new = path + ".new"
    let file: D.File
    if let reserve {
      file = try reserve.create(new, bytes: 2 * distance, isCheckpoint: true)
    } else {
      file = try disk.create(new, bytes: 2 * distance)
    }
    let positions = [0, distance]
    for position in positions { try file.write(copy, at: position) }
    try file.sync()
    file.dropCache()
    for position in positions {
      guard try readCopy(in: file, at: position, of: 2 * distance) == checksum else {
        throw damaged(position, "the data read back differs from the data written")
      }
    }
    try disk.rename(new, to: path)
    try disk.syncFolder(folder)
  }

  /// Removes the file. The removal is durable once the caller has synced the folder.
  func remove() throws(CommitLogError) {
    if disk.exists(path) { try disk.remove(path) }
  }

  private func damaged(_ position: UInt64, _ what: String) -> CommitLogError {
    .corrupt(file: path, position: position, offset: 0, what: what)
  }
}

extension CommitLogError {
  /// Whether this error means that data on disk is damaged: it cannot be read, or its content is invalid.
  package var isDamage: Bool {
    switch self {
    case .corrupt, .io: true
    default: false
    }
  }
}

extension Checkpoint {
  /// The last log entry that a checkpoint includes. `bytes` may be just the first bytes of the checkpoint.
  fileprivate static func position(from bytes: [UInt8]) -> LogPosition? {
    let first = bytes.prefix(2 * (1 + Varint.maxSize))
    var position = LogPosition.start
    return first.withUnsafeBytes { bytes in
      var reader = WireReader(bytes)
      while let tag = try? reader.next() {
        switch tag {
        case .varint(1): position.index = (try? reader.varint()) ?? 0
        case .varint(2): position.term = (try? reader.varint()) ?? 0
        default: return position
        }
      }
      return position
    }
  }
}
