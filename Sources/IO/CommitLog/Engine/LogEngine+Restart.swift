/// Where a log goes on after a snapshot.
package struct LogRestart: Sendable {
  let tail: LogTail
  let packedStart: UInt64?

  /// - Parameter packedStart: the default log's start, if packs have the live records of the earlier entries.
  package init(behind tail: LogTail, packedStart: UInt64? = nil) {
    self.tail = tail
    self.packedStart = packedStart
  }
}

/// Restarting the log after an installed snapshot, which replaces all earlier entries.

extension LogEngine {
  /// Removes all entries and starts an empty log after the tail, with its term, offset and times. Durable on return. The
  /// caller must first record the restart durably. If a crash interrupts it, old and new files may be mixed; the next
  /// opening then finishes the restart (`init(restart:)`).
  package func restart(_ restart: LogRestart) throws(CommitLogError) {
    try withWriter { (writer) throws(CommitLogError) in try writer.restart(restart) }
    forgetDroppedObjects()
  }
}

extension LogWriter {
  mutating func restart(_ restart: LogRestart) throws(CommitLogError) {
    let tail = restart.tail
    try checkWritable()
    try orPoison(always: true) { (writer) throws(CommitLogError) in
      let (segment, meta) = try LogWriter.createEmptyLog(
        writer.identity, restart, tailDoubt: writer.tailDoubt, writer.disk,
        writer.folder, writer.options, writer.reserve)
      writer.meta = meta
      var view = LogView(segments: [segment], startOffset: tail.nextOffset, tail: tail)
      if let start = restart.packedStart {
        view.packs = writer.view.packs
        view.evicted = writer.view.evicted
        view.packs.extend(to: tail.nextIndex - 1)
        view.startOffset = max(start, view.firstOffset)
      }
      view.tail.commitMark = tail.nextIndex - 1
      view.epoch = writer.view.epoch + 1
      writer.view = view
      writer.box.publish(view)
      // Make readers clear their caches once more: they may have cached old bytes since the new view was published.
      writer.view.epoch += 1
      writer.box.publish(writer.view)
    }
  }

  /// Replaces the segments and the meta file in `folder` by an empty log that continues after `tail`. Keeps the old
  /// log's `tailDoubt`: that log may have lost acknowledged entries even beyond `tail`.
  static func createEmptyLog(
    _ identity: LogIdentity, _ restart: LogRestart, tailDoubt: TailDoubt, _ disk: D,
    _ folder: String, _ options: CommitLog.Options, _ reserve: Reserve<D>
  ) throws(CommitLogError) -> (Segment<D.File>, MetaFile<D.File>) {
    let tail = restart.tail
    if restart.packedStart == nil { try disk.removeAllPacks(in: folder) }
    for name in try disk.names(in: folder)
    where [".store", ".index", ".store.new"].contains(where: { name.hasSuffix($0) }) {
      try disk.remove(folder + "/" + name)
    }
    let header = SegmentHeader(
      identity: identity, baseOffset: tail.nextOffset, firstIndex: tail.nextIndex,
      termBefore: tail.lastTerm)
    let name = Segment<D.File>.name(
      baseOffset: header.baseOffset, firstIndex: header.firstIndex, sharesBase: false)
    let segment = try makeSegment(header, name: name, disk, folder, options, reserve)
    var meta = LogMeta()
    meta.startOffset = restart.packedStart ?? tail.nextOffset
    meta.hasPacks = restart.packedStart != nil
    meta.firstIndex = tail.nextIndex
    meta.commitMark = tail.nextIndex - 1
    meta.nextOffset = tail.nextOffset
    meta.nextIndex = tail.nextIndex
    meta.lastTerm = tail.lastTerm
    meta.lastLogTime = tail.lastLogTime
    meta.maxTimestamp = tail.maxTimestamp
    meta.lastSegment = tail.nextIndex
    meta.tailDoubt = tailDoubt
    meta.storeEnd = segment.end
    let path = DataFolder.metaFile(in: folder)
    let file = try reserve.create(
      path + ".new", named: path,
      bytes: TwoSlotFile<D.File>.slotDistance + UInt64(LogMeta.slotBytes))
    let written = try MetaFile(creating: file, logInstanceID: identity.logInstanceID, meta)
    try disk.rename(path + ".new", to: path)
    try disk.syncFolder(folder)
    return (segment, written)
  }
}

extension LogEngine {
  /// Finishes a `restart` that a crash interrupted.
  static func finish(
    _ restart: LogRestart, _ identity: LogIdentity, _ disk: D, _ folder: String,
    _ options: CommitLog.Options, _ reserve: Reserve<D>
  ) throws(CommitLogError) {
    try disk.keepFolderOpen(folder)
    let path = DataFolder.metaFile(in: folder)
    var doubt = TailDoubt(isOpen: true)
    if disk.exists(path),
      let meta = try? MetaFile(
        reading: try disk.open(path), logInstanceID: identity.logInstanceID, note: { _ in })
    {
      doubt = meta.current.tailDoubt
    }
    _ = try LogWriter<D>.createEmptyLog(
      identity, restart, tailDoubt: doubt, disk, folder, options, reserve)
  }
}
