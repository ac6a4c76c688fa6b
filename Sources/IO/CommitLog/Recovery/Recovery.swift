/// Opens a data folder: repairs what a crash leaves behind, and refuses a damaged log.
///
/// Invalid data at the log's end is removed and reported as a torn write, unless it is known to have been committed or
/// a later write follows it. In these cases it is damage, and opening throws `corrupt` (see `LogMeta`, `FrameHeader`).
struct Recovery<D: Disk> {
  let disk: D
  let folder: String
  let identity: LogIdentity
  let options: CommitLog.Options
  let reserve: Reserve<D>
  private var meta: MetaFile<D.File>

  init(
    _ disk: D, folder: String, identity: LogIdentity, options: CommitLog.Options,
    reserve: Reserve<D>
  ) throws(CommitLogError) {
    self.disk = disk
    self.folder = folder
    self.identity = identity
    self.options = options
    self.reserve = reserve
    try disk.keepFolderOpen(folder)
    let path = DataFolder.metaFile(in: folder)
    do throws(CommitLogError) {
      guard disk.exists(path) else {
        throw .corrupt(file: path, position: 0, offset: 0, what: "the file is missing")
      }
      meta = try MetaFile(
        reading: try disk.open(path), forWriting: true, logInstanceID: identity.logInstanceID,
        note: options.note)
    } catch {
      throw error.advising(CommitLogError.repairRemedy)
    }
  }

  /// A store file in the log's folder, with its name and header.
  private struct Found {
    var name: String
    var store: D.File
    var header: SegmentHeader
  }

  /// Returns the writer of the recovered log. From then on, the meta file says that the log was not closed.
  mutating func run(lock: D.Lock, bucket: ReadAhead) throws(CommitLogError) -> LogWriter<D> {
    let found = try findSegments()
    var segments: [Segment<D.File>] = []
    var tail = LogTail()
    tail.commitMark = meta.current.commitMark
    for (position, next) in zip(found, found.dropFirst()) {
      let segment = try openSealed(position, before: next.header, &tail)
      segment.index.release()
      segments.append(segment)
    }
    let last = found[found.count - 1]
    if segments.isEmpty { startOfLog(last.header, &tail) }
    segments.append(try openLast(last, &tail))
    tail.commitMark = min(tail.commitMark, tail.nextIndex - 1)
    if options.acknowledgesOnWrite { tail.commitMark = tail.nextIndex - 1 }
    var view = LogView(segments: segments, startOffset: 0, tail: tail)
    try openPacks(&view, bucket)
    let start = max(meta.current.startOffset, view.firstOffset)
    guard start <= tail.nextOffset else {
      throw damage(
        last, segments[segments.count - 1].end, tail.nextOffset,
        "the log's start, offset \(start), is missing")
    }
    view.startOffset = start
    var writer = LogWriter(
      disk: disk, folder: folder, identity: identity, options: options, reserve: reserve,
      box: LogViewBox(view),
      view: view, meta: meta, metaTime: options.clock(), poison: nil, lock: lock,
      tailDoubt: meta.current.tailDoubt)
    try writer.meta.writeDurably(writer.currentMeta)
    return writer
  }

  /// Opens the packs, and removes those that a crash has left. One that cannot be read becomes a gap.
  private func openPacks(_ view: inout LogView<D.File>, _ bucket: ReadAhead) throws(CommitLogError)
  {
    guard meta.current.hasPacks else {
      return try disk.removeAllPacks(in: folder, into: reserve)
    }
    // An earlier process may have renamed a pack without a sync. The files that it replaces must not go before it is durable.
    try disk.syncFolder(folder)
    let (packs, evicted): ([Pack<D.File>], EvictedEntries?) = try Pack<D.File>.all(
      disk, in: folder, of: identity.logInstanceID, floor: view.firstIndex, bucket
    ) {
      options.note("\($0)")
    }
    // An unreadable manifest must not count again after local packs have filled its gap.
    if evicted == nil { try disk.removeManifest(in: folder) }
    try disk.removePacks(in: folder, beside: packs, into: reserve) { indexes in
      if let evicted, indexes.upperBound <= evicted.last { return true }
      let place = packs.place(ofIndex: indexes.lowerBound)
      return place < packs.count && packs[place].file != nil
        && packs[place].header.indexes != indexes
        && packs[place].header.lastIndex >= indexes.upperBound
    }
    view.packs = packs.map { (try? $0.reindexed(of: identity.logInstanceID, disk)) ?? $0 }
    view.evicted = evicted
    bucket.reader.adopt(evicted)
  }

  /// Sets `tail` to the log's start, before the first entry of the first segment.
  private func startOfLog(_ header: SegmentHeader, _ tail: inout LogTail) {
    tail.nextOffset = header.baseOffset
    tail.nextIndex = header.firstIndex
    tail.lastTerm = header.termBefore
    if meta.current.nextIndex == header.firstIndex {
      tail.lastLogTime = meta.current.lastLogTime
      tail.maxTimestamp = meta.current.maxTimestamp
    }
  }

  // MARK: Finding segments

  private func findSegments() throws(CommitLogError) -> [Found] {
    let names = try disk.names(in: folder)
    let stores = names.filter { $0.hasSuffix(".store") }.map { String($0.dropLast(6)) }
    try removeLeftovers(names, stores: Set(stores))
    var found: [Found] = []
    for name in stores.sorted(by: Segment<D.File>.precedes) {
      let path = folder + "/" + Segment<D.File>.storeName(name)
      let store = try disk.open(path)
      let (header, flaw) = try SegmentHeader.find(
        store, name: name, identity: identity, after: found.last.map { ($0.store, $0.header) },
        firstIndex: meta.current.firstIndex)
      if let flaw {
        try store.repair { () throws(CommitLogError) in try store.write(header.encoded, at: 0) }
        options.note("\(path): the header was rebuilt (\(flaw))")
      }
      let names = [false, true].map { shares in
        Segment<D.File>.name(
          baseOffset: header.baseOffset, firstIndex: header.firstIndex, sharesBase: shares)
      }
      guard names.contains(name) else {
        throw .corrupt(
          file: path, position: 0, offset: header.baseOffset,
          what: "the header belongs to the file \(names[0]).store")
      }
      found.append(Found(name: name, store: store, header: header))
    }
    found.sort { $0.header.firstIndex < $1.header.firstIndex }
    // Check this before removing any file: if the log's first segment is missing, the others may be all that is left.
    guard found.contains(where: { $0.header.firstIndex == meta.current.firstIndex }) else {
      throw .corrupt(
        file: folder, position: 0, offset: meta.current.startOffset,
        what: found.isEmpty ? "all segments are missing" : "the first segment is missing")
    }
    try removeBeforeStart(&found)
    return found
  }

  /// Removes files without records that an interrupted `roll` left: a store with a temporary name, or a lone index.
  private func removeLeftovers(
    _ names: [String], stores: Set<String>
  ) throws(CommitLogError) {
    var removed = false
    for name in names {
      let isDraft = [".store.new", ".pack.new", ".checkpoint.new", "identity.new", "manifest.new"]
        .contains {
          name.hasSuffix($0)
        }
      let isLoneIndex = name.hasSuffix(".index") && !stores.contains(String(name.dropLast(6)))
      guard isDraft || isLoneIndex else { continue }
      try reserve.remove(folder + "/" + name)
      removed = true
    }
    if removed { try disk.syncFolder(folder) }
  }

  /// Removes the segments before the log's start, which an interrupted removal has left.
  private func removeBeforeStart(_ found: inout [Found]) throws(CommitLogError) {
    var removed = false
    while let first = found.first, first.header.firstIndex < meta.current.firstIndex {
      let path = folder + "/" + Segment<D.File>.indexName(first.name)
      try reserve.remove(first.store.path)
      if disk.exists(path) { try reserve.remove(path) }
      found.removeFirst()
      removed = true
    }
    if removed { try disk.syncFolder(folder) }
  }

  // MARK: Closed segments

  private func openSealed(
    _ found: Found, before next: SegmentHeader, _ tail: inout LogTail
  ) throws(CommitLogError) -> Segment<D.File> {
    let size = try found.store.size()
    guard next.firstIndex >= found.header.firstIndex else {
      throw damage(found, size, found.header.baseOffset, "segments overlap")
    }
    let count = next.firstIndex - found.header.firstIndex
    if let (segment, end) = try openByIndex(found, count: count, end: size), let last = end {
      guard last.nextOffset == next.baseOffset, last.term == next.termBefore else {
        throw damage(
          found, size, last.nextOffset,
          "the next segment, at offset \(next.baseOffset), does not continue this one")
      }
      tail.advance(past: last)
      return segment
    }
    let (segment, scan, stop) = try rebuild(found)
    if case .flaw(let what) = stop {
      throw damage(found, scan.position, scan.nextOffset, what)
    }
    guard scan.position == size, scan.nextIndex == next.firstIndex,
      scan.nextOffset == next.baseOffset
    else {
      throw damage(
        found, scan.position, scan.nextOffset,
        "the segment must end directly after entry \(next.firstIndex - 1)")
    }
    options.note("the index of \(found.store.path) was rebuilt")
    try segment.index.seal()
    if let last = scan.last { tail.advance(past: last) }
    tail.commitMark = max(tail.commitMark, scan.commitMark)
    return segment
  }

  /// Opens a segment by its index, without reading the whole store. Returns nil unless the index has `count` entries,
  /// the last one for the frame that ends at `end`.
  private func openByIndex(
    _ found: Found, count: UInt64, end: UInt64
  ) throws(CommitLogError) -> (Segment<D.File>, last: FrameHeader?)? {
    let path = folder + "/" + Segment<D.File>.indexName(found.name)
    guard disk.exists(path) else { return nil }
    let file = try disk.open(path)
    let entryBytes = UInt64(SegmentIndex<D.File>.entryBytes)
    guard count <= UInt64(UInt32.max), try file.size() == count * entryBytes else { return nil }
    // Do not read through the mapping, where a read error kills the process. An unreadable index is rebuilt.
    let lastEntry =
      count == 0 ? [] : try? file.readBytes(Int(entryBytes), at: (count - 1) * entryBytes)
    guard let lastEntry else { return nil }
    let index = try SegmentIndex(
      file, count: Int(count), maxBytes: options.indexBytes, disk: disk)
    let segment = Segment(
      header: found.header, store: found.store, index: index, name: found.name, end: end,
      reservedEnd: end)
    guard count > 0 else { return end == UInt64(SegmentHeader.size) ? (segment, nil) : nil }
    let last = IndexEntry(lastEntry)
    guard last.position >= UInt64(SegmentHeader.size), last.position < end else { return nil }
    guard let header = try? segment.frameHeader(at: last.position) else { return nil }
    guard header.index == found.header.firstIndex + count - 1,
      header.baseOffset == found.header.baseOffset + UInt64(last.relativeOffset),
      last.position + UInt64(header.frameBytes) == end
    else { return nil }
    return (segment, header)
  }

  /// Reads the whole store and writes a new index.
  private func rebuild(
    _ found: Found
  ) throws(CommitLogError) -> (Segment<D.File>, FrameScan<D.File>, FrameScan<D.File>.Stop) {
    var scan = try FrameScan(found.store, found.header)
    var entries: [IndexEntry] = []
    let base = found.header.baseOffset
    let stop = try scan.run { (header, position, _) in
      entries.append(
        .init(relativeOffset: UInt32(clamping: header.baseOffset - base), position: position))
    }
    let file = try fileForIndex(folder + "/" + Segment<D.File>.indexName(found.name))
    // Reserve no more space than these entries need, so that a server can start with a full disk.
    let needed = entries.count * SegmentIndex<D.File>.entryBytes
    let index = try SegmentIndex(
      file, count: 0, maxBytes: max(options.indexBytes, needed), disk: disk)
    try index.reserve(entries: entries.count)
    for entry in entries { index.append(entry) }
    let segment = Segment(
      header: found.header, store: found.store, index: index, name: found.name, end: scan.position,
      reservedEnd: try found.store.size())
    return (segment, scan, stop)
  }

  /// The file for a rebuilt index. Reuses an old file, which has its disk space already, unless it is unreadable:
  /// writing through a mapping first reads the page, and a read error there kills the process.
  private func fileForIndex(_ path: String) throws(CommitLogError) -> D.File {
    guard disk.exists(path) else { return try disk.create(path) }
    let old = try disk.open(path)
    do throws(CommitLogError) {
      try old.checkReadable()
      return old
    } catch {
      options.note("\(path) cannot be read (\(error)) and will be rebuilt")
      try disk.remove(path)
      return try disk.create(path)
    }
  }

  // MARK: The last segment

  private mutating func openLast(
    _ found: Found, _ tail: inout LogTail
  ) throws(CommitLogError) -> Segment<D.File> {
    if let segment = try openClosed(found, &tail) { return segment }
    // Read from the disk: after a failed sync, the page cache may contain data that never reached it (fsyncgate).
    found.store.dropCache()
    let (segment, scan, stop) = try rebuild(found)
    tail.commitMark = max(tail.commitMark, scan.commitMark)
    let size = try found.store.size()
    try checkTail(found, scan, stop, mark: tail.commitMark)
    if case .flaw = stop {
      let end = try scan.lastNonZero(from: scan.position) ?? size
      options.note(
        "\(found.store.path): removed \(end - scan.position) bytes of a torn write at byte "
          + "\(scan.position), offset \(scan.nextOffset) (a crash interrupted this write)")
      try noteUncertainTail()
      let torn: [Range<UInt64>] = reserve.isScarce(options) ? [scan.position..<end] : []
      let isErased: Bool = try found.store.erase(torn)
      if !isErased {
        try found.store.truncate(to: scan.position)
        segment.publish(reserved: scan.position)
      }
    }
    // An earlier process may have written frames without syncing them. Sync them before they are read.
    try found.store.sync()
    if let last = scan.last { tail.advance(past: last) }
    try reserveIndex(of: segment)
    try disk.syncFolder(folder)
    return segment
  }

  /// Reserves disk space for new index entries. A full disk is no error.
  private func reserveIndex(of segment: Segment<D.File>) throws(CommitLogError) {
    do throws(CommitLogError) {
      try segment.index.reserve()
    } catch {
      guard error.isRetryable else { throw error }
      // Start without disk space for new index entries: reads work, and the first append tries again to reserve it.
    }
  }

  /// Durably marks the log's end as in doubt: acknowledged entries may be lost. This must precede the removal of a torn
  /// write, after which the log looks complete. What looks like a torn write may be acknowledged entries that were
  /// damaged later.
  private mutating func noteUncertainTail() throws(CommitLogError) {
    guard !options.acknowledgesOnWrite else { return }
    var uncertain = meta.current
    uncertain.noteTailLoss()
    try meta.writeDurably(uncertain)
  }

  /// Throws `corrupt` if the invalid end of the log is damage and not a torn write.
  private func checkTail(
    _ found: Found, _ scan: FrameScan<D.File>, _ stop: FrameScan<D.File>.Stop, mark: UInt64
  ) throws(CommitLogError) {
    let what =
      if case .flaw(let flaw) = stop { flaw } else { "the file ends here" }
    guard mark < scan.nextIndex else {
      throw damage(
        found, scan.position, scan.nextOffset, "\(what); entries up to \(mark) were acknowledged")
    }
    guard case .flaw = stop else { return }
    if let proof = try scan.laterWrite(
      isReplicated: !options.acknowledgesOnWrite)
    {
      throw damage(
        found, scan.position, scan.nextOffset,
        "\(what); this is not a torn write, because a later write starts at byte \(proof)")
    }
  }

  /// If the log was closed cleanly, opens its last segment and reads only the last frame. Otherwise returns nil.
  private func openClosed(
    _ found: Found, _ tail: inout LogTail
  ) throws(CommitLogError) -> Segment<D.File>? {
    let closed = meta.current
    guard closed.isClean, closed.lastSegment == found.header.firstIndex,
      closed.nextIndex >= found.header.firstIndex, try found.store.size() == closed.storeEnd
    else { return nil }
    let count = closed.nextIndex - found.header.firstIndex
    guard let (segment, _) = try openByIndex(found, count: count, end: closed.storeEnd) else {
      return nil
    }
    if count > 0 {
      // This access also checks that the whole index file is readable, before it is written through its mapping.
      guard let entry = segment.index[Int(count) - 1],
        let last = try checkedFrame(found.store, at: entry.position)
      else { return nil }
      guard last.nextOffset == closed.nextOffset else { return nil }
      tail.advance(past: last)
    }
    try reserveIndex(of: segment)
    return segment
  }

  /// The header of the frame at `position`, with header and body verified; nil if the frame is invalid.
  private func checkedFrame(
    _ store: D.File, at position: UInt64
  ) throws(CommitLogError) -> FrameHeader? {
    let region = ReadRegion(capacity: 4096)
    _ = try region.load(store, at: position, need: FrameHeader.size, want: 4096, reach: .disk)
    guard region.count >= FrameHeader.size, let base = region.bytes(from: position).baseAddress,
      let header = try? FrameHeader(checking: base)
    else { return nil }
    _ = try region.load(
      store, at: position, need: header.frameBytes, want: 0, limit: try store.size(),
      reach: .disk)
    return header.flaw(ofFrame: region.bytes(from: position)) == nil ? header : nil
  }

  private func damage(
    _ found: Found, _ position: UInt64, _ offset: UInt64, _ what: String
  ) -> CommitLogError {
    .corrupt(file: found.store.path, position: position, offset: offset, what: what)
  }
}
