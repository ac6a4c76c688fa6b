/// Writes a log: appends entries, starts segments, truncates, closes. Used only under the engine's lock. Invariant:
/// everything that `box` publishes to readers is durable.
struct LogWriter<D: Disk>: Sendable {
  let disk: D
  let folder: String
  let identity: LogIdentity
  let options: CommitLog.Options
  let reserve: Reserve<D>
  let box: LogViewBox<D.File>
  var view: LogView<D.File>
  var meta: MetaFile<D.File>
  /// When `refreshMeta` last updated the meta file, by the clock in `options`.
  var metaTime: UInt64
  /// Time from the last entry's first append to its write here, in ns. Long on a follower that catches up.
  var lag: UInt64 = 0
  /// Why the log accepts no more writes; nil while it accepts them.
  var poison: String?
  /// The lock on the data folder; released by `close`.
  var lock: D.Lock?
  var tailDoubt: TailDoubt
  /// The bytes and index entries of the current write. Valid only during `writeChunk`, and kept for their memory.
  nonisolated(unsafe) var chunkPieces: [UnsafeRawBufferPointer] = []
  var chunkEntries: [IndexEntry] = []

  var active: Segment<D.File> { view.segments[view.segments.count - 1] }

  /// Whether the space of the open segment is the last that entries have.
  var livesOnReserve: Bool {
    active.reserved > active.end && reserve.isScarce(options)
      && !reserve.replaces(unwritten: active.reserved - active.end)
  }

  func checkWritable() throws(CommitLogError) {
    if view.isClosed { throw .closed }
    if let poison { throw .poisoned(why: poison) }
  }

  /// Runs `body`. If it fails, poisons the log: no more writes are accepted. After a lack of disk space or file
  /// descriptors, this happens only if `always` is true.
  mutating func orPoison(
    always: Bool = false, _ body: (inout LogWriter<D>) throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    do throws(CommitLogError) {
      try body(&self)
    } catch {
      if error.isRetryable, !always { throw error }
      if poison == nil { poison = error.description }
      throw error
    }
  }

  var currentMeta: LogMeta {
    LogMeta(
      startOffset: view.startOffset, firstIndex: view.firstIndex, commitMark: view.tail.commitMark,
      nextOffset: view.tail.nextOffset, nextIndex: view.tail.nextIndex,
      lastTerm: view.tail.lastTerm, lastLogTime: view.tail.lastLogTime,
      maxTimestamp: view.tail.maxTimestamp, lastSegment: active.firstIndex,
      storeEnd: active.end, tailDoubt: tailDoubt, hasPacks: !view.packs.isEmpty)
  }

  /// Raises the commit mark, the highest index that is known never to be replaced. Damage up to it is never treated as a torn write.
  mutating func noteCommitted(_ index: UInt64) {
    if raiseCommitMark(to: index) { box.publish(view) }
  }

  /// Raises the commit mark and makes it durable. Writes nothing if the mark on disk is already high enough.
  mutating func saveCommitMark(_ index: UInt64) throws(CommitLogError) {
    noteCommitted(index)
    guard view.tail.commitMark > meta.durableCommitMark else { return }
    try checkWritable()
    do throws(CommitLogError) {
      try orPoison { (writer) throws(CommitLogError) in
        try writer.disk.checkFolder(writer.folder)
        try writer.meta.writeSynced(writer.currentMeta)
      }
    } catch {
      // Ignore a full disk, which a copy-on-write file system reports even for overwriting. The next call retries.
      guard error.isRetryable else { throw error }
    }
  }

  /// Raises the commit mark in `view`, and returns whether it rose. The caller must then publish the view.
  private mutating func raiseCommitMark(to index: UInt64) -> Bool {
    let mark = min(index, view.tail.nextIndex - 1)
    guard mark > view.tail.commitMark else { return false }
    view.tail.commitMark = mark
    return true
  }

  /// Truncates the active segment's files after the last entry, writes the meta file, and releases the lock. Releases
  /// the lock even if closing fails or an earlier write failed.
  mutating func close() throws(CommitLogError) {
    guard !view.isClosed else { return }
    defer {
      view.isClosed = true
      box.publish(view)
      lock = nil
    }
    if let poison { throw .poisoned(why: poison) }
    // The next start needs the open segment's space if it has nothing else to commit a deletion in.
    guard !livesOnReserve else { return try meta.writeDurably(currentMeta) }
    try sealActive()
    var meta = currentMeta
    meta.isClean = true
    try self.meta.writeDurably(meta)
  }
}

// MARK: - Appending

/// The next frame to write, in a list of batches: the batch's position, and the frame's position in it.
private struct WriteProgress {
  var batch = 0
  var frame = 0
}

extension LogWriter {
  /// Writes `batches` in order, each one completely or not at all. Returns how many are durable, and the error if not
  /// all are. Entries up to the index `committed` are known to be committed, as for `noteCommitted`.
  mutating func write(
    _ batches: [FrameBatch], committed: UInt64 = 0
  ) -> (written: Int, error: CommitLogError?) {
    let isMarked = raiseCommitMark(to: committed)
    let now = options.clock()
    var progress = WriteProgress()
    var failure: CommitLogError?
    do throws(CommitLogError) {
      try checkWritable()
      let fitting = contiguousPrefix(of: batches)
      while progress.batch < fitting.count {
        if fitting[progress.batch].isEmpty {
          progress.batch += 1
          continue
        }
        try rollIfFull(for: fitting[progress.batch].finished[progress.frame])
        do throws(CommitLogError) {
          try writeChunk(fitting, &progress)
        } catch .diskFull
          where poison == nil && reserveHolds(fitting[progress.batch].finished[progress.frame])
        {
          try orPoison { (writer) throws(CommitLogError) in try writer.roll(intoReserve: true) }
          continue
        }
        lag = max(now, view.tail.lastLogTime) - view.tail.lastLogTime
      }
      if fitting.count < batches.count {
        let index = batches[fitting.count].firstIndex ?? 0
        throw CommitLogError.notNext(index: index, expected: view.tail.nextIndex)
      }
    } catch {
      failure = error
      if progress.frame > 0 {
        removePartialBatch(batches[progress.batch])
        if let poison { failure = .poisoned(why: poison) }
      }
    }
    if progress.batch > 0 {
      if options.acknowledgesOnWrite { view.tail.commitMark = view.tail.nextIndex - 1 }
      box.publish(view)
      refreshMeta(now)
    } else if isMarked, failure == nil {
      box.publish(view)
    }
    return (progress.batch, failure)
  }

  private func reserveHolds(_ frame: FrameBatch.Frame) -> Bool {
    reserve.held.entries >= SegmentHeader.size + frame.length
  }

  /// The batches at the front of the list that continue the log, and each other, without a gap.
  private func contiguousPrefix(of batches: [FrameBatch]) -> ArraySlice<FrameBatch> {
    var index = view.tail.nextIndex
    var offset = view.tail.nextOffset
    var count = 0
    for batch in batches {
      guard let first = batch.finished.first else {
        count += 1
        continue
      }
      guard first.index == index, first.baseOffset == offset else { break }
      index = batch.last.index + 1
      offset = batch.last.nextOffset
      count += 1
    }
    return batches[..<count]
  }

  /// Whether `frame` fits in `segment`, which has `entries` entries and ends at the byte `end`.
  private func fits(
    _ frame: FrameBatch.Frame, in segment: Segment<D.File>, _ index: SegmentIndex<D.File>,
    behind end: UInt64, entries: Int
  ) -> Bool {
    guard entries < index.capacity else { return false }
    guard frame.baseOffset - segment.baseOffset <= UInt64(UInt32.max) else { return false }
    guard entries > 0, end + UInt64(frame.length) > UInt64(options.segmentBytes) else {
      return true
    }
    // A store from the reserve may be larger than a segment.
    return end + UInt64(frame.length) <= segment.reserved && !reserve.isComplete
  }

  private mutating func rollIfFull(for frame: FrameBatch.Frame) throws(CommitLogError) {
    let segment = active
    let index = segment.index
    let entries = index.count
    guard entries > 0, !fits(frame, in: segment, index, behind: segment.end, entries: entries)
    else { return }
    try orPoison { (writer) throws(CommitLogError) in try writer.roll() }
  }

  /// Writes as many frames as fit in the active segment, with one write and one sync.
  private mutating func writeChunk(
    _ batches: ArraySlice<FrameBatch>, _ progress: inout WriteProgress
  ) throws(CommitLogError) {
    let segment = active
    let index = segment.index
    let start = segment.end
    var end = start
    chunkPieces.removeAll(keepingCapacity: true)
    chunkEntries.removeAll(keepingCapacity: true)
    var lastFrame: UnsafeMutableRawPointer?
    var next = progress
    collecting: while next.batch < batches.count {
      let batch = batches[next.batch]
      let firstFrame: Int = next.frame
      while next.frame < batch.frames {
        let frame = batch.finished[next.frame]
        guard
          fits(frame, in: segment, index, behind: end, entries: index.count + chunkEntries.count)
        else { break }
        chunkEntries.append(
          .init(
            relativeOffset: UInt32(frame.baseOffset - segment.baseOffset), position: end))
        end += UInt64(frame.length)
        let memory = batch.memory + frame.start
        FrameHeader.setStartsWrite(lastFrame == nil, memory)
        lastFrame = memory
        next.frame += 1
      }
      batch.addBytes(of: firstFrame..<next.frame, to: &chunkPieces)
      guard next.frame == batch.frames else { break collecting }
      next = WriteProgress(batch: next.batch + 1, frame: 0)
    }
    if let lastFrame {
      let header = try LogWriter.checked(lastFrame)
      try putChunk(at: start, end: end, in: segment, index)
      for entry in chunkEntries { index.append(entry) }
      segment.publish(end: end)
      view.tail.advance(past: header)
    }
    progress = next
  }

  /// Verifies a frame header before it is written, in case the memory was corrupted since the frame was built.
  private static func checked(
    _ frame: UnsafeMutableRawPointer
  ) throws(CommitLogError) -> FrameHeader {
    do throws(FrameHeader.Flaw) {
      return try FrameHeader(checking: frame)
    } catch {
      preconditionFailure("a frame to be written is corrupt in memory: \(error.text)")
    }
  }

  /// Writes and syncs `chunkPieces`. If the disk is full, nothing of them stays in the store.
  private mutating func putChunk(
    at start: UInt64, end: UInt64, in segment: Segment<D.File>, _ index: SegmentIndex<D.File>
  ) throws(CommitLogError) {
    try orPoison { (writer) throws(CommitLogError) in
      try index.reserve(atLeast: index.count + writer.chunkEntries.count)
      try writer.allocate(upTo: end, in: segment)
      do throws(CommitLogError) {
        try ZeroFill.write(
          after: start..<end, upTo: segment.reserved, step: writer.options.reserveStep,
          to: segment.store)
        try segment.store.write(writer.chunkPieces, at: start)
      } catch .diskFull(let file) {
        // The disk can get full during the write if the file system reserves no space. Remove what was written.
        try writer.orPoison(always: true) { (_) throws(CommitLogError) in
          try segment.store.truncate(to: start)
          segment.publish(reserved: start)
          try segment.store.sync()
        }
        throw .diskFull(file: file)
      }
      try segment.store.sync()
    }
  }

  /// Reserves disk space in steps, so that a full disk is detected before any byte is written.
  private func allocate(
    upTo end: UInt64, in segment: Segment<D.File>
  ) throws(CommitLogError) {
    let reserved = segment.reserved
    guard end > reserved else { return }
    let step = UInt64(options.reserveStep)
    let wanted = min((end + step - 1) / step * step, max(end, UInt64(options.segmentBytes)))
    do throws(CommitLogError) {
      try segment.store.reserve(from: reserved, to: wanted)
      segment.publish(reserved: wanted)
    } catch .diskFull {
      // There is no space for a whole step. Reserve only what this write needs.
      try segment.store.reserve(from: reserved, to: end)
      segment.publish(reserved: end)
    }
  }

  private mutating func removePartialBatch(_ batch: FrameBatch) {
    guard poison == nil, let index = batch.firstIndex else { return }
    do throws(CommitLogError) {
      try truncateSuffix(fromIndex: index)
    } catch {
      if poison == nil { poison = error.description }
    }
  }

  /// Updates the meta file if it is more than a second old. Does not sync it.
  private mutating func refreshMeta(_ now: UInt64) {
    guard now > metaTime + 1_000_000_000 || now < metaTime else { return }
    metaTime = now
    do throws(CommitLogError) {
      // If this fails, the meta file's state is unknown, and the log must accept no more writes.
      try orPoison { (writer) throws(CommitLogError) in try writer.meta.write(writer.currentMeta) }
    } catch {
      // Report the error, but do not fail the write: its entries are durable, and contain the commit mark, too.
      options.note("the meta file could not be updated (no record is lost): \(error)")
    }
  }
}
