/// A range of acknowledged entries that cannot be read. Frames are identical on all servers of a cluster except for one
/// flag, so another server's frames fit in the place of the damaged ones.
package struct SegmentFault: Sendable, Equatable {
  package var file: String
  /// Byte position of the first damaged frame.
  package var position: UInt64
  /// Index of the first damaged entry.
  package var index: UInt64
  /// Offset of the first damaged entry's first record.
  package var offset: UInt64
  /// Position and index of the next valid frame; nil if there is none.
  package var end: End?

  package struct End: Sendable, Equatable {
    package var position: UInt64
    package var index: UInt64
  }
}

/// Finds damaged entries in a segment, and replaces them by frames from another server.
struct SegmentRepairer<File: DiskFile> {
  let file: File
  let header: SegmentHeader
  /// Index after the last entry to check; nil for the log's last segment, which must have all entries up to `mark`.
  let endIndex: UInt64?
  /// Highest index known to be committed.
  var mark: UInt64 = 0

  /// Reads the whole segment and returns its unreadable entries. A torn write at the log's end is not among them:
  /// opening the log removes it, and other servers may lack its entries.
  ///
  /// - Parameter found: called with the header and position of each valid frame.
  func faults(
    _ found: (FrameHeader, UInt64) throws(CommitLogError) -> Void = { _, _ in }
  ) throws(CommitLogError) -> [SegmentFault] {
    var faults: [SegmentFault] = []
    var scan = try FrameScan(file, header)
    while true {
      let stop = try scan.run(before: endIndex ?? .max) {
        (header, position, _) throws(CommitLogError) in
        try found(header, position)
      }
      let isMissing = scan.nextIndex < endIndex ?? (max(mark, scan.commitMark) + 1)
      var fault = SegmentFault(
        file: file.path, position: scan.position, index: scan.nextIndex, offset: scan.nextOffset)
      guard case .flaw = stop, isMissing || endIndex == nil else {
        if isMissing { faults.append(fault) }
        return faults
      }
      // Do not report a torn write. `isReplicated` is true, because only replicated logs are repaired here.
      if !isMissing, try scan.laterWrite(isReplicated: true) == nil { return faults }
      guard try scan.skipFlaw() else {
        if isMissing { faults.append(fault) }
        return faults
      }
      fault.end = .init(position: scan.position, index: scan.nextIndex)
      faults.append(fault)
    }
  }

  /// Overwrites the damaged entries of `fault` with those `frames` that belong there, and syncs. Writes nothing unless
  /// all of them fit.
  ///
  /// - Returns: the number of frames written; 0 if they do not fit.
  func repair(_ fault: SegmentFault, _ frames: StoredFrames) throws(CommitLogError) -> Int {
    guard let first = frames.headers.first, first.index == fault.index,
      first.baseOffset == fault.offset
    else { return 0 }
    var position = fault.position
    var places: [UInt64] = []
    for header in frames.headers {
      if let endIndex, header.index >= endIndex { break }
      let next = position + UInt64(header.frameBytes)
      if let end = fault.end {
        guard header.index < end.index else { break }
        guard header.index + 1 == end.index ? next == end.position : next < end.position else {
          return 0
        }
      }
      places.append(position)
      position = next
    }
    try file.repair { () throws(CommitLogError) in
      for (place, position) in places.enumerated() {
        try file.write(frames.frame(place), at: position)
      }
    }
    return places.count
  }
}

extension StoredFrames {
  /// The bytes of the frame number `place`, without the flag "first frame of a write".
  func frame(_ place: Int) -> [UInt8] {
    var header = headers[place]
    header.flags &= ~FrameHeader.startsWriteFlag
    var bytes = [UInt8](repeating: 0, count: FrameHeader.size)
    bytes.withUnsafeMutableBytes { buffer in
      if let base = buffer.baseAddress { header.write(to: base) }
    }
    return bytes + body(place)
  }
}

// MARK: - A log that is open

extension LogEngine {
  /// Reads the segment in `file` up to the last committed entry, and returns the unreadable parts. Corrects a damaged
  /// header, and wrong entries of the index.
  package func faults(inFile file: String) throws(CommitLogError) -> [SegmentFault] {
    guard let (segment, repairer) = repairer(of: file) else { return [] }
    try repairHeader(of: segment)
    let isIndexReadable = segment.isEmpty || segment.index[0] != nil
    var entries: [IndexEntry] = []
    let faults = try repairer.faults { (header, position) in
      guard header.index < repairer.endIndex ?? 0 else { return }
      let ordinal = Int(header.index - segment.firstIndex)
      let entry = IndexEntry(
        relativeOffset: UInt32(clamping: header.baseOffset - segment.baseOffset),
        position: position)
      if !isIndexReadable {
        entries.append(entry)
      } else if let old = segment.index[ordinal], old != entry {
        segment.index.correct(ordinal, entry)
      }
    }
    if !isIndexReadable, faults.isEmpty { try rebuildIndex(of: segment, entries) }
    return faults
  }

  /// Reads the pack in `file`, if that is one; throws `corrupt` if it is damaged. It is then no longer sound.
  package func checkPack(_ file: String) throws(CommitLogError) {
    guard let pack = currentView.packs.first(where: { $0.file?.path == file })
    else { return }
    guard pack.hasSoundHeader(of: identity.logInstanceID) else {
      throw pack.damaged(at: 0, "the header of the pack is damaged")
    }
    // Checksums cover the stored bytes, and the writer has verified that those decompress.
    try pack.check(codec: nil)
  }

  /// Replaces an unreadable index. Without an index, each lookup in the segment reads the store from its start.
  private func rebuildIndex(
    of segment: Segment<D.File>, _ entries: [IndexEntry]
  ) throws(CommitLogError) {
    try withWriter { (writer) throws(CommitLogError) in
      // Replace it only if all entries were read, and the segment is closed and still in the log.
      guard entries.count == segment.index.count,
        writer.view.segments.dropLast().contains(where: { $0 === segment })
      else { return }
      let path = folder + "/" + Segment<D.File>.indexName(segment.name)
      if disk.exists(path) { try disk.remove(path) }
      let index = try SegmentIndex(
        try disk.create(path), count: 0, maxBytes: entries.count * 12, disk: disk)
      try index.reserve()
      for entry in entries { index.append(entry) }
      try index.seal()
      index.release()
      segment.replaceIndex(index)
      options.note("\(path) was unreadable and has been rebuilt")
    }
  }

  private func repairHeader(of segment: Segment<D.File>) throws(CommitLogError) {
    let count = Int(min(try segment.store.size(), UInt64(SegmentHeader.size)))
    let good = segment.header.encoded
    guard try segment.store.readBytes(count, at: 0) != good else { return }
    try repairing { () throws(CommitLogError) in
      try segment.store.repair { () throws(CommitLogError) in
        try segment.store.write(good, at: 0)
      }
    }
    options.note("\(segment.store.path): the header was damaged and has been repaired")
  }

  /// Repairs a fault of the open log; see `SegmentRepairer.repair`.
  package func repair(_ fault: SegmentFault, _ frames: StoredFrames) throws(CommitLogError) -> Int {
    guard let (_, repairer) = repairer(of: fault.file) else { return 0 }
    var written = 0
    try repairing { () throws(CommitLogError) in written = try repairer.repair(fault, frames) }
    return written
  }

  /// Runs `body`, which writes to a store, while no other thread writes to the log. The kernel reports a failed write
  /// to only one sync: a sync in `body` could hide the loss of another thread's entries. If `body` fails, the log
  /// accepts no more writes.
  private func repairing(_ body: () throws(CommitLogError) -> Void) throws(CommitLogError) {
    try withWriter { (writer) throws(CommitLogError) in
      try writer.checkWritable()
      try writer.orPoison { (_) throws(CommitLogError) in try body() }
    }
  }

  private func repairer(of file: String) -> (Segment<D.File>, SegmentRepairer<D.File>)? {
    guard let segment = currentView.segments.first(where: { $0.store.path == file }) else {
      return nil
    }
    // Stop at the commit mark: later entries may be removed and replaced during the repair.
    let end = min(segment.nextIndex, tail.commitMark + 1)
    return (
      segment,
      SegmentRepairer(
        file: segment.store, header: segment.header, endIndex: max(segment.firstIndex, end))
    )
  }
}

extension CommitLog {
  /// The log's packs and store files, oldest first: path, size of the contents, and index of the first entry.
  package var segmentFiles: [(path: String, bytes: UInt64, index: UInt64)] {
    let view = engine.currentView
    return view.packsBelowFloor.compactMap { pack in
      pack.file.map { ($0.path, pack.header.fileBytes, pack.header.firstIndex) }
    } + view.segments.map { ($0.store.path, $0.end, $0.firstIndex) }
  }

  /// Reads the segment in `file` up to the last committed entry; throws `corrupt` if an entry is unreadable.
  package func check(_ file: String) throws(CommitLogError) {
    try engine.checkPack(file)
    guard let fault = try engine.faults(inFile: file).first else { return }
    throw .corrupt(
      file: file, position: fault.position, offset: fault.offset,
      what: "entry \(fault.index) cannot be read")
  }
}

// MARK: - A folder that cannot be opened

/// Repairs the log in a data folder that is not open. Holds the folder's lock until deinit.
package final class FolderRepairer<D: Disk>: Sendable {
  package let disk: D
  private let folder: DataFolder
  private let lock: D.Lock
  package let identity: LogIdentity

  package init(_ path: String, disk: D) throws(CommitLogError) {
    self.disk = disk
    folder = DataFolder(path: path)
    lock = try disk.lock(folder.lockFile, folder: path)
    identity = try folder.readIdentity(disk)
  }

  /// The path of the log's own folder, which contains the segments.
  package var logFolder: String { folder.logFolder(identity.logInstanceID) }

  private func metaFile() throws(CommitLogError) -> MetaFile<D.File> {
    try MetaFile(
      reading: try disk.open(DataFolder.metaFile(in: logFolder)), forWriting: true,
      logInstanceID: identity.logInstanceID, note: { _ in })
  }

  private func repairers() throws(CommitLogError) -> [SegmentRepairer<D.File>] {
    let meta = try metaFile().current
    let stores = try Inspector.stores(disk, logFolder, identity, firstIndex: meta.firstIndex)
    var repairers: [SegmentRepairer<D.File>] = []
    for (place, store) in stores.enumerated() where store.header.firstIndex >= meta.firstIndex {
      let next = place + 1 < stores.count ? stores[place + 1].header.firstIndex : nil
      var repairer = SegmentRepairer(file: store.file, header: store.header, endIndex: next)
      repairer.mark = meta.commitMark
      repairers.append(repairer)
    }
    return repairers
  }

  /// Reads the whole log, and returns its unreadable parts.
  package func faults() throws(CommitLogError) -> [SegmentFault] {
    var faults: [SegmentFault] = []
    for repairer in try repairers() { faults += try repairer.faults() }
    return faults
  }

  /// Repairs a fault of the closed log; see `SegmentRepairer.repair`.
  package func repair(_ fault: SegmentFault, _ frames: StoredFrames) throws(CommitLogError) -> Int {
    for repairer in try repairers() where repairer.file.path == fault.file {
      return try repairer.repair(fault, frames)
    }
    return 0
  }

  /// Removes the segments that contain only entries up to `index`, even damaged ones. Moves the log's start durably;
  /// the next opening removes the files.
  ///
  /// - Parameter index: the last entry that the cluster has removed from the log.
  /// - Returns: false if there is no such segment, or if it may contain uncommitted entries, which the cluster may have
  ///   replaced.
  package func removeSegments(through index: UInt64) throws(CommitLogError) -> Bool {
    let repairers = try repairers()
    guard let place = repairers.lastIndex(where: { $0.header.firstIndex <= index + 1 }), place > 0
    else { return false }
    var file = try metaFile()
    var meta = file.current
    for kept in repairers[place...] {
      // Stop at invalid bytes: after them, a client's value may look like a frame.
      var scan = try FrameScan(kept.file, kept.header)
      _ = try scan.run { _, _, _ in }
      meta.commitMark = max(meta.commitMark, scan.commitMark)
    }
    let first = repairers[place].header
    guard first.firstIndex - 1 <= meta.commitMark else { return false }
    meta.firstIndex = first.firstIndex
    meta.startOffset = max(meta.startOffset, first.baseOffset)
    meta.hasPacks = false
    try file.writeDurably(meta)
    return true
  }

  /// The index that another server's snapshot must reach, so that this log can continue after `fault`.
  package func requiredSnapshotIndex(of fault: SegmentFault) throws(CommitLogError) -> UInt64 {
    // If the entry after the fault may be uncommitted, the snapshot must include it, to show that the logs agree on it.
    if let end = fault.end {
      return end.index <= (try metaFile().current.commitMark) ? end.index - 1 : end.index
    }
    let next = try repairers().first { $0.header.firstIndex > fault.index }
    return next.map { $0.header.firstIndex - 1 } ?? fault.index
  }

  /// Makes the log start after the committed entry `index`, whose term is `term`. If that is inside a segment, copies
  /// the later entries to a new segment. Durable on return; the next opening removes the older files.
  ///
  /// - Parameter isPacked: whether earlier entries may have live records. The log then has a gap in its packs.
  /// - Parameter prepare: called before anything is changed.
  /// - Returns: false if this log has no entries that follow the entry `index`.
  package func begin(
    behind index: UInt64, term: UInt64, isPacked: Bool = false,
    _ prepare: () throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> Bool {
    var file = try metaFile()
    var meta = file.current
    guard let repairer = try repairers().last(where: { $0.header.firstIndex <= index + 1 }) else {
      return false
    }
    if isPacked, identity.featureLevel < FeatureLevel.packs {
      var raised = identity
      raised.featureLevel = FeatureLevel.packs
      try folder.writeIdentity(raised, disk)
    }
    var first = repairer.header
    if first.firstIndex == index + 1 {
      guard first.termBefore == term, first.firstIndex > meta.firstIndex else { return false }
      try prepare()
    } else {
      var follows = index < meta.commitMark
      var next: (header: FrameHeader, position: UInt64)?
      var end: UInt64 = 0
      let faults = try repairer.faults { (header, position) in
        if header.index == index { follows = header.term == term }
        if header.index == index + 1 { next = (header, position) }
        end = position + UInt64(header.frameBytes)
      }
      guard follows, let next, next.header.term >= term else { return false }
      // If the end of the valid entries is unknown, copy everything up to the end of the file.
      if repairer.endIndex == nil || faults.contains(where: { $0.index > index }) {
        end = try repairer.file.size()
      }
      first = SegmentHeader(
        identity: identity, baseOffset: next.header.baseOffset, firstIndex: index + 1,
        termBefore: term)
      try prepare()
      try copy(repairer.file, next.position..<end, behind: first)
    }
    meta.firstIndex = first.firstIndex
    meta.hasPacks = isPacked
    if !isPacked { meta.startOffset = max(meta.startOffset, first.baseOffset) }
    meta.commitMark = max(meta.commitMark, index)
    meta.isClean = false
    try file.writeDurably(meta)
    return true
  }

  /// Creates a segment from the bytes `range` of `store`, with the same modification time.
  private func copy(
    _ store: D.File, _ range: Range<UInt64>, behind header: SegmentHeader
  ) throws(CommitLogError) {
    let name = Segment<D.File>.name(
      baseOffset: header.baseOffset, firstIndex: header.firstIndex, sharesBase: true)
    let path = logFolder + "/" + Segment<D.File>.storeName(name)
    let copy = try disk.create(path + ".new", named: path)
    try copy.write(header.encoded, at: 0)
    var position = range.lowerBound
    while position < range.upperBound {
      let count = min(range.upperBound - position, 1 << 20)
      try copy.write(
        try store.readBytes(Int(count), at: position),
        at: position - range.lowerBound + UInt64(SegmentHeader.size))
      position += count
    }
    try copy.sync()
    copy.setModificationTime(try store.modificationTime())
    try disk.rename(path + ".new", to: path)
    try disk.syncFolder(logFolder)
  }

  /// Durably marks the log's end as in doubt (`TailDoubt`) if the log may contain entries after `index`. Call this
  /// before a snapshot up to `index` replaces the log: acknowledged entries may then be lost.
  package func markInDoubt(behind index: UInt64) throws(CommitLogError) {
    guard try mayReach(beyond: index) else { return }
    var file = try metaFile()
    var meta = file.current
    meta.noteTailLoss()
    try file.writeDurably(meta)
  }

  private func mayReach(beyond index: UInt64) throws(CommitLogError) -> Bool {
    guard let last = try repairers().last, last.mark <= index else { return true }
    var scan = try FrameScan(last.file, last.header)
    while case .flaw = try scan.run({ _, _, _ in }) {
      // The invalid part may contain any number of entries.
      guard try scan.skipFlaw() else { return true }
    }
    return scan.nextIndex > index + 1
  }
}
