/// One fault that was found in a data folder.
package struct Finding: Sendable, Equatable {
  /// What `repair` does about a fault.
  package enum Remedy: Sendable, Equatable {
    /// Rebuild the index from the store. Nothing is lost.
    case rebuildIndex
    /// Remove a file that the server makes again from the records. Nothing is lost.
    case removeDerived
    /// Rebuild the store's header from its file name, its frames and the previous store. Nothing is lost.
    case rebuildHeader
    /// Remove an incomplete write, which the next start would remove, too. Nothing acknowledged is lost.
    case cutTornTail
    /// Save and remove extra bytes after a segment's last frame. All entries are there; nothing is lost.
    case cutExtraBytes
    /// Save and remove a store file that is a copy of another one. Nothing is lost.
    case moveAside
    /// End the log before the entry `firstIndex`. The data from the offset `lostFrom` on is saved in a new folder.
    case cutLog(firstIndex: UInt64, lostFrom: UInt64)
    /// Change nothing: these records cannot be read, but all others can.
    case leave
    /// Rebuild the identity or meta file from the segments. The old file is saved in a new folder.
    case remake
    /// Do the last steps of an earlier repair, which need the server's replica. Nothing more is lost.
    case finishRepair
    /// Change nothing: the oldest checkpoint is lost, and a later one serves in its place.
    case useLaterCheckpoint
    /// Change nothing: all checkpoints are lost, and the server has to get the state from another one.
    case fetchState
    /// Do nothing: this fault cannot be repaired, only a backup helps.
    case none
  }

  package var file: String
  package var position: UInt64
  /// Offset of the first affected record.
  package var offset: UInt64
  package var what: String
  package var remedy: Remedy

  /// Whether acknowledged records are lost, or may be.
  package var isDamage: Bool {
    switch remedy {
    case .rebuildIndex, .rebuildHeader, .cutTornTail, .cutExtraBytes, .moveAside, .finishRepair,
      .useLaterCheckpoint, .removeDerived:
      false
    case .cutLog, .leave, .remake, .fetchState, .none: true
    }
  }
}

package struct SegmentReport: Sendable, Equatable {
  package var name: String
  package var offsets: Range<UInt64>
  package var frames: Int
  package var bytes: UInt64
}

/// The result of inspecting a data folder. An inspection changes nothing.
package struct Inspection: Sendable {
  package var identity: LogIdentity?
  /// The offsets from the log's start to its end. Records in between may be unreadable, as `findings` says.
  package var offsets: Range<UInt64> = 0..<0
  /// Number of records of named logs, with removed ones that are still on disk.
  package var namedRecords: UInt64 = 0
  /// The last entry whose records are only in the bucket, and were neither checked nor counted; 0 if there is none.
  package var lastEvicted: UInt64 = 0
  /// The entry by which they were evicted.
  var evictedBy: UInt64 = 0
  package var wasClosed = false
  /// Whether the folder belongs to a server, and not to a log of the library or a backup that was just restored.
  var isReplicated = false
  /// The log's first index according to the meta file; nil if that file is unreadable.
  package internal(set) var firstIndex: UInt64?
  package var segments: [SegmentReport] = []
  package var findings: [Finding] = []
  package var isSound: Bool { findings.isEmpty }

  /// Adds a fault in a file that only the log's owner can check.
  package mutating func add(_ what: String, in file: String, _ remedy: Finding.Remedy) {
    findings.append(
      Finding(file: file, position: 0, offset: offsets.lowerBound, what: what, remedy: remedy))
  }

  /// Whether a repair removes entries of a server's log, or rebuilds the meta file, which would show that some are missing.
  package var mayLoseReplicatedEntries: Bool {
    isReplicated
      && (hasCut || findings.contains { $0.remedy == .remake && $0.file.hasSuffix("/meta") })
  }
  /// Whether a repair would remove the entry by which records were evicted.
  package var cutsEviction: Bool {
    findings.contains {
      if case .cutLog(let index, _) = $0.remedy { index <= evictedBy } else { false }
    }
  }
  /// Whether a repair removes entries from the end of the log because of damage.
  var hasCut: Bool {
    findings.contains { if case .cutLog = $0.remedy { true } else { false } }
  }
}

/// Reads every byte of a data folder and checks ids, meta file, frames, records and indexes.
struct Inspector<D: Disk> {
  let disk: D
  let folder: DataFolder
  private(set) var result = Inspection()
  /// Called with the number of bytes checked so far, and the total.
  let progress: (UInt64, UInt64) -> Void
  /// Without a decoder, only the checksums of batches are verified.
  var options: CommitLog.Options = CommitLog.Options()

  /// A store file with a readable or rebuilt header.
  struct Store {
    var name: String
    var file: D.File
    var header: SegmentHeader
    var size: UInt64
  }

  private var meta: LogMeta?
  private var stores: [Store] = []
  /// The default log's first offset in a pack.
  private var firstPacked = UInt64.max
  private var bytesDone: UInt64 = 0
  private var bytesInAll: UInt64 = 0

  init(
    _ disk: D, path: String, progress: @escaping (UInt64, UInt64) -> Void = { _, _ in }
  ) {
    self.disk = disk
    folder = DataFolder(path: path)
    self.progress = progress
  }

  /// Inspects the folder. Throws only if it is not a data folder, or cannot be read.
  mutating func run() throws(CommitLogError) -> Inspection {
    guard disk.exists(folder.logsFolder) else {
      throw .notADataFolder(folder: folder.path, why: "there is no folder \"logs\" in it")
    }
    let identity = try findIdentity()
    result.identity = identity
    let logFolder = folder.logFolder(identity.logInstanceID)
    try readMeta(logFolder, identity)
    try findStores(logFolder, identity)
    try scanPacks(logFolder, identity)
    try scanAll(logFolder)
    if disk.exists(folder.unfinishedRepairFile) {
      note(folder.unfinishedRepairFile, 0, 0, "a repair is not finished", .finishRepair)
    }
    return result
  }

  private mutating func scanPacks(_ logFolder: String, _ identity: LogIdentity)
    throws(CommitLogError)
  {
    guard meta?.hasPacks == true, let floor = stores.first?.header else { return }
    var faults: [CommitLogError] = []
    let (packs, _) = try Pack.all(
      disk, in: logFolder, of: identity.logInstanceID, floor: floor.firstIndex
    ) {
      faults.append($0)
    }
    for error in faults { note(logFolder, 0, 0, "\(error)", .leave) }
    for pack in packs where pack.isRemote {
      result.lastEvicted = min(pack.header.lastIndex, floor.firstIndex - 1)
      if pack.header.defaultCount > 0 { firstPacked = min(firstPacked, pack.header.defaultStart) }
    }
    if result.lastEvicted > 0 {
      result.evictedBy = try EvictedEntries.read(disk, in: logFolder)?.index ?? 0
    }
    let local: [Pack<D.File>] = packs.filter { !$0.isRemote }
    bytesInAll += local.reduce(0) { $0 + $1.header.fileBytes }
    for pack in local {
      let header = pack.header
      guard pack.file != nil else {
        let what =
          "the packed records of the entries \(header.firstIndex) to \(header.lastIndex) are missing"
        note(logFolder, 0, 0, what, .leave)
        continue
      }
      var (named, fault) = (UInt64(0), CommitLogError?.none)
      try pack.checkDecodable(with: options.codec)
      try pack.check(codec: options.codec) { piece, _ in
        if piece.part.log != 0, piece.index < floor.firstIndex {
          named += UInt64(piece.part.storedCount)
        }
        return true
      } failed: {
        fault = fault ?? $0
      }
      if let fault { try note(fault, .leave) }
      result.namedRecords += named
      if header.defaultCount > 0 { firstPacked = min(firstPacked, header.defaultStart) }
      result.segments.append(
        SegmentReport(
          name: header.name, offsets: header.defaultStart..<header.defaultEnd,
          frames: Int(header.count), bytes: header.fileBytes))
      bytesDone += header.fileBytes
      progress(bytesDone, bytesInAll)
    }
  }

  private mutating func note(
    _ file: String, _ position: UInt64 = 0, _ offset: UInt64 = 0, _ what: String,
    _ remedy: Finding.Remedy
  ) {
    result.findings.append(
      Finding(file: file, position: position, offset: offset, what: what, remedy: remedy))
  }

  /// Adds `error` to the findings if it reports damage. Throws other errors, such as missing permissions.
  private mutating func note(
    _ error: CommitLogError, _ remedy: Finding.Remedy
  ) throws(CommitLogError) {
    switch error {
    case .corrupt(let file, let position, let offset, let what):
      note(file, position, offset, what, remedy)
    case .foreign(let file, _, _): note(file, 0, 0, "\(error)", .none)
    default: throw error
    }
  }

  // MARK: Identity and meta file

  /// The ids from the identity file. If that file is damaged, the ids come from the first readable store.
  private mutating func findIdentity() throws(CommitLogError) -> LogIdentity {
    do throws(CommitLogError) {
      guard disk.exists(folder.identityFile) else {
        throw .corrupt(
          file: folder.identityFile, position: 0, offset: 0, what: "the file is missing")
      }
      return try folder.readIdentity(disk)
    } catch {
      guard case .corrupt = error else { throw error }
      let logs = try disk.names(in: folder.logsFolder).compactMap(UniqueID.init)
      guard logs.count == 1,
        let assumed = try SegmentHeader.ids(disk, in: folder.logFolder(logs[0]))
      else { throw error }
      try note(error, .remake)
      return assumed
    }
  }

  private mutating func readMeta(
    _ logFolder: String, _ identity: LogIdentity
  ) throws(CommitLogError) {
    let path = DataFolder.metaFile(in: logFolder)
    result.isReplicated = folder.isReplicated(disk, logFolder: logFolder)
    var notes: [String] = []
    do throws(CommitLogError) {
      guard disk.exists(path) else {
        throw .corrupt(file: path, position: 0, offset: 0, what: "the file is missing")
      }
      let file = try MetaFile(
        reading: try disk.open(path), logInstanceID: identity.logInstanceID
      ) { notes.append($0) }
      meta = file.current
      result.firstIndex = file.current.firstIndex
      result.wasClosed = file.current.isClean
      for what in notes { note(path, 0, file.current.startOffset, what, .remake) }
      if let place = try file.slots.strayByte() {
        note(path, place, file.current.startOffset, "unexpected bytes outside the slots", .remake)
      }
    } catch {
      try note(error, .remake)
    }
  }

  // MARK: Stores

  private mutating func findStores(
    _ logFolder: String, _ identity: LogIdentity
  ) throws(CommitLogError) {
    for name in try Inspector.storeNames(disk, logFolder) {
      let path = logFolder + "/" + name + ".store"
      do throws(CommitLogError) {
        let file = try disk.open(path)
        let size = try file.size()
        let (header, flaw) = try SegmentHeader.find(
          file, name: name, identity: identity, after: stores.last.map { ($0.file, $0.header) },
          firstIndex: meta?.firstIndex)
        if let flaw { note(path, 0, header.baseOffset, flaw, .rebuildHeader) }
        let own = [false, true].map { shares in
          Segment<D.File>.name(
            baseOffset: header.baseOffset, firstIndex: header.firstIndex, sharesBase: shares)
        }
        guard own.contains(name) else {
          noteMisplaced(path, header, belongsTo: own[0], logFolder)
          continue
        }
        bytesInAll += size
        stores.append(
          Store(name: name, file: file, header: header, size: size))
      } catch {
        let what: String
        switch error {
        case .corrupt(_, _, _, let text): what = text
        case .foreign: what = "\(error)"
        default: throw error
        }
        // Report the file's first offset, which is its name: records before that offset are not affected.
        let base = UInt64(name.prefix { $0 != "." }) ?? 0
        note(path, 0, base, what, .none)
      }
    }
    stores.sort { $0.header.firstIndex < $1.header.firstIndex }
    // Ignore segments before the log's start, which an interrupted removal has left.
    if let meta { stores.removeAll { $0.header.firstIndex < meta.firstIndex } }
    if let meta, let first = stores.first, first.header.firstIndex > meta.firstIndex {
      note(logFolder, 0, meta.startOffset, "the first segment is missing", .none)
    }
  }

  /// Reports a store file whose header names another file. If the other file has the same header, this one is a copy,
  /// which repair can remove. Otherwise the operator must rename the files.
  private mutating func noteMisplaced(
    _ path: String, _ header: SegmentHeader, belongsTo name: String, _ logFolder: String
  ) {
    let own = logFolder + "/" + name + ".store"
    let hasOwn =
      (try? disk.open(own).readBytes(SegmentHeader.size, at: 0)).flatMap {
        try? SegmentHeader(checking: $0, file: own, identity: result.identity)
      }?.firstIndex == header.firstIndex
    let what = "the header belongs to the file \(name).store"
    note(
      path, 0, header.baseOffset,
      hasOwn ? what : "\(what), which is missing or differs: rename the files by hand",
      hasOwn ? .moveAside : .none)
  }

  private mutating func scanAll(_ logFolder: String) throws(CommitLogError) {
    guard let first = stores.first else {
      note(logFolder, 0, 0, "all segments are missing", .none)
      return
    }
    var expected = (index: first.header.firstIndex, offset: first.header.baseOffset)
    for (number, store) in stores.enumerated() {
      if store.header.firstIndex != expected.index || store.header.baseOffset != expected.offset {
        note(
          store.file.path, 0, expected.offset,
          "the segment starts with entry \(store.header.firstIndex) at offset \(store.header.baseOffset) "
            + "instead of entry \(expected.index) at offset \(expected.offset)",
          .cutLog(firstIndex: expected.index, lostFrom: expected.offset))
      }
      let next = number + 1 < stores.count ? stores[number + 1].header : nil
      let scanned = try scan(store, before: next)
      if let next {
        // If damage hides the end of this segment, use the start of the next one.
        expected =
          scanned.isWhole
          ? (scanned.nextIndex, scanned.nextOffset) : (next.firstIndex, next.baseOffset)
      } else {
        finish(scanned)
      }
      bytesDone += store.size
      progress(bytesDone, bytesInAll)
    }
  }

  private struct Scanned {
    var entries: [UInt8] = []
    var frames = 0
    var nextIndex: UInt64
    var nextOffset: UInt64
    var isWhole = true
  }

  private mutating func finish(_ last: Scanned) {
    let start = max(meta?.startOffset ?? 0, min(firstPacked, stores[0].header.baseOffset))
    result.offsets = start..<max(start, last.nextOffset)
    guard let meta, last.isWhole, meta.commitMark >= last.nextIndex else { return }
    note(
      stores[stores.count - 1].file.path, stores[stores.count - 1].size, last.nextOffset,
      "the file ends here, but entries up to \(meta.commitMark) were acknowledged",
      .cutLog(firstIndex: last.nextIndex, lostFrom: last.nextOffset))
  }

  /// Checks all frames of one store, and its index.
  private mutating func scan(
    _ store: Store, before next: SegmentHeader?
  ) throws(CommitLogError) -> Scanned {
    let isLast = next == nil
    var scan = try FrameScan(store.file, store.header)
    var scanned = Scanned(nextIndex: store.header.firstIndex, nextOffset: store.header.baseOffset)
    var bad: [Finding] = []
    while true {
      let stop = try scan.run { (header, position, body) in
        let relative = UInt32(clamping: header.baseOffset - store.header.baseOffset)
        scanned.entries += Inspector.entry(relative, position)
        scanned.frames += 1
        result.namedRecords += header.namedRecords(in: body)
        if let flaw = RecordFormat.flaw(of: header, body, options.decoder) {
          bad.append(
            Finding(
              file: store.file.path, position: position, offset: header.baseOffset, what: flaw,
              remedy: .leave))
        }
      }
      scanned.nextIndex = scan.nextIndex
      scanned.nextOffset = scan.nextOffset
      if let next, scan.position < store.size, scan.nextIndex == next.firstIndex,
        scan.nextOffset == next.baseOffset
      {
        note(
          store.file.path, scan.position, scan.nextOffset,
          "\(store.size - scan.position) bytes follow the segment's last entry", .cutExtraBytes)
        break
      }
      guard case .flaw(let what) = stop else { break }
      scanned.isWhole = false
      let place = (scan.position, scan.nextOffset, scan.nextIndex)
      if isLast, try isTorn(scan) {
        note(store.file.path, place.0, place.1, what, .cutTornTail)
        break
      }
      let goesOn = try scan.skipFlaw()
      let until =
        goesOn ? "the next valid frame is entry \(scan.nextIndex)" : "no valid frame follows"
      note(
        store.file.path, place.0, place.1, "\(what); \(until)",
        .cutLog(firstIndex: place.2, lostFrom: place.1))
      guard goesOn else { break }
    }
    result.findings += bad
    if scanned.isWhole { try checkIndex(store, scanned, isLast: isLast) }
    result.segments.append(
      SegmentReport(
        name: store.name, offsets: store.header.baseOffset..<scanned.nextOffset,
        frames: scanned.frames, bytes: store.size))
    return scanned
  }

  /// Whether the invalid end of the log is a torn write. Stricter than `Recovery.checkTail`, which also cuts entries
  /// after a clean close if they are not known to be committed.
  private func isTorn(_ scan: FrameScan<D.File>) throws(CommitLogError) -> Bool {
    // The end counts as damage if the log was closed cleanly, or if this is unknown because the meta file is
    // unreadable.
    guard let meta, !meta.isClean else { return false }
    let mark = max(meta.commitMark, scan.commitMark)
    guard mark < scan.nextIndex else { return false }
    return try scan.laterWrite(isReplicated: result.isReplicated) == nil
  }

  // MARK: Indexes

  private static func entry(_ relativeOffset: UInt32, _ position: UInt64) -> [UInt8] {
    var entry = LittleEndianWriter()
    entry.add(relativeOffset)
    entry.add(position)
    return entry.bytes
  }

  private mutating func checkIndex(
    _ store: Store, _ scanned: Scanned, isLast: Bool
  ) throws(CommitLogError) {
    // Skip the last index of a log that was not closed: the next start rebuilds it anyway.
    guard !isLast || result.wasClosed else { return }
    let path = String(store.file.path.dropLast(6)) + ".index"
    func note(_ what: String, at position: UInt64 = 0) {
      self.note(path, position, store.header.baseOffset, what, .rebuildIndex)
    }
    guard disk.exists(path) else { return note("the index is missing") }
    let file = try disk.open(path)
    let size = try file.size()
    guard size == UInt64(scanned.entries.count) else {
      return note("the index has \(size) bytes, not \(scanned.entries.count)")
    }
    let bytes = try file.readBytes(scanned.entries.count, at: 0)
    guard let place = zip(bytes, scanned.entries).enumerated().first(where: { $1.0 != $1.1 })
    else { return }
    note("an index entry does not point to its frame", at: UInt64(place.offset / 12 * 12))
  }
}
