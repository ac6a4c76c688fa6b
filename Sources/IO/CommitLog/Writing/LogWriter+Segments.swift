// Starting new segments, and truncating the log at either end.

extension LogWriter {
  /// Closes the active segment and starts a new one. The old files are truncated and durable before the new ones
  /// appear. The new ones are durable before an entry in them is acknowledged.
  /// - Parameter intoReserve: whether the new store is that of the reserve, even if the disk has space for an empty one.
  mutating func roll(intoReserve: Bool = false) throws(CommitLogError) {
    let old = active
    guard !(intoReserve && old.isEmpty) else { return try replaceEmptyStore() }
    try sealActive()
    let tail = view.tail
    let header = SegmentHeader(
      identity: identity, baseOffset: tail.nextOffset, firstIndex: tail.nextIndex,
      termBefore: tail.lastTerm)
    let name = Segment<D.File>.name(
      baseOffset: header.baseOffset, firstIndex: header.firstIndex,
      sharesBase: old.baseOffset == header.baseOffset)
    let segment: Segment<D.File>
    do throws(CommitLogError) {
      segment = try LogWriter.makeSegment(
        header, name: name, disk, folder, options, reserve, intoReserve: intoReserve)
    } catch {
      if error.isRetryable { try removeUnfinished(name) }
      throw error
    }
    view.segments.append(segment)
    old.index.release()
  }

  /// Gives the open segment, which has no entries, the store of the reserve.
  private mutating func replaceEmptyStore() throws(CommitLogError) {
    let old = active
    let store = try reserve.takeStore(as: old.store.path + ".new", named: old.store.path)
    try store.write(old.header.encoded, at: 0)
    view.segments[view.segments.count - 1] = try LogWriter.publish(
      store, old.header, old.index, name: old.name, disk, folder)
  }

  /// Truncates the active segment's files after its last entry, and sets the store's modification time to the time when
  /// that entry was first appended. Retention computes the segment's age from it. Otherwise the segment would look new
  /// after it was closed, or after a follower or a restore copied old entries.
  func sealActive() throws(CommitLogError) {
    let written = try active.store.modificationTime()
    try active.seal()
    active.store.setModificationTime(written - min(written, lag))
  }

  /// Creates an empty segment, durable on return. The store file gets its final name last, so that recovery can remove
  /// an unfinished segment. No file is opened after the renaming, because that can fail for lack of file descriptors.
  static func makeSegment(
    _ header: SegmentHeader, name: String, _ disk: D, _ folder: String,
    _ options: CommitLog.Options, _ reserve: Reserve<D>? = nil, intoReserve: Bool = false
  ) throws(CommitLogError) -> Segment<D.File> {
    let indexPath = folder + "/" + Segment<D.File>.indexName(name)
    var index: SegmentIndex<D.File>
    do throws(CommitLogError) {
      index = try SegmentIndex(
        try disk.create(indexPath), count: 0, maxBytes: options.indexBytes, disk: disk)
      try index.reserve(atLeast: reserve?.hasIndex == false && intoReserve ? 1 : index.capacity)
    } catch {
      guard case .diskFull = error, let reserve else { throw error }
      let file = try reserve.takeIndex(as: indexPath)
      index = try SegmentIndex(file, count: 0, maxBytes: options.indexBytes, disk: disk)
      try index.reserve(entries: Int(try file.size()) / SegmentIndex<D.File>.entryBytes)
    }
    let path = folder + "/" + Segment<D.File>.storeName(name)
    var store: D.File
    do throws(CommitLogError) {
      guard !intoReserve else { throw .diskFull(file: path) }
      store = try disk.create(path + ".new", named: path)
      try store.write(header.encoded, at: 0)
    } catch {
      guard case .diskFull = error, let reserve else { throw error }
      store = try reserve.takeStore(as: path + ".new", named: path)
      try store.write(header.encoded, at: 0)
    }
    return try publish(store, header, index, name: name, disk, folder)
  }

  /// Gives a new store its name, durably.
  private static func publish(
    _ store: D.File, _ header: SegmentHeader, _ index: SegmentIndex<D.File>, name: String,
    _ disk: D, _ folder: String
  ) throws(CommitLogError) -> Segment<D.File> {
    let size = try store.size()
    try store.sync()
    try disk.rename(store.path + ".new", to: store.path)
    try disk.syncFolder(folder)
    return Segment(
      header: header, store: store, index: index, name: name, end: UInt64(SegmentHeader.size),
      reservedEnd: size)
  }

  private func removeUnfinished(_ name: String) throws(CommitLogError) {
    let store = folder + "/" + Segment<D.File>.storeName(name)
    for path in [store + ".new", store, folder + "/" + Segment<D.File>.indexName(name)]
    where disk.exists(path) {
      try reserve.remove(path)
    }
  }

  private mutating func removeSegment(_ segment: Segment<D.File>) throws(CommitLogError) {
    try reserve.remove(folder + "/" + Segment<D.File>.storeName(segment.name))
    let index = folder + "/" + Segment<D.File>.indexName(segment.name)
    if disk.exists(index) { try reserve.remove(index) }
  }

  /// Removes all entries from `index` on. First lowers the durable commit mark, then removes whole segments from the
  /// newest on, then truncates the remaining one. After a crash at any point, the log has no gap.
  mutating func truncateSuffix(fromIndex index: UInt64) throws(CommitLogError) {
    try checkWritable()
    guard index < view.tail.nextIndex else { return }
    precondition(index >= view.firstIndex, "entry \(index) is below the first, \(view.firstIndex)")
    precondition(
      options.acknowledgesOnWrite || index > view.tail.commitMark,
      "entry \(index) is committed: the commit mark is \(view.tail.commitMark)")
    let old = view
    let keep = view.segment(ofIndex: index)
    let segment = view.segments[keep]
    let ordinal = Int(index - segment.firstIndex)
    let cut = try segment.frame(at: ordinal).position
    var tail = try view.tail(before: index)
    tail.commitMark = min(view.tail.commitMark, index - 1)
    view.tail = tail
    view.segments.removeSubrange((keep + 1)...)
    view.epoch += 1
    try orPoison { (writer) throws(CommitLogError) in
      do throws(CommitLogError) {
        var meta = writer.currentMeta
        meta.storeEnd = cut
        try writer.meta.writeDurably(meta)
      } catch {
        // Nothing was truncated yet, so the old view is still valid.
        writer.view = old
        throw error
      }
      writer.box.publish(writer.view)
    }
    try orPoison(always: true) { (writer) throws(CommitLogError) in
      for dropped in old.segments[(keep + 1)...].reversed() {
        try writer.removeSegment(dropped)
        try writer.disk.syncFolder(writer.folder)
      }
      let writes: [Range<UInt64>] = writer.writesToErase(in: segment, from: ordinal)
      segment.index.removeEntries(from: ordinal)
      segment.publish(end: cut)
      let isErased: Bool = try segment.store.erase(writes)
      if !isErased {
        let kept: UInt64 = writer.livesOnReserve ? segment.reserved : cut
        segment.publish(reserved: cut)
        try segment.store.truncate(to: cut)
        if kept > cut, (try? segment.store.reserve(from: cut, to: kept)) == true {
          segment.publish(reserved: kept)
        }
        try segment.store.sync()
      }
      // Make readers clear their caches once more: they may have cached old bytes since the new view was published.
      writer.view.epoch += 1
      writer.box.publish(writer.view)
    }
  }

  /// The bytes of each write from the frame `ordinal` on. The newest is first, so a crash while they are erased leaves only a
  /// torn write. Empty if the store is to be truncated instead: it can spare the space, or is damaged.
  private func writesToErase(in segment: Segment<D.File>, from ordinal: Int) -> [Range<UInt64>] {
    let count: Int = segment.index.count
    guard ordinal < count, reserve.isScarce(options) else { return [] }
    var writes: [Range<UInt64>] = []
    var end: UInt64 = segment.end
    for number in (ordinal..<count).reversed() {
      guard let frame = try? segment.frame(at: number), frame.position < end else { return [] }
      guard frame.header.startsWrite || number == ordinal else { continue }
      writes.append(frame.position..<end)
      end = frame.position
    }
    return writes
  }

  /// Removes all records from `offset` on, which must be the first of its batch.
  mutating func truncateSuffix(from offset: UInt64) throws(CommitLogError) {
    try checkWritable()
    guard offset >= view.startOffset else {
      throw .offsetTruncated(offset: offset, start: view.startOffset)
    }
    guard offset < view.tail.nextOffset else {
      guard offset == view.tail.nextOffset else {
        throw .offsetOutOfRange(offset: offset, available: view.offsets)
      }
      return
    }
    let segment = view.segments[view.segment(ofOffset: offset)]
    let header = try segment.frame(holding: offset).header
    guard header.baseOffset == offset else {
      throw .insideBatch(offset: offset, batch: header.offsets)
    }
    try truncateSuffix(fromIndex: header.index)
  }

  /// Makes `offset` the log's start, durably in the meta file, and then removes the segments entirely before it, oldest
  /// first. If a crash interrupts the removal, the next opening finishes it.
  mutating func truncatePrefix(before offset: UInt64) throws(CommitLogError) {
    try checkWritable()
    guard offset <= view.tail.nextOffset else {
      throw .offsetOutOfRange(offset: offset, available: view.offsets)
    }
    guard offset > view.startOffset else { return }
    var first = 0
    while first + 1 < view.segments.count, view.segments[first + 1].baseOffset <= offset {
      first += 1
    }
    try dropSegments(before: view.segments[first], startOffset: offset)
  }

  /// Makes `startOffset` the log's start, durably, and then removes all segments before `first`.
  /// - Parameter keepsPacks: false if nothing before `first` is needed. Then the packs go with the segments.
  mutating func dropSegments(
    before first: Segment<D.File>, startOffset: UInt64, keepsPacks: Bool = false
  ) throws(CommitLogError) {
    try orPoison { (writer) throws(CommitLogError) in
      let before = writer.view
      var dropped: [Segment<D.File>] = []
      writer.view.startOffset = startOffset
      while writer.view.segments[0] !== first { dropped.append(writer.view.segments.removeFirst()) }
      if !dropped.isEmpty, !keepsPacks { writer.view.packs = [] }
      do throws(CommitLogError) {
        try writer.meta.writeDurably(writer.currentMeta)
      } catch {
        writer.view = before
        throw error
      }
      writer.box.publish(writer.view)
      for segment in dropped { try writer.removeSegment(segment) }
      if !dropped.isEmpty { try writer.disk.syncFolder(writer.folder) }
      if writer.view.packs.count < before.packs.count {
        try writer.disk.removeAllPacks(in: writer.folder, into: writer.reserve)
      }
    }
  }
}

extension DiskFile {
  /// Overwrites the ranges with zeros, each durably before the next. Returns false if there are none, or if that needs more
  /// space than is free, as on a copy-on-write file system.
  func erase(_ ranges: [Range<UInt64>]) throws(CommitLogError) -> Bool {
    for range in ranges {
      do throws(CommitLogError) {
        // A header goes last. Without it, recovery could take a frame inside a value for a later write.
        for start in stride(from: range.lowerBound, to: range.upperBound, by: 1 << 18).reversed() {
          try writeZeros(from: start, to: min(range.upperBound, start + (1 << 18)))
        }
      } catch {
        guard case .diskFull = error else { throw error }
        return false
      }
      try sync()
    }
    return !ranges.isEmpty
  }
}
