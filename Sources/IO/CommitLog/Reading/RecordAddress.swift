/// Where a record of a named log was found. With it, the record takes one read instead of a search and a whole part.
///
/// A committed frame never changes, and a pack keeps the records of a part together. So `inPart` stays true until a pack
/// drops some of them. The frames of an indexed log's blocks do not need it. In the bucket, only `entry` helps.
package struct RecordAddress: Sendable, Equatable {
  package var entry: UInt64
  /// In the store of the entry's segment.
  package var position: UInt32 = 0
  /// Bytes between the first record of its part and the record.
  package var inPart: UInt32 = 0
  /// 0 if only the entry is known: its part lacks removed records, or is a batch.
  package var length: UInt32 = 0
  /// CRC-32C of the record. It begins with the offset, so that the address fits no other one.
  package var checksum: UInt32 = 0

  package init(entry: UInt64) { self.entry = entry }

  static func checksum(of field: UnsafeRawBufferPointer, at offset: UInt64) -> UInt32 {
    CRC32C.checksum(field, continuing: UInt32(truncatingIfNeeded: offset))
  }
}

extension LogReader {
  /// How much the reads by address have decompressed so far.
  package var decodedBytes: Int { parts.packed.decodedBytes }

  /// Like `read`, but passes each record of the run with its address. Those of the default log are empty.
  @_specialize(where D == LinuxDisk)
  package func readAddressed(
    _ cursor: inout LogCursor, of log: PartTree, limit: UInt64, maxRecords: Int, maxBytes: Int,
    reach: Reach, _ body: (StoredRecords.Element, RecordAddress) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    try read(
      &cursor, of: log, limit: limit, maxRecords: maxRecords, maxBytes: maxBytes, reach: reach
    ) { run in
      guard log.log != 0 else {
        return StoredRecords(run).forEach { body($0, RecordAddress(entry: 0)) }
      }
      let (part, source): (PartHeader, PartReader<D>.Source) = (parts.lastPart, parts.lastSource)
      // A run with gaps is a copy.
      var skipped: Int = Int(bitPattern: run.bytes.baseAddress) - source.records
      let isInFrame: Bool =
        part.batch == nil && !part.isCut && (0..<part.contentBytes).contains(skipped)
      for record in StoredRecords(run) {
        var address: RecordAddress = RecordAddress(entry: source.entry)
        if isInFrame {
          address.position = UInt32(clamping: source.position + UInt64(skipped))
          (address.inPart, address.length) = (UInt32(skipped), UInt32(record.field.count))
          address.checksum = RecordAddress.checksum(of: record.field, at: record.offset)
          skipped += record.field.count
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
    if let field = try? load(offset, at: address, of: log.log, view, reach: min(reach, self.reach)),
      RecordAddress.checksum(of: field, at: offset) == address.checksum
    {
      StoredRecords(RecordRun(field, offset..<offset + 1)).forEach(body)
      return .run
    }
    // The usual way also finds out whether the record is damaged, or has to come from the disk.
    cursor.seek(to: offset)
    if log.log != 0, view.isUnlinked(address.entry) {
      cursor.upcoming = [
        PartLink(index: address.entry, endOffset: offset + 1, position: 0, length: 0)
      ]
      cursor.entry = address.entry
    }
    return try read(&cursor, of: log, limit: offset + 1, maxRecords: 1, maxBytes: 1, reach: reach) {
      StoredRecords($0).forEach(body)
    }
  }

  /// The bytes at the address, valid until the next call; nil if it does not lead to any.
  private func load(
    _ offset: UInt64, at address: RecordAddress, of log: UInt64, _ view: LogView<D.File>,
    reach: Reach
  ) throws(CommitLogError) -> UnsafeRawBufferPointer? {
    let length: Int = Int(address.length)
    guard (1...PartLoader<D>.largeBytes).contains(length), !view.isClosed else { return nil }
    guard address.entry >= view.firstIndex else {
      guard let pack = try view.pack(ofIndex: address.entry), !pack.isRemote else { return nil }
      return try parts.packed.load(
        offset, at: address, of: log, in: pack, parts.loader, reach: reach)
    }
    let segment: Segment<D.File> = view.segments[view.segment(ofIndex: address.entry)]
    let target: UnsafeMutableRawBufferPointer = parts.single.scratch(length)
    let count: Int? = try segment.store.read(
      into: target, at: UInt64(address.position), reach: reach)
    return count == length ? UnsafeRawBufferPointer(target) : nil
  }
}
