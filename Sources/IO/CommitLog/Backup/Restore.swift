/// Creates a data folder from a backup or a manifest. Writes and syncs everything in a temporary folder. That gets the target's name in
/// one step or, if the target exists, lies inside it: a mount point cannot be replaced. No log opens a part of a restore.
struct Restore<D: Disk> {
  /// Frames are written and synced in groups of this size, in bytes.
  private static var groupBytes: Int { 4 << 20 }

  let disk: D
  let target: String
  let options: CommitLog.Options
  let keepsClusterID: Bool

  /// The temporary folder. It belongs to this restore alone, by its random name or the target's lock.
  private let draft: String
  private let isInPlace: Bool

  init(disk: D, target: String, options: CommitLog.Options, keepsClusterID: Bool) {
    self.disk = disk
    self.target = target
    self.options = options
    self.keepsClusterID = keepsClusterID
    isInPlace = disk.exists(target)
    draft =
      isInPlace
      ? DataFolder(path: target).unfinishedRestore : "\(target).restoring-\(UniqueID.random())"
  }

  func run(_ reader: inout BackupReader, _ source: BackupReader.Source) throws
    -> BackupSummary
  {
    try create { try write(&reader, source) }
  }

  /// Creates a log without entries, whose records are all in the objects of `manifest`.
  func run(_ manifest: Manifest, _ restart: LogRestart, state: [UInt8], featureLevel: UInt32) throws
  {
    var identity: LogIdentity = options.newIdentity()
    // The objects have the log's id in their headers.
    (identity.logInstanceID, identity.featureLevel) = (manifest.log, featureLevel)
    if keepsClusterID { identity.clusterID = manifest.cluster }
    let header: BackupHeader = BackupHeader(
      identity, tail: restart.tail, startOffset: restart.packedStart ?? 0,
      featureLevel: featureLevel)
    try create {
      let engine: LogEngine<D> = try LogEngine(
        draft, disk: disk, options: options, origin: LogOrigin(identity: identity, header))
      try engine.restore(manifest, servingFrom: header.startOffset)
      try engine.saveRestoredState(state)
      try engine.close()
    }
  }

  /// - Parameter fill: writes the temporary folder.
  private func create<Summary>(_ fill: () throws -> Summary) throws -> Summary {
    try checkTarget()
    noteLeftovers()
    if isInPlace { return try createInPlace(fill) }
    let summary: Summary
    do {
      summary = try fill()
      try disk.rename(draft, to: target)
    } catch {
      // Throw the first error, not one from the cleanup.
      try? removeDraft()
      throw error
    }
    try disk.syncFolder(parent)
    return summary
  }

  /// Moves the files out of the temporary folder, the identity file last: it makes the target a data folder.
  private func createInPlace<Summary>(_ fill: () throws -> Summary) throws -> Summary {
    let (from, to) = (DataFolder(path: draft), DataFolder(path: target))
    let lock = try disk.lock(to.lockFile, folder: target)
    defer { withExtendedLifetime(lock) {} }
    // Another process may have filled the folder before this one had the lock.
    try checkTarget()
    func clear() throws(CommitLogError) {
      try removeLogs(of: to)
      try disk.syncFolder(target)
      try removeDraft()
    }
    let summary: Summary
    do {
      try clear()
      summary = try fill()
      try disk.syncFolder(target)
      try disk.rename(from.logsFolder, to: to.logsFolder)
      try disk.syncFolder(target)
      try disk.rename(from.identityFile, to: to.identityFile)
    } catch {
      // Throw the first error, not one from the cleanup.
      try? clear()
      try? disk.remove(to.lockFile)
      throw error
    }
    try disk.syncFolder(target)
    try removeDraft()
    try disk.syncFolder(target)
    return summary
  }

  private var parent: String {
    let end = target.lastIndex(of: "/")
    guard let end else { return "." }
    return end == target.startIndex ? "/" : String(target[..<end])
  }

  /// Reports temporary folders of interrupted restores, which take disk space. Another process may still be using them.
  private func noteLeftovers() {
    let name = target[(target.lastIndex(of: "/").map(target.index(after:)) ?? target.startIndex)...]
    for other in (try? disk.names(in: parent)) ?? [] where other.hasPrefix(name + ".restoring-") {
      options.note(
        "\(parent)/\(other) is an unfinished restore: remove it, unless another restore is running")
    }
  }

  private func checkTarget() throws(CommitLogError) {
    if let why = disk.reasonAgainstRestoring(target) {
      throw .notADataFolder(folder: target, why: why)
    }
    guard disk.exists(target) else { return }
    let folder = DataFolder(path: target)
    // What an interrupted restore has left is replaced.
    var own = [folder.lockFile, folder.unfinishedRestore]
    if disk.exists(DataFolder(path: folder.unfinishedRestore).identityFile) {
      own.append(folder.logsFolder)
    }
    let names = try disk.names(in: target).filter { !DataFolder.volumeNames.contains($0) }
    guard names.allSatisfy({ own.contains(target + "/" + $0) }) else {
      throw .notADataFolder(
        folder: target, why: "it is not empty, and restoring never overwrites; choose a new folder")
    }
  }

  private func write(
    _ reader: inout BackupReader, _ source: BackupReader.Source
  ) throws -> BackupSummary {
    let header = reader.header
    var identity = LogIdentity(
      clusterID: keepsClusterID ? header.clusterID : .random(), storageID: .random(),
      logInstanceID: .random())
    identity.featureLevel = header.featureLevel
    let engine = try LogEngine(
      draft, disk: disk, options: options, origin: LogOrigin(identity: identity, header))
    let batch = FrameBatch(capacity: Self.groupBytes)
    var packs = RestoredPacks(engine, header)
    var summary = try reader.run(source) { piece, bytes in
      try packs.add(piece, bytes)
    } frame: { header, bytes in
      batch.appendStored(header, bytes)
      if batch.bytes >= Self.groupBytes { try Restore.put(batch, to: engine) }
    }
    if !batch.isEmpty { try Restore.put(batch, to: engine) }
    if header.hasPacks { try packs.finish() }
    if !reader.state.isEmpty {
      // No segment may be removed: named logs can have records before the default log's start.
      _ = try engine.advanceStart(to: header.startOffset, through: 0, cause: .request) { _ in false
      }
      try engine.saveRestoredState(reader.state)
    } else if header.startOffset > header.baseOffset, !header.hasPacks {
      try engine.truncatePrefix(before: header.startOffset)
    }
    try engine.close()
    summary.offsets = engine.offsets
    return summary
  }

  private static func put(_ batch: FrameBatch, to engine: LogEngine<D>) throws(CommitLogError) {
    if let error = engine.write([batch]).error { throw error }
    batch.reset()
  }

  /// Removes the temporary folder and its contents.
  private func removeDraft() throws(CommitLogError) {
    guard disk.exists(draft) else { return }
    try removeLogs(of: DataFolder(path: draft))
    for name in try disk.names(in: draft) { try disk.remove(draft + "/" + name) }
    try disk.removeFolder(draft)
  }

  private func removeLogs(of folder: DataFolder) throws(CommitLogError) {
    guard disk.exists(folder.logsFolder) else { return }
    for log in try disk.names(in: folder.logsFolder) {
      let path = folder.logsFolder + "/" + log
      for name in try disk.names(in: path) { try disk.remove(path + "/" + name) }
      try disk.removeFolder(path)
    }
    try disk.removeFolder(folder.logsFolder)
  }
}

/// Makes packs of the pieces in a backup.
private struct RestoredPacks<D: Disk> {
  private let engine: LogEngine<D>
  private let header: BackupHeader
  private var writer: PackWriter<D>?
  /// The pieces that are not written yet, and the entry of the last one.
  private var bytes: [UInt8] = []
  private var index: UInt64 = 0
  /// The default log's offsets since the last hole. What precedes a hole was deleted, even if the backup's start is earlier.
  private var offsets: Range<UInt64> = 0..<0

  init(_ engine: LogEngine<D>, _ header: BackupHeader) {
    self.engine = engine
    self.header = header
  }

  mutating func add(_ piece: Piece, _ new: UnsafeRawBufferPointer) throws(CommitLogError) {
    if piece.index > index, bytes.count >= 1 << 20 { try write(through: index) }
    bytes += new
    index = piece.index
    guard piece.part.log == 0 else { return }
    let start =
      piece.part.baseOffset == offsets.upperBound ? offsets.lowerBound : piece.part.baseOffset
    offsets = start..<piece.part.endOffset
  }

  mutating func finish() throws(CommitLogError) {
    try write(through: header.firstIndex - 1)
    let first = offsets.upperBound == header.baseOffset ? offsets.lowerBound : header.baseOffset
    try engine.withWriter {
      [start = max(first, header.startOffset)] (writer) throws(CommitLogError) in
      writer.view.startOffset = max(start, writer.view.firstOffset)
    }
  }

  private mutating func write(through last: UInt64) throws(CommitLogError) {
    let next = engine.packs.first(where: \.isGap)?.indexes.lowerBound ?? 1
    let open =
      if let writer { writer } else { try PackWriter(engine, from: next, name: "restored") }
    // The backup has all entries that have deleted what its packs lack.
    guard try open.add(Pieces(open.nextIndex...last, asOfIndex: header.nextIndex - 1, bytes: bytes))
    else {
      throw .corrupt(file: "the backup", position: 0, offset: 0, what: "packed records overlap")
    }
    (writer, bytes) = (open, [])
    guard open.isFull || last == header.firstIndex - 1 else { return }
    try open.finish()
    let isInstalled = try engine.install(open)
    precondition(isInstalled, "the packs of a log that is being restored have changed")
    writer = nil
  }
}

/// The ids and the start of a restored log, which may not begin at offset 0.
struct LogOrigin {
  let identity: LogIdentity
  let meta: LogMeta

  init(identity: LogIdentity, _ header: BackupHeader) {
    self.identity = identity
    var meta = LogMeta()
    meta.startOffset = header.baseOffset
    meta.firstIndex = header.firstIndex
    meta.commitMark = header.firstIndex - 1
    meta.nextOffset = header.baseOffset
    meta.nextIndex = header.firstIndex
    meta.lastTerm = header.termBefore
    meta.lastSegment = header.firstIndex
    meta.storeEnd = UInt64(SegmentHeader.size)
    // Without frames, these values come from the header. Otherwise the last frame sets them.
    if header.firstIndex == header.nextIndex {
      meta.lastLogTime = header.lastLogTime
      meta.maxTimestamp = header.maxTimestamp
    }
    self.meta = meta
  }
}

extension CommitLog {
  /// Creates the data folder `folder` from a backup. Records keep their offsets.
  ///
  /// `folder` must not exist, or must be empty but for `lost+found`. Throws `corrupt` if the backup is damaged or incomplete, and
  /// `unsupportedFormat` if its format is unknown; `folder` then stays as it was.
  ///
  /// - Parameters:
  ///   - backup: the backup's name in error messages.
  ///   - folder: the path of the new data folder.
  ///   - options: as for `open`. They may differ from those of the original log.
  ///   - keepsClusterID: keeps the cluster id of the backup. Only for a cluster that no longer exists: two clusters
  ///     with the same id would accept each other's records.
  ///   - source: reads the next bytes into the front of the buffer and returns their number, 0 at the end.
  @discardableResult
  public static func restore(
    _ backup: String, into folder: String, options: Options = Options(),
    keepsClusterID: Bool = false,
    _ source: (_ buffer: UnsafeMutableRawBufferPointer) throws -> Int
  ) throws -> BackupSummary {
    try LogEngine.restore(
      backup, into: folder, disk: LinuxDisk(), options: options, keepsClusterID: keepsClusterID,
      source)
  }

  /// Verifies a whole backup as `restore` would, but writes nothing.
  ///
  /// - Parameters:
  ///   - backup: the backup's name in error messages.
  ///   - source: reads the next bytes into the front of the buffer and returns their number, 0 at the end.
  public static func inspect(
    _ backup: String, _ source: (_ buffer: UnsafeMutableRawBufferPointer) throws -> Int
  ) throws -> BackupSummary {
    var reader = try BackupReader(backup, source)
    return try reader.run(source, frame: { _, _ in })
  }

  /// Like `inspect`, but of a later version's backup it verifies the checksums, and does not count `namedRecords`.
  package static func inspect(
    anyVersion backup: String, _ source: (_ buffer: UnsafeMutableRawBufferPointer) throws -> Int
  ) throws -> (summary: BackupSummary, isLater: Bool) {
    var reader: BackupReader = try BackupReader(backup, acceptsLater: true, source)
    let summary: BackupSummary = try reader.run(source, frame: { _, _ in })
    return (summary, reader.header.unsupported != nil)
  }
}

extension LogEngine {
  /// Writes the file `restored`: a CRC-32C, then the state.
  fileprivate func saveRestoredState(_ state: [UInt8]) throws(CommitLogError) {
    var checksum = LittleEndianWriter()
    checksum.add(CRC32C.checksum(state))
    let file = try disk.create(folder + "/restored")
    try file.write(checksum.bytes + state, at: 0)
    try file.sync()
    try disk.syncFolder(folder)
  }

  /// The replicated state in the backup from which this log was restored; nil if it had none.
  package static func restoredState(in folder: String, _ disk: D) throws(CommitLogError) -> [UInt8]?
  {
    guard disk.exists(folder + "/restored") else { return nil }
    let file = try disk.open(folder + "/restored")
    let bytes = try file.readBytes(Int(file.size()), at: 0)
    var reader = LittleEndianReader(bytes[...])
    let state = Array(bytes.dropFirst(4))
    guard !state.isEmpty, reader.number() == CRC32C.checksum(state) else {
      throw .corrupt(
        file: file.path, position: 0, offset: 0, what: "wrong checksum; restore the backup again")
    }
    return state
  }

  /// Creates a data folder from a backup; see `CommitLog.restore`.
  package static func restore(
    _ backup: String, into folder: String, disk: D, options: CommitLog.Options,
    keepsClusterID: Bool, _ source: (_ buffer: UnsafeMutableRawBufferPointer) throws -> Int
  ) throws -> BackupSummary {
    var reader = try BackupReader(backup, source)
    let restore = Restore(
      disk: disk, target: folder.withoutTrailingSlashes, options: options.checked(),
      keepsClusterID: keepsClusterID)
    return try restore.run(&reader, source)
  }

  /// Creates a data folder that continues after the last entry of `manifest`, with the replicated state as of that entry.
  package static func restore(
    _ manifest: Manifest, _ restart: LogRestart, state: [UInt8], featureLevel: UInt32,
    into folder: String, disk: D, options: CommitLog.Options, keepsClusterID: Bool
  ) throws {
    try Restore(
      disk: disk, target: folder.withoutTrailingSlashes, options: options.checked(),
      keepsClusterID: keepsClusterID
    ).run(manifest, restart, state: state, featureLevel: featureLevel)
  }
}

extension String {
  var withoutTrailingSlashes: String {
    var text = self
    while text.count > 1, text.hasSuffix("/") { text.removeLast() }
    return text
  }
}
