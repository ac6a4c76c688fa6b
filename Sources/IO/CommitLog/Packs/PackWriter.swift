/// Writes one pack under a temporary name. `LogEngine.install` makes it part of the log.
package final class PackWriter<D: Disk> {
  /// A sync after so many bytes, so that a sync of the log never waits for more.
  private static var syncBytes: UInt64 { 1 << 20 }

  private let engine: LogEngine<D>
  private let file: D.File
  private(set) var header: PackHeader
  private var rows: [UInt8] = []
  private var defaultRows: [UInt8] = []
  private var synced: UInt64 = 0

  /// - Parameters:
  ///   - name: tells this draft from others that are written at the same time.
  ///   - bytes: the size of the pack, if it frees more than that. Such a pack gets a file of the reserve on a full disk.
  package init(_ engine: LogEngine<D>, from index: UInt64, name: String, bytes: UInt64? = nil)
    throws(CommitLogError)
  {
    self.engine = engine
    let path = "\(engine.folder)/\(name).pack.new"
    if let size = bytes.map({ $0 + UInt64(PackHeader.size) }) {
      file = try engine.reserve.create(
        path, bytes: size)
    } else {
      file = try engine.disk.create(path)
    }
    header = PackHeader(firstIndex: index, lastIndex: index - 1)
  }

  package var firstIndex: UInt64 { header.firstIndex }
  /// The entry with which the next pieces must begin.
  package var nextIndex: UInt64 { header.lastIndex + 1 }
  /// Whether the pack is as large as a segment.
  package var isFull: Bool { header.fileBytes >= UInt64(engine.options.segmentBytes) }

  /// Verifies and appends pieces. Returns false, and changes nothing, if they are invalid or do not come next.
  package func add(_ pieces: Pieces) throws(CommitLogError) -> Bool {
    var (new, newRows, newDefaultRows) = (header, [UInt8](), [UInt8]())
    var last: (index: UInt64, position: UInt32) = (0, 0)
    let areValid = pieces.allSatisfy { piece, bytes in
      let part = piece.part
      guard pieces.indexes.contains(piece.index), last < (piece.index, part.position),
        part.log != 0 || part.baseOffset >= new.defaultEnd, piece.isWhole(in: bytes)
      else { return false }
      last = (piece.index, part.position)
      PackRow(key: piece.index, place: new.end, position: part.position).write(to: &newRows)
      if new.count == 0 { new.firstKept = piece.index }
      if part.log == 0 {
        PackRow(key: part.endOffset, place: new.end, position: 0).write(to: &newDefaultRows)
        if new.defaultCount == 0 { new.defaultStart = part.baseOffset }
        new.defaultCount += 1
        // As much as the frame had: limits on size must not count less after packing.
        new.defaultBytes += UInt64(FrameHeader.size + Int(part.length) - part.recordsStart)
        new.defaultEnd = part.endOffset
      }
      new.count += 1
      new.end += UInt64(piece.bytes)
      return true
    }
    guard areValid, pieces.indexes.lowerBound == nextIndex,
      max(pieces.indexes.upperBound, pieces.asOfIndex) < CountLimit.end
    else { return false }
    if !pieces.bytes.isEmpty { try file.write(pieces.bytes, at: header.end) }
    if new.end - synced >= Self.syncBytes {
      try file.sync()
      synced = new.end
    }
    new.lastIndex = pieces.indexes.upperBound
    new.asOfIndex = max(new.asOfIndex, pieces.asOfIndex)
    header = new
    rows += newRows
    defaultRows += newDefaultRows
    return true
  }

  /// Appends the wanted records of the next entries, up to the entry `last`.
  /// - Parameter asOfIndex: the entry as of which `isWanted` decides.
  package func add(
    through last: UInt64, of reader: PieceReader<D>, asOfIndex: UInt64 = 0,
    where isWanted: (PartHeader) -> Bool
  ) throws(CommitLogError) {
    while nextIndex <= last {
      let pieces = try reader.read(nextIndex...last, asOfIndex: asOfIndex, where: isWanted)
      guard try add(pieces) else {
        throw .corrupt(
          file: engine.folder, position: 0, offset: 0,
          what: "the records of the entries \(pieces.indexes) are not in order")
      }
    }
  }

  /// Completes the file, syncs it, and verifies it by reading it back.
  package func finish() throws(CommitLogError) {
    let log = engine.identity.logInstanceID
    if !rows.isEmpty { try file.write(rows + defaultRows, at: header.end) }
    try file.write(header.encoded(for: log), at: 0)
    if try file.size() > header.fileBytes { try file.truncate(to: header.fileBytes) }
    try file.sync()
    file.dropCache()
    try Pack(try PackHeader(of: file, log: log), file).check()
  }

  /// Gives back the space of a pack that will not be installed. What is left after an error goes at the next start.
  package func discard() {
    if engine.disk.exists(file.path) { try? engine.reserve.remove(file.path) }
  }

  var path: String { file.path }
}
