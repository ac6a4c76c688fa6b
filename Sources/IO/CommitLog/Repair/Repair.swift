/// Repairs a damaged data folder so that the log can be opened, with the remedy that `inspection` lists for each fault.
/// First saves all removed data durably in a new folder inside the data folder.
struct Repair<D: Disk> {
  let disk: D
  let folder: DataFolder
  let inspection: Inspection
  /// Path of the folder for removed data.
  let saved: String

  /// Repairs the folder and returns a sentence for each step. `beforeOpening` must unlock the folder, because this
  /// method then opens the log itself.
  func run(
    _ options: CommitLog.Options, beforeOpening: () -> Void = {}
  ) throws(CommitLogError) -> [String] {
    guard let identity = inspection.identity else { return [] }
    if let unrepairable = inspection.findings.first(where: { $0.remedy == .none }) {
      throw .corrupt(
        file: unrepairable.file, position: unrepairable.position, offset: unrepairable.offset,
        what: "\(unrepairable.what); this cannot be repaired, restore a backup")
    }
    try disk.makeFolder(saved)
    var done: [String] = []
    let logFolder = folder.logFolder(identity.logInstanceID)
    for finding in inspection.findings where finding.remedy == .rebuildIndex {
      if disk.exists(finding.file) { try moveAside(finding.file) }
      done.append("\(finding.file) was rebuilt from its store")
    }
    for finding in inspection.findings where finding.remedy == .removeDerived {
      try disk.remove(finding.file)
      done.append("\(finding.file) was removed; the server builds it again")
    }
    for finding in inspection.findings where finding.remedy == .moveAside {
      try moveAside(finding.file)
      done.append("\(finding.file) is saved in \(saved)")
    }
    for finding in inspection.findings where finding.remedy == .rebuildHeader {
      done.append("the header of \(finding.file) was rebuilt")
    }
    if inspection.findings.contains(where: { $0.file == folder.identityFile }) {
      // Copy the old file instead of moving it, so that there is an identity file at any time.
      try saveCopy(folder.identityFile)
      try folder.writeIdentity(identity, disk)
      done.append("\(folder.identityFile) was rebuilt from the ids in the segments")
    }
    if inspection.mayLoseReplicatedEntries {
      _ = try disk.create(folder.unfinishedRepairFile)
      try disk.syncFolder(folder.path)
    }
    done += try cutEnds()
    done += try cut(logFolder, identity)
    try disk.syncFolder(logFolder)
    beforeOpening()
    var options = options
    options.acknowledgesOnWrite = !folder.isReplicated(disk, logFolder: logFolder)
    // Opening the log removes torn writes and rebuilds indexes. Closing it updates the meta file.
    let engine = try LogEngine(folder.path, disk: disk, options: options)
    // An earlier repair may have been interrupted after its cut.
    if inspection.hasCut || disk.exists(folder.unfinishedRepairFile) { try engine.acceptPacks() }
    try engine.close()
    return done
  }

  /// Saves torn writes, which opening the log then removes. Saves and removes extra bytes after a segment's last entry.
  private func cutEnds() throws(CommitLogError) -> [String] {
    var done: [String] = []
    for finding in inspection.findings {
      guard finding.remedy == .cutTornTail || finding.remedy == .cutExtraBytes else { continue }
      let file = try disk.open(finding.file)
      try saveTail(file, from: finding.position)
      if finding.remedy == .cutExtraBytes {
        try file.truncate(to: finding.position)
        try file.sync()
      }
      done.append(
        "\(finding.file) ends at byte \(finding.position); the rest is saved in \(saved)")
    }
    return done
  }

  /// Ends the log before the first damage that would keep it from opening, and rebuilds the meta file.
  private func cut(
    _ logFolder: String, _ identity: LogIdentity
  ) throws(CommitLogError) -> [String] {
    var first: (finding: Finding, index: UInt64, offset: UInt64)?
    for finding in inspection.findings {
      guard case .cutLog(let index, let offset) = finding.remedy else { continue }
      if first.map({ index < $0.index }) ?? true { first = (finding, index, offset) }
    }
    let metaIsBad = inspection.findings.contains { $0.file == DataFolder.metaFile(in: logFolder) }
    guard first != nil || metaIsBad else { return [] }
    var done: [String] = []
    var stores = try Inspector.stores(
      disk, logFolder, identity, firstIndex: inspection.firstIndex)
    if let first {
      while let last = stores.last, stores.count > 1, last.header.firstIndex >= first.index {
        try moveAside(last.file.path)
        let index = String(last.file.path.dropLast(6)) + ".index"
        if disk.exists(index) { try moveAside(index) }
        stores.removeLast()
        done.append("\(last.file.path) is saved in \(saved)")
      }
      if let last = stores.last, last.file.path == first.finding.file {
        try saveTail(last.file, from: first.finding.position)
        try removeTail(last, from: first.finding.position)
        done.append(
          "\(last.file.path) ends at byte \(first.finding.position); the rest is saved in \(saved)")
      }
      done.append("the log now ends before offset \(first.offset)")
    }
    try rebuildMeta(logFolder, identity, stores, end: first.map { ($0.index, $0.offset) })
    done.append("the meta file was rebuilt")
    return done
  }

  private func saveTail(_ file: D.File, from position: UInt64) throws(CommitLogError) {
    try copy(file, from: position, to: "\(saved)/\(name(file.path)).from-\(position)")
  }

  private func saveCopy(_ path: String) throws(CommitLogError) {
    guard disk.exists(path) else { return }
    try copy(try disk.open(path), from: 0, to: "\(saved)/\(name(path))")
  }

  private func copy(
    _ file: D.File, from position: UInt64, to path: String
  ) throws(CommitLogError) {
    let copy = try disk.create(path)
    let size = try file.size()
    var place = position
    while place < size {
      let count = Int(min(size - place, 1 << 20))
      try copy.write(try file.readBytes(count, at: place), at: place - position)
      place += UInt64(count)
    }
    try copy.sync()
    try disk.syncFolder(saved)
  }

  private func removeTail(
    _ store: Inspector<D>.Store, from position: UInt64
  ) throws(CommitLogError) {
    try store.file.truncate(to: max(position, UInt64(SegmentHeader.size)))
    try store.file.sync()
    let index = String(store.file.path.dropLast(6)) + ".index"
    if disk.exists(index) { try moveAside(index) }
  }

  /// Rebuilds the meta file for the remaining entries. `end` is the first removed entry; nil if none.
  private func rebuildMeta(
    _ logFolder: String, _ identity: LogIdentity, _ stores: [Inspector<D>.Store],
    end: (index: UInt64, offset: UInt64)?
  ) throws(CommitLogError) {
    let path = DataFolder.metaFile(in: logFolder)
    let old = try? MetaFile(
      reading: try disk.open(path), logInstanceID: identity.logInstanceID, note: { _ in })
    var meta = old?.current ?? LogMeta()
    try saveCopy(path)
    // Set the log in doubt: acknowledged entries may be lost, so the server asks the other members before it votes.
    if end != nil || old == nil, folder.isReplicated(disk, logFolder: logFolder) {
      // The number of earlier losses is unknown. Start high: a number that other servers know would hide the new loss.
      if old == nil { meta.tailDoubt.cuts = .random(in: .max / 2 ..< .max) }
      meta.noteTailLoss()
    }
    meta.isClean = false
    if old == nil {
      meta.hasPacks = try disk.names(in: logFolder).contains {
        PackHeader.indexes(named: $0) != nil || $0 == EvictedEntries.fileName
      }
    }
    if let first = stores.first {
      meta.firstIndex = first.header.firstIndex
      if !meta.hasPacks { meta.startOffset = max(meta.startOffset, first.header.baseOffset) }
    }
    if let end {
      meta.commitMark = min(meta.commitMark, end.index - 1)
      meta.startOffset = min(meta.startOffset, end.offset)
    }
    _ = try MetaFile(
      creating: try disk.create(path + ".new", named: path),
      logInstanceID: identity.logInstanceID, meta)
    try disk.rename(path + ".new", to: path)
  }

  private func moveAside(_ path: String) throws(CommitLogError) {
    try disk.rename(path, to: "\(saved)/\(name(path))")
    try disk.syncFolder(saved)
  }

  private func name(_ path: String) -> String {
    String(path[(path.lastIndex(of: "/").map { path.index(after: $0) } ?? path.startIndex)...])
  }
}

extension Inspector {
  /// The stores of a log in order. Damaged headers are rebuilt in memory only; nothing is written.
  ///
  /// - Parameter firstIndex: the log's first index according to the meta file.
  static func stores(
    _ disk: D, _ logFolder: String, _ identity: LogIdentity, firstIndex: UInt64?
  ) throws(CommitLogError) -> [Store] {
    var stores: [Store] = []
    for name in try storeNames(disk, logFolder) {
      let file = try disk.open(logFolder + "/" + name + ".store")
      let (header, _) = try SegmentHeader.find(
        file, name: name, identity: identity, after: stores.last.map { ($0.file, $0.header) },
        firstIndex: firstIndex)
      stores.append(Store(name: name, file: file, header: header, size: try file.size()))
    }
    return stores.sorted { $0.header.firstIndex < $1.header.firstIndex }
  }

  /// The names of the store files without their extension, in the log's order.
  static func storeNames(_ disk: D, _ logFolder: String) throws(CommitLogError) -> [String] {
    try disk.names(in: logFolder).filter { $0.hasSuffix(".store") }.map { String($0.dropLast(6)) }
      .sorted(by: Segment<D.File>.precedes)
  }
}

extension CommitLog {
  /// Checks every byte of the data folder `path` and changes nothing. Throws `locked` if a process has the folder open.
  package static func inspect(
    folder path: String, options: Options = Options(),
    progress: @escaping (_ done: UInt64, _ all: UInt64) -> Void = { _, _ in }
  ) throws(CommitLogError) -> Inspection {
    let disk = LinuxDisk(readOnly: true)
    guard disk.exists(DataFolder(path: path).logsFolder) else {
      throw .notADataFolder(folder: path, why: "there is no folder \"logs\" in it")
    }
    let lock = try disk.lock(DataFolder(path: path).lockFile, folder: path)
    defer { withExtendedLifetime(lock) {} }
    var inspector = Inspector(disk, path: path, progress: progress)
    inspector.options = options
    return try inspector.run()
  }

  /// Does what `inspection` announces, and returns a sentence for each step. Saves removed data in a new folder whose
  /// path begins with `saved`. Throws if the folder is in use, or has changed since the inspection.
  /// - Parameter ownChecks: adds the faults in files that only the log's owner can check, as it has for `inspection`.
  package static func repair(
    folder path: String, _ inspection: Inspection, saved: String,
    options: Options = Options(), ownChecks: (inout Inspection) throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> [String] {
    let folder = DataFolder(path: path)
    let disk = LinuxDisk()
    var lock: LinuxFile? = try disk.lock(folder.lockFile, folder: path)
    // Inspect the folder again, because a server may have run since the inspection.
    var inspector = Inspector(disk, path: path)
    inspector.options = options
    var again: Inspection = try inspector.run()
    try ownChecks(&again)
    guard again.findings == inspection.findings else {
      throw .notADataFolder(
        folder: path, why: "it has changed since the check; nothing was repaired, check it again"
      )
    }
    var (own, number) = (saved, 1)
    while disk.exists(own) {
      number += 1
      own = "\(saved)-\(number)"
    }
    let repair = Repair(disk: disk, folder: folder, inspection: inspection, saved: own)
    let done = try repair.run(options.checked()) { lock = nil }
    withExtendedLifetime(lock) {}
    return done
  }
}
