/// A cached part of a store file. The checksums of the frames in the byte range `verified` have been checked.
struct ReadSlot {
  /// First index of the segment that the part belongs to. A reference to the segment would keep its file open after its
  /// removal, and the disk space in use, for as long as the readers are idle.
  var segment: UInt64?
  let region: ReadRegion
  var verified: Range<UInt64> = 0..<0
  /// Whether a consumer reads this part frame after frame. Reads from the disk are then larger.
  var isSequential = false
  var lastUse = 0
}

/// A frame in memory whose checksums were verified.
private struct CheckedFrame {
  var header: FrameHeader
  var bytes: UnsafeRawPointer

  /// The records of the default log.
  var body: UnsafeRawBufferPointer {
    UnsafeRawBufferPointer(start: bytes + FrameHeader.size, count: header.recordBytes)
  }
}

/// Reads the default log for `LogReader`, and caches recently used frames.
final class EngineReader<D: Disk> {
  /// Bytes per disk read for a consumer that reads frame after frame. Its first read takes only `firstReadBytes`.
  private static var readBytes: Int { 512 << 10 }
  private static var firstReadBytes: Int { 64 << 10 }
  /// Maximum size in bytes of a buffer that is kept for reuse. A larger one, needed for a large frame, is freed.
  static var keptBytes: Int { 2 << 20 }
  private static var slotCount: Int { 4 }

  let engine: LogEngine<D>
  let reach: Reach
  var slots: [ReadSlot] = []
  var maps = FrameMaps()
  /// Buffer for the blocks that `readMapped` reads; freed if it grew large.
  var part = ReadRegion(capacity: 0)
  private(set) lazy var parts = PartReader(engine, reach: reach)
  private var epoch: UInt64 = 0
  private var uses = 0

  init(_ engine: LogEngine<D>, reach: Reach) {
    (self.engine, self.reach) = (engine, reach)
  }

  /// The readable offsets, and the epoch, which changes whenever the log's end is truncated.
  var availableOffsets: (Range<UInt64>, epoch: UInt64) {
    let view = engine.currentView
    return (view.offsets, view.epoch)
  }

  /// Passes the next records to `body` and advances the cursor: at least one record, otherwise at most `maxRecords` and
  /// `maxBytes`, all of them below the offset `limit`. The bytes are valid only until `body` returns.
  func read(
    _ cursor: inout LogCursor, limit: UInt64, maxRecords: Int, maxBytes: Int, reach: Reach,
    _ body: (RecordRun) throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    while true {
      let view = engine.currentView
      if view.isClosed { throw .closed }
      clearCachesIfTruncated(view.epoch)
      if cursor.nextOffset < view.startOffset {
        throw .offsetTruncated(offset: cursor.nextOffset, start: view.startOffset)
      }
      let limit = min(limit, view.tail.nextOffset)
      guard cursor.nextOffset < limit else { return .atEnd }
      if !view.packs.isEmpty, cursor.nextOffset < view.floorOffset {
        if cursor.upcoming.last?.endOffset ?? 0 <= cursor.nextOffset {
          guard try findPacked(&cursor, view, reach: reach) else { return .wouldBlock }
        }
        return try parts.read(
          &cursor, of: PartTree(log: 0, roots: cursor.upcoming), limit: limit,
          maxRecords: maxRecords, maxBytes: maxBytes, reach: reach, body)
      }
      do throws(CommitLogError) {
        if let outcome = try readMapped(
          &cursor, view, limit: limit, maxRecords: maxRecords, maxBytes: maxBytes,
          reach: reach, body)
        {
          return outcome
        }
        guard let (frame, place) = try find(&cursor, view, reach: reach) else {
          return .wouldBlock
        }
        let run = limitedRun(
          frame, from: place.byte, offset: cursor.nextOffset, limit: limit,
          maxRecords: maxRecords, maxBytes: maxBytes)
        guard run.count > 0 else { throw unreadable(view, place) }
        if run.count == maxRecords, run.bytes.count < frame.body.count / 2 {
          // Build the frame's record map. More small reads of this frame are likely, and then do not read all of it.
          _ = map(of: frame, in: place.segment, at: place.frame)
        }
        var next = place
        next.byte += run.bytes.count
        try body(run)
        cursor.move(to: cursor.nextOffset + UInt64(run.count), next)
        return .run
      } catch {
        guard engine.currentView.epoch != view.epoch else { throw error }
      }
    }
  }

  /// Gives the cursor a link that leads to its record before the floor. Returns false if reading would block.
  private func findPacked(_ cursor: inout LogCursor, _ view: LogView<D.File>, reach: Reach)
    throws(CommitLogError) -> Bool
  {
    if let header = view.defaultPack(from: cursor.nextOffset)?.header, header.isSorted {
      let end: PartLink = PartLink(
        index: min(header.lastIndex, view.firstIndex - 1),
        endOffset: min(header.defaultEnd, view.floorOffset), position: 0, length: 0)
      // An earlier record may be in a pack that is missing.
      (cursor.upcoming, cursor.entry) = (
        [end], header.defaultStart <= cursor.nextOffset ? header.firstIndex : 0
      )
      return true
    }
    guard
      let piece = try view.defaultPiece(
        holding: cursor.nextOffset, parts.loader, reach: reach)
    else { return false }
    (cursor.upcoming, cursor.entry) = ([piece.link], piece.index)
    return true
  }

  private func unreadable(_ view: LogView<D.File>, _ place: LogCursor.Place) -> CommitLogError {
    let segment = view.segments[view.segment(ofIndex: place.segment)]
    return .corrupt(
      file: segment.store.path, position: place.frame, offset: segment.baseOffset,
      what: "the records in this frame cannot be decoded")
  }

  /// Clears all caches if the log's end was truncated since the last read.
  private func clearCachesIfTruncated(_ epoch: UInt64) {
    guard epoch != self.epoch else { return }
    self.epoch = epoch
    maps.removeAll()
    for slot in slots.indices {
      slots[slot].segment = nil
      slots[slot].verified = 0..<0
      slots[slot].region.forget()
    }
  }

  /// The frame that contains the cursor's offset, and the record's position in that frame; nil if reading would block.
  private func find(
    _ cursor: inout LogCursor, _ view: LogView<D.File>, reach: Reach
  ) throws(CommitLogError) -> (CheckedFrame, LogCursor.Place)? {
    let offset = cursor.nextOffset
    var number = view.segment(ofOffset: offset)
    var segment = view.segments[number]
    var position: UInt64
    if let place = cursor.place, place.epoch == view.epoch {
      // If the cached position is the end of the previous segment, the record is the first one of this segment.
      if place.segment == segment.firstIndex { position = place.frame } else { position = 64 }
      if place.segment != segment.firstIndex { cursor.move(to: offset, nil) }
    } else {
      cursor.move(to: offset, nil)
      position = 64
      if offset != segment.baseOffset {
        guard let frame = try segment.frame(holding: offset, reach: reach) else { return nil }
        position = frame.position
      }
    }
    while true {
      if position >= segment.end, number + 1 < view.segments.count {
        number += 1
        segment = view.segments[number]
        position = UInt64(SegmentHeader.size)
        cursor.move(to: offset, nil)
      }
      guard let frame = try load(segment, at: position, for: offset, reach: reach) else {
        return nil
      }
      var place = LogCursor.Place(
        epoch: view.epoch, segment: segment.firstIndex, frame: position, byte: 0)
      if frame.header.offsets.contains(offset) {
        if let known = cursor.place, known.frame == position {
          place.byte = known.byte
        } else {
          place.byte = try skip(frame, to: offset, in: segment, at: position)
        }
        return (frame, place)
      }
      guard frame.header.nextOffset <= offset else {
        throw .corrupt(
          file: segment.store.path, position: position, offset: offset, what: "a record is missing")
      }
      position += UInt64(frame.header.frameBytes)
      // The records of named logs may fill the rest of the segment. The index leads past them.
      if frame.header.kind == .parts, position < segment.end {
        guard let next = try segment.frame(holding: offset, reach: reach) else { return nil }
        position = max(position, next.position)
      }
    }
  }

  /// The byte position in the frame's body where the record `offset` starts.
  private func skip(
    _ frame: CheckedFrame, to offset: UInt64, in segment: Segment<D.File>, at position: UInt64
  ) throws(CommitLogError) -> Int {
    var byte = 0
    var first = frame.header.baseOffset
    if offset > first, let map = map(of: frame, in: segment.firstIndex, at: position) {
      let block = map.blocks[map.block(ofRecord: UInt32(offset - first))]
      byte = Int(block.byte)
      first += UInt64(block.record)
    }
    for _ in first..<offset {
      guard let next = RecordFormat.end(ofRecordAt: byte, in: frame.body) else {
        throw .corrupt(
          file: segment.store.path, position: position, offset: offset,
          what: "the records in this frame cannot be decoded")
      }
      byte = next
    }
    return byte
  }

  /// The record map of `frame`, built if it is not cached; nil if the frame is too small for one.
  private func map(
    of frame: CheckedFrame, in segment: UInt64, at position: UInt64
  ) -> FrameMap? {
    guard frame.body.count >= FrameMap.smallestBody else { return nil }
    let key = FrameMaps.Key(segment: segment, position: position)
    if let map = maps[key] { return map }
    guard let map = FrameMap(frame.header, frame.body) else { return nil }
    maps.insert(map, key)
    return map
  }

  /// The records from the byte `start` of the frame's body on, as many as the limits allow.
  private func limitedRun(
    _ frame: CheckedFrame, from start: Int, offset: UInt64, limit: UInt64, maxRecords: Int,
    maxBytes: Int
  ) -> RecordRun {
    let body = frame.body
    let rest = frame.header.nextOffset - offset
    let most = Int(min(rest, limit - offset, UInt64(max(1, maxRecords))))
    var byte = start
    var count = 0
    if UInt64(most) == rest, body.count - start <= maxBytes {
      // All remaining records fit the limits. The frame's checksum was verified, so they need not be parsed.
      byte = body.count
      count = most
    } else {
      (byte, count) = RecordFormat.prefix(body, from: start, maxRecords: most, maxBytes: maxBytes)
    }
    return RecordRun(
      bytes: UnsafeRawBufferPointer(rebasing: body[start..<byte]), firstOffset: offset,
      count: count)
  }

  // MARK: Frames in memory

  /// The verified frame at `position`, from the cache or the disk; nil if reading would block.
  private func load(
    _ segment: Segment<D.File>, at position: UInt64, for offset: UInt64, reach: Reach
  ) throws(CommitLogError) -> CheckedFrame? {
    uses += 1
    for slot in slots.indices where slots[slot].segment == segment.firstIndex {
      let region = slots[slot].region
      if slots[slot].verified.contains(position) {
        slots[slot].lastUse = uses
        guard let bytes = region.bytes(from: position).baseAddress else { break }
        return CheckedFrame(header: FrameHeader(verified: bytes), bytes: bytes)
      }
      if slots[slot].verified.upperBound == position {
        slots[slot].isSequential = true
        return try check(slot, segment, at: position, for: offset, reach: reach)
      }
    }
    let slot = freeSlot()
    slots[slot].segment = segment.firstIndex
    slots[slot].verified = position..<position
    slots[slot].isSequential = false
    slots[slot].region.forget()
    return try check(slot, segment, at: position, for: offset, reach: reach)
  }

  private func freeSlot() -> Int {
    if slots.count < EngineReader.slotCount {
      slots.append(ReadSlot(region: ReadRegion(capacity: EngineReader.readBytes)))
      return slots.count - 1
    }
    let oldest = slots.indices.min { slots[$0].lastUse < slots[$1].lastUse } ?? 0
    if slots[oldest].region.memory.count > EngineReader.keptBytes {
      slots[oldest] = ReadSlot(region: ReadRegion(capacity: EngineReader.readBytes))
    }
    return oldest
  }

  /// Reads the missing bytes of the frame at `position` into the slot, and verifies the frame.
  private func check(
    _ slot: Int, _ segment: Segment<D.File>, at position: UInt64, for offset: UInt64,
    reach: Reach
  ) throws(CommitLogError) -> CheckedFrame? {
    slots[slot].lastUse = uses
    let region = slots[slot].region
    // Read the segment's end only once, because a truncation may change it. After a truncation, `read` starts again.
    let end = segment.end
    guard position < end else {
      throw corrupt(slot, segment, position, offset, "no frame starts here")
    }
    guard
      try fill(
        slot, segment, at: position, for: offset, need: FrameHeader.size, end: end,
        reach: reach)
    else { return nil }
    let header: FrameHeader
    do throws(FrameHeader.Flaw) {
      guard let bytes = region.bytes(from: position).baseAddress else { throw .notAFrame }
      header = try FrameHeader(checking: bytes)
    } catch {
      throw corrupt(slot, segment, position, offset, error.text)
    }
    guard UInt64(header.frameBytes) <= end - position else {
      throw corrupt(slot, segment, position, offset, "the frame body is truncated")
    }
    guard
      try fill(
        slot, segment, at: position, for: offset, need: header.frameBytes, end: end,
        reach: reach),
      let bytes = region.bytes(from: position).baseAddress
    else { return nil }
    if let flaw = header.flaw(ofFrame: region.bytes(from: position)) {
      throw corrupt(slot, segment, position, offset, flaw)
    }
    slots[slot].verified =
      slots[slot].verified.lowerBound..<position + UInt64(header.frameBytes)
    return CheckedFrame(header: header, bytes: bytes)
  }

  /// Reads from the file until the slot holds `need` bytes from `position` on. Returns false if reading would block.
  private func fill(
    _ slot: Int, _ segment: Segment<D.File>, at position: UInt64, for offset: UInt64, need: Int,
    end: UInt64, reach: Reach
  ) throws(CommitLogError) -> Bool {
    let region = slots[slot].region
    if region.bytes(from: position).count >= need { return true }
    let want = slots[slot].isSequential ? EngineReader.readBytes : EngineReader.firstReadBytes
    // Loading discards the buffered bytes before `position`, so they no longer count as verified.
    slots[slot].verified = position..<position
    let ready = try region.load(
      segment.store, at: position, need: need, want: want, limit: end,
      reach: reach)
    guard ready else { return false }
    guard region.bytes(from: position).count >= need else {
      throw corrupt(slot, segment, position, offset, "the file ends too early")
    }
    return true
  }

  private func corrupt(
    _ slot: Int, _ segment: Segment<D.File>, _ position: UInt64, _ offset: UInt64, _ what: String
  ) -> CommitLogError {
    slots[slot].segment = nil
    slots[slot].verified = 0..<0
    slots[slot].region.forget()
    return .corrupt(
      file: segment.store.path, position: position, offset: offset, what: what)
  }
}

extension EngineReader {
  /// Calls `body` for each record from the offset `start` to before `end`.
  func records(
    from start: UInt64, to end: UInt64, _ body: (Record) -> Void
  ) throws(CommitLogError) {
    var cursor = LogCursor(nextOffset: start)
    while cursor.nextOffset < end {
      let outcome = try read(
        &cursor, limit: end, maxRecords: .max, maxBytes: 1 << 20, reach: reach
      ) { (run) throws(CommitLogError) in
        var position = 0
        while position < run.bytes.count {
          guard let record = RecordFormat.read(run.bytes, &position) else {
            throw .corrupt(
              file: engine.folder, position: 0, offset: run.firstOffset,
              what: "a record cannot be read")
          }
          body(record)
        }
      }
      guard outcome == .run else { return }
    }
  }
}
