/// Streams the log as it was when the backup began, while appends and retention continue. The files of removed segments
/// stay open until the backup ends. Needs memory for the largest frame, and for one section of a pack.
struct BackupWriter<D: Disk> {
  private let engine: LogEngine<D>
  private let view: LogView<D.File>
  private let header: BackupHeader
  /// Keeps the current section of a pack between calls.
  private let packs: PieceReader<D>
  /// Position of the backup's first segment in `view.segments`.
  private let firstSegment: Int
  /// Byte position of the backup's first frame in that segment's store.
  private let firstPosition: UInt64
  private let region = ReadRegion(capacity: BackupHeader.maxChunkBytes)
  /// Maximum size of one piece in bytes; a larger frame gets a piece of its own.
  var pieceBytes = BackupHeader.maxChunkBytes
  /// Whether an object's evicted records are all deleted by entries that the backup has.
  var isGivenUp: (PackObject, EvictedEnd) -> Bool = { _, _ in false }
  /// If set, the records that precede the frames are only those that are live here.
  var live: LiveLogs?

  private enum Phase { case header, frames, over }

  private var phase = Phase.header
  /// What is not sent yet of the state.
  private var state: ArraySlice<UInt8>
  /// The next entry whose packed records are to be sent.
  private var packed: UInt64 = 1
  private var segment: Int
  private var position: UInt64
  private var sequence: UInt64 = 0
  private var payloadBytes: UInt64 = 0
  private var frames: UInt64 = 0

  /// - Parameters:
  ///   - committedEnd: records below this offset are known to be committed.
  ///   - state: the replicated state before the log's first entry. With it, the backup has all entries.
  ///   - stateIndex: the last entry that `state` includes, if that is a committed entry of the log. Of the entries up to
  ///     it, the backup has only the records, as if they were packed.
  init(
    _ engine: LogEngine<D>, committedEnd: UInt64 = 0, state: [UInt8] = [], stateIndex: UInt64 = 0
  ) throws(CommitLogError) {
    self.engine = engine
    self.state = state[...]
    (view, header, firstSegment, firstPosition) = try engine.consistently {
      (view) throws(CommitLogError) in
      let isAll = engine.options.acknowledgesOnWrite
      let tail = isAll ? view.tail : try view.committedTail(through: committedEnd)
      var header = BackupHeader(
        engine.identity, tail: tail, startOffset: min(view.startOffset, tail.nextOffset),
        featureLevel: engine.featureLevel)
      try view.checkReadable(view.packsBelowFloor)
      for pack in view.packsBelowFloor { try pack.checkDecodable(with: engine.options.codec) }
      header.hasPacks = !view.packsBelowFloor.isEmpty
      if stateIndex >= view.firstIndex {
        guard stateIndex < tail.nextIndex else { throw .changedDuringBackup }
        let before = try view.tail(before: stateIndex + 1)
        header.hasPacks = true
        header.stateBytes = UInt64(state.count)
        header.baseOffset = before.nextOffset
        header.firstIndex = before.nextIndex
        header.termBefore = before.lastTerm
        let number = view.segment(ofIndex: stateIndex)
        let segment = view.segments[number]
        let last = try segment.frame(at: Int(stateIndex - segment.firstIndex))
        return (view, header, number, last.end)
      }
      guard state.isEmpty, !header.hasPacks else {
        let first = view.segments[0].header
        header.stateBytes = UInt64(state.count)
        header.baseOffset = first.baseOffset
        header.firstIndex = first.firstIndex
        header.termBefore = first.termBefore
        return (view, header, 0, UInt64(SegmentHeader.size))
      }
      guard header.startOffset < tail.nextOffset else {
        return (view, header, view.segments.count, 0)
      }
      let number = view.segment(ofOffset: header.startOffset)
      let segment = view.segments[number]
      let first = try segment.frame(holding: header.startOffset)
      header.baseOffset = first.header.baseOffset
      header.firstIndex = first.header.index
      header.termBefore = try view.tail(before: first.header.index).lastTerm
      return (view, header, number, first.position)
    }
    packs = PieceReader(engine, reach: .bucket, view: view)
    segment = firstSegment
    position = firstPosition
  }

  /// The next piece of the backup; nil after the last one.
  mutating func next() throws(CommitLogError) -> [UInt8]? {
    switch phase {
    case .header:
      phase = .frames
      return header.encoded
    case .frames where !state.isEmpty:
      var piece: [UInt8] = []
      let next = state.prefix(BackupHeader.maxChunkBytes)
      state = state.dropFirst(next.count)
      next.withUnsafeBytes { addChunk($0, to: &piece) }
      return piece
    case .frames:
      if let piece = try nextPacked() { return piece }
      if let piece = try nextFrame() { return piece }
      guard header.firstIndex + frames == header.nextIndex else { throw .changedDuringBackup }
      phase = .over
      return trailer()
    case .over: return nil
    }
  }

  /// Whether evicted records are still to be sent.
  var needsStore: Bool { header.hasPacks && packed <= min(view.lastEvicted, header.firstIndex - 1) }

  /// Estimated total size of the backup's frames in bytes.
  var frameBytes: UInt64 {
    let (firstSegment, firstPosition): (Int, UInt64) =
      header.hasPacks ? (0, UInt64(SegmentHeader.size)) : (self.firstSegment, self.firstPosition)
    let bytes =
      view.segments[firstSegment...].reduce(0) { $0 + $1.end }
      + view.packsBelowFloor.reduce(0) { $0 + $1.header.rawBytes }
    // Avoid a negative size: the log may have been truncated to before `firstPosition` since the backup began.
    return max(bytes, firstPosition) - firstPosition
  }

  var summary: BackupSummary {
    let bytes =
      UInt64(BackupHeader.size) + payloadBytes + UInt64(BackupHeader.trailerBytes)
      + (sequence + 1) * UInt64(BackupHeader.chunkHeaderBytes)
    return BackupSummary(
      offsets: header.startOffset..<header.nextOffset, frames: frames, bytes: bytes,
      clusterID: "\(header.clusterID)")
  }

  /// The next packed records, verified and encoded as chunks; nil after the last ones.
  private mutating func nextPacked() throws(CommitLogError) -> [UInt8]? {
    var chunks: [UInt8] = []
    while header.hasPacks, packed < header.firstIndex, chunks.isEmpty {
      let pieces: Pieces
      do throws(CommitLogError) {
        let rest: ClosedRange<UInt64> = packed...header.firstIndex - 1
        pieces =
          if let live { try packs.read(rest, keeping: live) } else {
            try packs.read(rest) { _ in true }
          }
      } catch {
        guard error.isRemote, packed <= view.lastEvicted,
          let object = view.evicted?.objects.first(where: { $0.indexes.contains(packed) }),
          isGivenUp(object, EvictedEnd(view))
        else { throw error }
        packed = min(object.indexes.upperBound, view.lastEvicted) + 1
        continue
      }
      packed = pieces.indexes.upperBound + 1
      pieces.bytes.withUnsafeBytes { bytes in
        for start in stride(from: 0, to: bytes.count, by: BackupHeader.maxChunkBytes) {
          addChunk(.init(rebasing: bytes[start...].prefix(BackupHeader.maxChunkBytes)), to: &chunks)
        }
      }
    }
    return chunks.isEmpty ? nil : chunks
  }

  /// The next frames, verified and encoded as chunks, about 1 MiB in total; nil after the last one.
  private mutating func nextFrame() throws(CommitLogError) -> [UInt8]? {
    var pieces: [UInt8] = []
    while header.firstIndex + frames < header.nextIndex, pieces.count < pieceBytes {
      guard segment < view.segments.count else { throw .changedDuringBackup }
      let from = view.segments[segment]
      // Read the segment's end only once: a truncation may change it at any time.
      let end = from.end
      guard position < end else {
        segment += 1
        position = UInt64(SegmentHeader.size)
        region.forget()
        continue
      }
      let frame: FrameHeader
      do throws(CommitLogError) {
        frame = try checkedFrame(from, at: position, end: end)
      } catch {
        try checkNotTruncated()
        throw error
      }
      let bytes = region.bytes(from: position)
      if !pieces.isEmpty, pieces.count + frame.frameBytes > pieceBytes { break }
      try checkNotTruncated()
      var part = 0
      while part < frame.frameBytes {
        let count = min(frame.frameBytes - part, BackupHeader.maxChunkBytes)
        addChunk(UnsafeRawBufferPointer(rebasing: bytes[part..<part + count]), to: &pieces)
        part += count
      }
      position += UInt64(frame.frameBytes)
      frames += 1
    }
    return pieces.isEmpty ? nil : pieces
  }

  private func checkedFrame(
    _ segment: Segment<D.File>, at position: UInt64, end: UInt64
  ) throws(CommitLogError) -> FrameHeader {
    func damaged(_ what: String) -> CommitLogError {
      .corrupt(
        file: segment.store.path, position: position, offset: segment.baseOffset, what: what)
    }
    let want = BackupHeader.maxChunkBytes
    _ = try region.load(
      segment.store, at: position, need: FrameHeader.size, want: want, limit: end, reach: .disk)
    guard region.bytes(from: position).count >= FrameHeader.size,
      let base = region.bytes(from: position).baseAddress
    else { throw damaged("the frame header is truncated") }
    let header: FrameHeader
    do throws(FrameHeader.Flaw) {
      header = try FrameHeader(checking: base)
    } catch {
      throw damaged(error.text)
    }
    guard UInt64(header.frameBytes) <= end - position else {
      throw damaged("the frame body is truncated")
    }
    _ = try region.load(
      segment.store, at: position, need: header.frameBytes, want: want, limit: end, reach: .disk)
    if let flaw = header.flaw(ofFrame: region.bytes(from: position)) { throw damaged(flaw) }
    guard header.index == self.header.firstIndex + frames else {
      throw damaged("found entry \(header.index) instead of \(self.header.firstIndex + frames)")
    }
    return header
  }

  /// Throws if `truncateSuffix` may have removed entries of this backup. This happens only in a standalone log: the
  /// backup of a replicated log contains only entries that are never replaced (rule 31).
  private func checkNotTruncated() throws(CommitLogError) {
    guard !engine.options.acknowledgesOnWrite || engine.currentView.epoch == view.epoch else {
      throw .changedDuringBackup
    }
  }

  private mutating func addChunk(_ payload: UnsafeRawBufferPointer, to pieces: inout [UInt8]) {
    pieces += BackupHeader.chunkHeader(
      length: payload.count, sequence: sequence, payload: payload)
    pieces += payload
    sequence += 1
    payloadBytes += UInt64(payload.count)
  }

  private func trailer() -> [UInt8] {
    var trailer = LittleEndianWriter()
    trailer.add(payloadBytes)
    trailer.add(frames)
    return trailer.bytes.withUnsafeBytes { payload in
      BackupHeader.chunkHeader(length: 0, sequence: sequence, payload: payload) + payload
    }
  }
}

extension LogView {
  /// The end of the entries that are never replaced: after the entry at the commit mark, or after the one with the last
  /// record below the offset `end`, whichever is later.
  fileprivate func committedTail(through end: UInt64) throws(CommitLogError) -> LogTail {
    var last = tail.commitMark
    let end = min(end, tail.nextOffset)
    if end > segments[0].baseOffset {
      let segment = segments[segment(ofOffset: end - 1)]
      last = max(last, try segment.frame(holding: end - 1).header.index)
    }
    return try tail(before: last + 1)
  }
}

extension CommitLog {
  /// Writes a backup of the current log to `sink`, in pieces of about 1 MiB, while appends and reads continue. A larger
  /// batch is passed as one piece of up to about 16 MiB.
  ///
  /// Checksums cover the whole backup; `restore` reads it. Throws the errors of `sink`, `corrupt` if the log is
  /// damaged, and `changedDuringBackup` if `truncateSuffix` removed records that were not written yet.
  @discardableResult
  public func backup(
    _ sink: (_ piece: UnsafeRawBufferPointer) throws -> Void
  ) throws -> BackupSummary {
    try engine.backup(sink)
  }

  /// Like `backup`, but the caller pulls the pieces, from one thread at a time.
  ///
  /// - Parameter committedEnd: records below this offset are known to be committed. A backup of a replicated log
  ///   contains only entries that are never replaced (rule 31).
  /// - Parameter state: see `BackupWriter`, like `live` and `isGivenUp`.
  package func backupStream(
    committedEnd: UInt64, state: [UInt8] = [], stateIndex: UInt64 = 0, live: LiveLogs? = nil,
    isGivenUp: @escaping (PackObject, EvictedEnd) -> Bool = { _, _ in false }
  ) throws(CommitLogError) -> BackupStream {
    var writer: BackupWriter<LinuxDisk> = try BackupWriter(
      engine, committedEnd: committedEnd, state: state, stateIndex: stateIndex)
    writer.isGivenUp = isGivenUp
    writer.live = live
    return BackupStream(writer)
  }
}

extension LogEngine {
  /// Writes a backup to `sink`; see `CommitLog.backup`.
  ///
  /// - Parameter committedEnd: records below this offset are known to be committed.
  package func backup(
    committedEnd: UInt64 = 0, _ sink: (_ piece: UnsafeRawBufferPointer) throws -> Void
  ) throws -> BackupSummary {
    var writer = try BackupWriter(self, committedEnd: committedEnd)
    while let piece = try writer.next() { try piece.withUnsafeBytes(sink) }
    return writer.summary
  }
}

/// A backup that is read piece by piece.
package final class BackupStream: @unchecked Sendable {
  // Sendable: used by only one thread at a time.
  private var writer: BackupWriter<LinuxDisk>

  init(_ writer: BackupWriter<LinuxDisk>) { self.writer = writer }

  /// Estimated size of the whole backup in bytes.
  package var estimatedBytes: UInt64 { writer.frameBytes }

  /// Whether `next` may wait for the bucket.
  package var needsStore: Bool { writer.needsStore }

  /// The next piece, about 1 MiB or one larger frame; nil after the last one.
  package func next() throws(CommitLogError) -> [UInt8]? { try writer.next() }
}
