/// Lays out the pieces of a pack in one format.
protocol PackEncoder {
  mutating func add(_ piece: Piece, _ bytes: UnsafeRawBufferPointer, _ output: PackOutput)
    throws(CommitLogError)
  mutating func finish(_ header: inout PackHeader, _ output: PackOutput) throws(CommitLogError)
}

/// Buffers what follows the header of a pack.
final class PackOutput {
  /// A sync after so many bytes, so that a sync of the log never waits for more.
  private static let syncBytes: Int = 1 << 20

  var bytes: [UInt8] = []
  var rest: () -> Void = {}
  /// Whether `bytes` keeps the whole pack, with room for its header.
  var isInMemory: Bool = false
  /// Nil if only the size is wanted.
  private let file: (any DiskFile)?
  private var place: UInt64 = UInt64(PackHeader.size)

  init(_ file: (any DiskFile)?) { self.file = file }

  func writeIfFull() throws(CommitLogError) {
    rest()
    guard !isInMemory, bytes.count >= Self.syncBytes else { return }
    try write()
    try file?.sync()
  }

  func write() throws(CommitLogError) {
    if !bytes.isEmpty { try file?.write(bytes, at: place) }
    place += UInt64(bytes.count)
    bytes.removeAll(keepingCapacity: true)
  }
}

/// Writes one pack under a temporary name, in the format of the folder's feature level. `LogEngine.install` makes it part of the log.
package final class PackWriter<D: Disk> {
  private let engine: LogEngine<D>
  private let file: D.File?
  private let output: PackOutput
  private var encoder: any PackEncoder
  private(set) var header: PackHeader
  /// Known after `finish`.
  private(set) var sections: [PackSection] = []

  /// - Parameters:
  ///   - name: tells this draft from others that are written at the same time.
  ///   - bytes: the size of the pack, if it may take a file of the reserve on a full disk. Space must become free through it.
  package convenience init(
    _ engine: LogEngine<D>, from index: UInt64, name: String, bytes: UInt64? = nil,
    prefersReserve: Bool = false
  ) throws(CommitLogError) {
    let path: String = "\(engine.folder)/\(name).pack.new"
    let file: D.File =
      if let bytes {
        try engine.reserve.create(
          path, bytes: bytes + UInt64(PackHeader.size), prefersReserve: prefersReserve)
      } else { try engine.disk.create(path) }
    self.init(engine, from: index, to: file)
  }

  /// For an object, which `finish(as:)` returns.
  /// - Parameter capacity: the most bytes expected. Growing would copy them, and unused pages take no memory.
  package convenience init(inMemory engine: LogEngine<D>, from index: UInt64, capacity: Int = 0) {
    self.init(engine, from: index, to: nil)
    header.isSorted = true
    encoder = SortedEncoder(engine.options, engine.liveLogs)
    output.isInMemory = true
    output.bytes = [UInt8](repeating: 0, count: PackHeader.size)
    output.bytes.reserveCapacity(capacity)
  }

  /// Without a file, the writer only finds the size that the pack would have.
  package init(_ engine: LogEngine<D>, from index: UInt64, to file: D.File?) {
    (self.engine, self.file, output) = (engine, file, PackOutput(file))
    header = PackHeader(
      firstIndex: index, lastIndex: index - 1,
      isSorted: engine.featureLevel >= FeatureLevel.sortedPacks)
    encoder = header.isSorted ? SortedEncoder(engine.options, engine.liveLogs) : LinkedEncoder()
  }

  package var isSorted: Bool { header.isSorted }
  /// After `finish`: the size of the file without its header.
  package var bytes: UInt64 { header.fileBytes - UInt64(PackHeader.size) }
  /// The size so far, without compression.
  package var rawBytes: UInt64 { header.rawBytes }
  package var firstIndex: UInt64 { header.firstIndex }
  /// The entry with which the next pieces must begin.
  package var nextIndex: UInt64 { header.lastIndex + 1 }
  /// Whether the pack is as large as a segment, uncompressed.
  package var isFull: Bool { header.rawBytes >= UInt64(engine.options.segmentBytes) }

  /// Has `rest` called between the steps of the work. It may sleep.
  package func pace(by rest: @escaping () -> Void) { output.rest = rest }

  /// Verifies and appends pieces. Returns false, and changes nothing, if they are invalid or do not come next.
  package func add(_ pieces: Pieces) throws(CommitLogError) -> Bool {
    var new: PackHeader = header
    var last: (index: UInt64, position: UInt32) = (0, 0)
    let areValid = pieces.allSatisfy { piece, bytes in
      let part = piece.part
      guard pieces.indexes.contains(piece.index), last < (piece.index, part.position),
        part.log != 0 || part.baseOffset >= new.defaultEnd, piece.isWhole(in: bytes),
        part.log < CountLimit.end, new.isSorted || !part.isDetached
      else { return false }
      last = (piece.index, part.position)
      if new.count == 0 { new.firstKept = piece.index }
      if part.log == 0 {
        if new.defaultCount == 0 { new.defaultStart = part.baseOffset }
        new.defaultCount += 1
        // As much as the frame had: limits on size must not count less after packing.
        new.defaultBytes += UInt64(FrameHeader.size + Int(part.length) - part.recordsStart)
        new.defaultEnd = part.endOffset
      }
      new.count += 1
      if new.isSorted {
        new.pieceBytes += UInt64(piece.bytes)
      } else {
        new.end += UInt64(piece.bytes)
      }
      return true
    }
    guard areValid, isSorted || !pieces.isUnlinked, pieces.indexes.lowerBound == nextIndex,
      max(pieces.indexes.upperBound, pieces.asOfIndex) < CountLimit.end
    else { return false }
    _ = try pieces.passAll { (piece, bytes) throws(CommitLogError) in
      try encoder.add(piece, bytes, output)
      return true
    }
    new.lastIndex = pieces.indexes.upperBound
    new.asOfIndex = max(new.asOfIndex, pieces.asOfIndex)
    if pieces.lacksRemoved, isSorted { new.lacksRemoved = true }
    header = new
    return true
  }

  /// Appends what `read` returns of the next entries, up to the entry `last`.
  package func add(
    through last: UInt64, _ read: (ClosedRange<UInt64>) throws(CommitLogError) -> Pieces
  ) throws(CommitLogError) {
    while nextIndex <= last {
      output.rest()
      let pieces: Pieces = try read(nextIndex...last)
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
    try encoder.finish(&header, output)
    try output.write()
    guard let file else { return }
    try file.write(header.encoded(for: log), at: 0)
    if try file.size() > header.fileBytes { try file.truncate(to: header.fileBytes) }
    try file.sync()
    file.dropCache()
    let pack: Pack<D.File> = try Pack(file, of: log)
    try pack.check(codec: engine.options.codec, rest: output.rest)
    sections = pack.sections
  }

  /// Completes and verifies a pack in memory.
  package func finish(as name: ObjectName) throws(CommitLogError) -> (
    object: PackObject, bytes: [UInt8]
  ) {
    precondition(output.isInMemory, "\(name) was not written into memory")
    try encoder.finish(&header, output)
    output.bytes.replaceSubrange(
      0..<PackHeader.size, with: header.encoded(for: engine.identity.logInstanceID))
    let bytes: [UInt8] = exchange(&output.bytes, with: [])
    let remote: RemoteObject = RemoteObject(name: name, source: .memory(bytes))
    sections = try Pack<D.File>(header, nil, remote: remote).readSections(reach: .disk)
    try Pack<D.File>(header, nil, sections: sections, remote: remote).check(
      codec: engine.options.codec, rest: output.rest)
    return (
      PackObject(stored: StoredObject(name, bytes), header: header, sections: sections), bytes
    )
  }

  /// Gives back the space of a pack that will not be installed. What is left after an error goes at the next start.
  package func discard() {
    if let file, engine.disk.exists(file.path) { try? engine.reserve.remove(file.path) }
  }

  var path: String { file?.path ?? "" }
}
