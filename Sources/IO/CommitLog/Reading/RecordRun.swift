/// Encoded records of one log in order, ready to be sent as the `records` fields of a ConsumeResponse.
package struct RecordRun {
  package let bytes: UnsafeRawBufferPointer
  /// From the first record to after the last. The next read begins at their end.
  package let offsets: Range<UInt64>
  /// Less than the number of offsets if records between the first and the last are removed.
  package let count: Int

  package init(_ bytes: UnsafeRawBufferPointer, _ offsets: Range<UInt64>, count: Int? = nil) {
    (self.bytes, self.offsets, self.count) = (
      bytes, offsets, count ?? Int(offsets.upperBound - offsets.lowerBound)
    )
  }

  init(bytes: UnsafeRawBufferPointer, firstOffset: UInt64, count: Int) {
    self.init(bytes, firstOffset..<firstOffset + UInt64(count))
  }

  @inlinable package var firstOffset: UInt64 { offsets.lowerBound }
  @inlinable package var endOffset: UInt64 { offsets.upperBound }
  @inlinable package var hasGaps: Bool { UInt64(count) != endOffset - firstOffset }

  /// The records, as far as they can be decoded.
  package var decoded: [Record] {
    var position: Int = 0
    return Array(AnyIterator { RecordFormat.read(bytes, &position) })
  }

  /// The first records: at least one, otherwise at most `maxRecords` and `maxBytes`.
  package func prefix(maxRecords: Int, maxBytes: Int) -> RecordRun {
    if count <= maxRecords, bytes.count <= maxBytes { return self }
    let run: (end: Int, count: Int) = RecordFormat.prefix(
      bytes, from: 0, maxRecords: maxRecords, maxBytes: maxBytes)
    return RecordRun(
      UnsafeRawBufferPointer(rebasing: bytes[..<run.end]), firstOffset..<offset(after: run.count),
      count: run.count)
  }

  /// What follows a result of `prefix`.
  package func rest(after first: RecordRun) -> RecordRun {
    let next: UInt64 =
      hasGaps
      ? RecordFormat.offset(ofRecordAt: first.bytes.count, in: bytes) ?? endOffset : first.endOffset
    return RecordRun(
      UnsafeRawBufferPointer(rebasing: bytes[first.bytes.count...]), next..<endOffset,
      count: count - first.count)
  }

  /// The offset after the first `number` records.
  package func offset(after number: Int) -> UInt64 {
    guard hasGaps, number > 0 else { return firstOffset + UInt64(number) }
    guard number < count, let start = RecordFormat.start(ofRecord: number - 1, in: bytes),
      let last = RecordFormat.offset(ofRecordAt: start, in: bytes)
    else { return endOffset }
    return last + 1
  }
}

/// A whole `SentBatch` that is located, but perhaps not loaded yet. It may begin before the reader's offset.
package struct StoredBatch {
  package let offsets: Range<UInt64>
  package let byteCount: Int
  /// If set, the time of all its records.
  package let appendTime: UInt64?
  package let isTraced: Bool
  /// Fills `byteCount` bytes of the caller's memory, and verifies them. After false, the read fails or says that it would block.
  package let load: (UnsafeMutableRawBufferPointer) -> Bool
}

/// A run in either encoding, for a reader that passes batches on.
package enum StoredRun {
  case records(RecordRun)
  case batch(StoredBatch)

  package var offsets: Range<UInt64> {
    switch self {
    case .records(let run): run.offsets
    case .batch(let batch): batch.offsets
    }
  }

  package var byteCount: Int {
    switch self {
    case .records(let run): run.bytes.count
    case .batch(let batch): batch.byteCount
    }
  }
}

/// The encoded records of a `RecordRun`, one by one.
package struct StoredRecords: Sequence, IteratorProtocol {
  package struct Element {
    /// The record as field 8 of log.v1.ConsumeResponse, with tag and length.
    package let field: UnsafeRawBufferPointer
    /// The record as an encoded log.v1.Record.
    package let content: UnsafeRawBufferPointer
    package let offset: UInt64
  }

  private let bytes: UnsafeRawBufferPointer
  private var position = 0
  private var offset: UInt64
  private let hasGaps: Bool

  package init(_ run: RecordRun) {
    (bytes, offset, hasGaps) = (run.bytes, run.firstOffset, run.hasGaps)
  }

  package mutating func next() -> Element? {
    guard position < bytes.count else { return nil }
    var content = position + 1
    guard let end = RecordFormat.end(ofRecordAt: position, in: bytes),
      RecordFormat.readVarint(bytes, &content) != nil
    else { preconditionFailure("a verified run of records is malformed at byte \(position)") }
    if hasGaps { offset = RecordFormat.offset(ofRecordAt: position, in: bytes) ?? offset }
    defer { (position, offset) = (end, offset + 1) }
    return Element(
      field: UnsafeRawBufferPointer(rebasing: bytes[position..<end]),
      content: UnsafeRawBufferPointer(rebasing: bytes[content..<end]), offset: offset)
  }
}
