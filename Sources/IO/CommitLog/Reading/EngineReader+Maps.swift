/// Random reads: a few records of a large, already verified frame, without reading the whole frame again.
extension EngineReader {
  /// Maximum number of bytes to read with the help of a record map (`FrameMap`). Larger reads take the whole frame.
  private static var partBytes: Int { 64 << 10 }
  /// Maximum number of records to read with the help of a record map, unless `maxBytes` is at most `partBytes`.
  private static var partRecords: Int { 1024 }

  /// Reads a few records of a frame whose record map is cached, without the rest of the frame. Returns nil if there is
  /// no such map or it does not help; the caller then reads the whole frame.
  func readMapped(
    _ cursor: inout LogCursor, _ view: LogView<D.File>, limit: UInt64, maxRecords: Int,
    maxBytes: Int, reach: Reach, _ body: (RecordRun) throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> ReadOutcome? {
    guard !maps.isEmpty,
      maxRecords <= EngineReader.partRecords || maxBytes <= EngineReader.partBytes
    else { return nil }
    let offset = cursor.nextOffset
    let segment = view.segments[view.segment(ofOffset: offset)]
    guard let (map, position) = knownMap(cursor, segment, view, reach: reach) else { return nil }
    let record = UInt32(offset - map.header.baseOffset)
    let most = Int(min(UInt64(max(1, maxRecords)), min(limit, map.header.nextOffset) - offset))
    guard
      let blocks = map.blocks(
        from: record, records: most, maxBytes: maxBytes, limit: EngineReader.partBytes)
    else { return nil }
    let first = map.blocks[blocks.lowerBound]
    let start = position + UInt64(FrameHeader.size) + UInt64(first.byte)
    let count = map.bytes(of: blocks.upperBound - 1).upperBound - Int(first.byte)
    part.forget()
    defer {
      if part.memory.count > EngineReader.keptBytes { part = ReadRegion(capacity: 0) }
    }
    guard
      try part.load(segment.store, at: start, need: count, want: count, reach: reach)
    else { return .wouldBlock }
    let bytes = part.bytes(from: start)
    guard bytes.count == count, map.matches(bytes, blocks),
      let byte = RecordFormat.start(ofRecord: Int(record - first.record), in: bytes)
    else {
      // The file has changed since the map was built. The caller then reads the whole frame, and reports what is wrong.
      maps.remove(FrameMaps.Key(segment: segment.firstIndex, position: position))
      return nil
    }
    let run = RecordFormat.prefix(bytes, from: byte, maxRecords: most, maxBytes: maxBytes)
    guard run.count > 0 else { return nil }
    let place = LogCursor.Place(
      epoch: view.epoch, segment: segment.firstIndex, frame: position,
      byte: Int(first.byte) + run.end)
    try body(
      RecordRun(
        bytes: UnsafeRawBufferPointer(rebasing: bytes[byte..<run.end]), firstOffset: offset,
        count: run.count))
    cursor.move(to: offset + UInt64(run.count), place)
    return .run
  }

  /// The cached record map of the frame that contains the cursor's offset. Nil if there is none, or if the frame's
  /// bytes are cached, so that no map is needed.
  private func knownMap(
    _ cursor: LogCursor, _ segment: Segment<D.File>, _ view: LogView<D.File>, reach: Reach
  ) -> (FrameMap, position: UInt64)? {
    let offset = cursor.nextOffset
    var position: UInt64?
    if let place = cursor.place {
      if place.epoch == view.epoch, place.segment == segment.firstIndex { position = place.frame }
    } else if let ordinal = segment.index.ordinal(
      ofOffset: offset - segment.baseOffset, reach: reach)
    {
      position = segment.index[ordinal, reach: reach]?.position
    }
    guard let position,
      let map = maps[FrameMaps.Key(segment: segment.firstIndex, position: position)],
      map.header.offsets.contains(offset),
      !slots.contains(where: { $0.segment == segment.firstIndex && $0.verified.contains(position) })
    else { return nil }
    return (map, position)
  }
}
