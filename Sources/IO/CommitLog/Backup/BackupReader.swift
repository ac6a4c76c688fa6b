/// Reads a backup from start to end, verifies it, and passes on its frames. Needs memory for the largest frame and one
/// chunk.
struct BackupReader {
  /// Reads the next bytes of the backup into the front of the buffer. Returns their number, 0 at the end.
  typealias Source = (UnsafeMutableRawBufferPointer) throws -> Int

  let file: String
  let header: BackupHeader
  /// Number of bytes read so far.
  private(set) var position: UInt64 = 0
  private(set) var frames: UInt64 = 0
  /// End of a log that consists of the frames read so far.
  private(set) var tail: LogTail
  /// The replicated state in the backup, as far as it was read; empty if there is none.
  private(set) var state: [UInt8] = []
  private var namedRecords: UInt64 = 0
  /// Where the last piece was in the log.
  private var lastPiece: (index: UInt64, position: UInt32) = (0, 0)
  private var sequence: UInt64 = 0
  private var payloadBytes: UInt64 = 0
  private var pending: [UInt8] = []

  /// - Parameter file: the backup's name in error messages.
  /// - Parameter acceptsLater: of a later version's backup, `run` then verifies the chunks, and passes on nothing.
  init(_ file: String, acceptsLater: Bool = false, _ source: Source) throws {
    self.file = file
    let bytes = try BackupReader.bytes(BackupHeader.size, source)
    header = try BackupHeader(checking: bytes, file: file)
    if let error = header.unsupported, !acceptsLater { throw error }
    position = UInt64(bytes.count)
    tail = LogTail()
    tail.nextOffset = header.baseOffset
    tail.nextIndex = header.firstIndex
    tail.lastTerm = header.termBefore
  }

  /// Reads the rest of the backup and calls `frame` for each frame. Returns after verifying the trailer.
  /// - Parameter packed: called for each piece of the entries before the first frame.
  mutating func run(
    _ source: Source, packed: (Piece, UnsafeRawBufferPointer) throws -> Void = { _, _ in },
    frame: (FrameHeader, UnsafeRawBufferPointer) throws -> Void
  ) throws -> BackupSummary {
    while try readChunk(source) {
      if try takePieces(packed) { try takeFrames(frame) }
    }
    guard try BackupReader.bytes(1, source).isEmpty else {
      throw damaged("there are extra bytes after the end of the backup")
    }
    return BackupSummary(
      offsets: header.startOffset..<header.nextOffset, frames: frames, namedRecords: namedRecords,
      bytes: position,
      clusterID: "\(header.clusterID)")
  }

  private func damaged(_ what: String) -> CommitLogError {
    .corrupt(file: file, position: position, offset: tail.nextOffset, what: what)
  }

  /// Reads `count` bytes, or fewer at the end of the backup.
  private static func bytes(_ count: Int, _ source: Source) throws -> [UInt8] {
    var bytes = [UInt8](repeating: 0, count: count)
    var filled = 0
    try bytes.withUnsafeMutableBytes { buffer in
      while filled < count {
        let got = try source(UnsafeMutableRawBufferPointer(rebasing: buffer[filled...]))
        guard got > 0 else { return }
        precondition(got <= count - filled, "the source returned more bytes than requested")
        filled += got
      }
    }
    return Array(bytes.prefix(filled))
  }

  /// Reads the next chunk and adds its payload to `pending`. For the last chunk, verifies the trailer and returns
  /// false.
  private mutating func readChunk(_ source: Source) throws -> Bool {
    let head = try BackupReader.bytes(BackupHeader.chunkHeaderBytes, source)
    guard head.count == BackupHeader.chunkHeaderBytes else {
      throw damaged("the backup is truncated")
    }
    var reader = LittleEndianReader(head[...])
    let length: UInt32 = reader.number()
    let sum: UInt32 = reader.number()
    let number: UInt64 = reader.number()
    guard length <= UInt32(BackupHeader.maxChunkBytes) else {
      throw damaged("a chunk has the impossible length \(length)")
    }
    let count = length == 0 ? BackupHeader.trailerBytes : Int(length)
    let payload = try BackupReader.bytes(count, source)
    guard payload.count == count else { throw damaged("the backup is truncated") }
    let found = payload.withUnsafeBytes {
      BackupHeader.checksum(length: length, sequence: number, $0)
    }
    guard found == sum else { throw damaged("the checksum of a chunk is wrong") }
    guard number == sequence else {
      throw damaged("found chunk \(number) instead of chunk \(sequence)")
    }
    position += UInt64(head.count + count)
    sequence += 1
    if length == 0 {
      try checkTrailer(payload)
      return false
    }
    payloadBytes += UInt64(count)
    guard header.unsupported == nil else { return true }
    let ofState = min(count, Int(header.stateBytes) - state.count)
    state += payload[..<ofState]
    pending += payload[ofState...]
    return true
  }

  /// Returns whether frames may come next.
  private mutating func takePieces(_ body: (Piece, UnsafeRawBufferPointer) throws -> Void) throws
    -> Bool
  {
    guard header.hasPacks, frames == 0 else { return true }
    let all = pending
    return try all.withUnsafeBytes { bytes in
      var rest = bytes
      defer { if rest.count < bytes.count { pending = Array(rest) } }
      while Piece.begins(rest) {
        guard let piece = Piece(checking: rest) else {
          if rest.count < Piece.maxHeaderBytes { return false }
          throw damaged("the header of packed records is damaged")
        }
        guard piece.bytes <= rest.count else { return false }
        guard lastPiece < (piece.index, piece.part.position),
          (1..<header.firstIndex).contains(piece.index),
          piece.isWhole(in: rest), RecordFormat.flaw(of: piece.part, piece.content(in: rest)) == nil
        else { throw damaged("the packed records of entry \(piece.index) are invalid") }
        try body(piece, UnsafeRawBufferPointer(rebasing: rest[..<piece.bytes]))
        lastPiece = (piece.index, piece.part.position)
        if piece.part.log != 0 { namedRecords += UInt64(piece.part.storedCount) }
        rest = UnsafeRawBufferPointer(rebasing: rest[piece.bytes...])
      }
      return true
    }
  }

  private mutating func takeFrames(
    _ frame: (FrameHeader, UnsafeRawBufferPointer) throws -> Void
  ) throws {
    var used = 0
    try pending.withUnsafeBytes { bytes in
      while bytes.count - used >= FrameHeader.size, let base = bytes.baseAddress {
        let header: FrameHeader
        do throws(FrameHeader.Flaw) {
          header = try FrameHeader(checking: base + used)
        } catch {
          throw damaged(error.text)
        }
        guard bytes.count - used >= header.frameBytes else { return }
        let whole = UnsafeRawBufferPointer(rebasing: bytes[used..<used + header.frameBytes])
        try check(header, whole)
        try frame(header, whole)
        tail.advance(past: header)
        namedRecords += header.namedRecords(
          in: UnsafeRawBufferPointer(rebasing: whole[FrameHeader.size...]))
        frames += 1
        used += header.frameBytes
      }
    }
    if used > 0 { pending.removeFirst(used) }
  }

  private func check(_ header: FrameHeader, _ whole: UnsafeRawBufferPointer) throws {
    if let flaw = header.flaw(ofFrame: whole) { throw damaged(flaw) }
    let body = UnsafeRawBufferPointer(rebasing: whole[FrameHeader.size...])
    guard header.index == tail.nextIndex, header.baseOffset == tail.nextOffset,
      header.term >= tail.lastTerm
    else {
      throw damaged(
        "entry \(header.index) at offset \(header.baseOffset) follows entry \(tail.nextIndex - 1)"
          + "; the next offset should be \(tail.nextOffset)")
    }
    // Validate the records, too: a correct checksum only proves that the bytes are those that were written.
    if let flaw = RecordFormat.flaw(of: header, body) { throw damaged(flaw) }
  }

  private mutating func checkTrailer(_ payload: [UInt8]) throws {
    var reader = LittleEndianReader(payload[...])
    let bytes: UInt64 = reader.number()
    let count: UInt64 = reader.number()
    if header.unsupported != nil, bytes == payloadBytes {
      frames = count
      return
    }
    guard bytes == payloadBytes, count == frames, pending.isEmpty, state.count == header.stateBytes
    else {
      throw damaged(
        "the trailer says \(count) frames, \(bytes) bytes; found \(frames), \(payloadBytes)")
    }
    guard tail.nextIndex == header.nextIndex, tail.nextOffset == header.nextOffset,
      frames == 0 || tail.maxTimestamp == header.maxTimestamp && tail.lastTerm == header.lastTerm
    else { throw damaged("the last frame does not match the header") }
  }
}
