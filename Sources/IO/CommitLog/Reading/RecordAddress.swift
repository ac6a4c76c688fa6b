/// Where a record of a named log was found. With it, the record takes one read instead of a search and a whole part.
///
/// A committed frame never changes, so an address stays true while a segment has the entry. After packing, only `entry` helps.
package struct RecordAddress: Sendable, Equatable {
  package var entry: UInt64
  /// Bytes between the start of the frame and the record.
  package var position: UInt32 = 0
  /// 0 if only the entry is known: the record was read from a sorted pack, or decoded from a batch.
  package var length: UInt32 = 0
  /// CRC-32C of the record, which includes its offset.
  package var checksum: UInt32 = 0

  package init(entry: UInt64) { self.entry = entry }
}

extension LogReader {
  /// Like `read` for a named log, but passes each record of the run with its address.
  @_specialize(where D == LinuxDisk)
  package func readAddressed(
    _ cursor: inout LogCursor, of log: PartTree, limit: UInt64, maxRecords: Int, maxBytes: Int,
    reach: Reach, _ body: (StoredRecords.Element, RecordAddress) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    try read(
      &cursor, of: log, limit: limit, maxRecords: maxRecords, maxBytes: maxBytes, reach: reach
    ) { run in
      let (part, source): (PartHeader, PartReader<D>.Source) = (parts.lastPart, parts.lastSource)
      // A run with gaps is a copy.
      let skipped: Int = Int(bitPattern: run.bytes.baseAddress) - source.records
      let isInFrame: Bool =
        part.batch == nil && !part.isDetached && (0..<part.contentBytes).contains(skipped)
      var position: Int = Int(part.position) + part.recordsStart + skipped
      for record in StoredRecords(run) {
        var address: RecordAddress = RecordAddress(entry: source.entry)
        if isInFrame {
          (address.position, address.length) = (UInt32(position), UInt32(record.field.count))
          address.checksum = CRC32C.checksum(record.field)
          position += record.field.count
        }
        body(record, address)
      }
    }
  }

  /// Passes the record with this offset to `body`. Returns `atEnd` if it is removed.
  /// - Parameter cursor: remembers the place in a part, for a later offset.
  @_specialize(where D == LinuxDisk)
  package func read(
    _ offset: UInt64, at address: RecordAddress, of log: PartTree, _ cursor: inout LogCursor,
    reach: Reach, _ body: (StoredRecords.Element) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    guard !log.removed.contains(offset) else { return .atEnd }
    let view: LogView<D.File> = engine.currentView
    if let field = load(address, view, reach: min(reach, self.reach)) {
      StoredRecords(RecordRun(field, offset..<offset + 1)).forEach(body)
      return .run
    }
    // The usual way also finds out whether the record is damaged, or has to come from the disk.
    cursor.seek(to: offset)
    if view.isUnlinked(address.entry) {
      cursor.upcoming = [
        PartLink(index: address.entry, endOffset: offset + 1, position: 0, length: 0)
      ]
      cursor.entry = address.entry
    }
    return try read(&cursor, of: log, limit: offset + 1, maxRecords: 1, maxBytes: 1, reach: reach) {
      StoredRecords($0).forEach(body)
    }
  }

  /// The verified record from its segment, valid until the next call; nil if the address does not lead to it.
  private func load(_ address: RecordAddress, _ view: LogView<D.File>, reach: Reach)
    -> UnsafeRawBufferPointer?
  {
    let length: Int = Int(address.length)
    guard (1...PartLoader<D>.largeBytes).contains(length), address.entry >= view.firstIndex,
      !view.isClosed
    else { return nil }
    let segment: Segment<D.File> = view.segments[view.segment(ofIndex: address.entry)]
    guard let frame = segment.index[Int(address.entry - segment.firstIndex), reach: reach],
      frame.position < segment.end
    else { return nil }
    let target: UnsafeMutableRawBufferPointer = parts.single.scratch(length)
    let start: UInt64 = frame.position + UInt64(address.position)
    guard (try? segment.store.read(into: target, at: start, reach: reach)) == length,
      CRC32C.checksum(UnsafeRawBufferPointer(target)) == address.checksum
    else { return nil }
    return UnsafeRawBufferPointer(target)
  }
}
