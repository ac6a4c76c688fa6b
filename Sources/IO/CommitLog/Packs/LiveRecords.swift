/// Which records of one log are live.
package struct LiveRecords: Sendable {
  package let start: UInt64
  package let removed: DeletionVector
  /// Whether the part with the record before the start stays, too. Its place tells a consumer of several logs whether it has lost any.
  let keepsLastDeleted: Bool
  /// Whether its records are read one by one, so that packs should have small blocks.
  package var isIndexed: Bool = false
  /// As in `LiveLogs`.
  fileprivate var isExact: Bool = false

  package init(
    from start: UInt64, without removed: DeletionVector = DeletionVector(), keepsLastDeleted: Bool
  ) {
    (self.start, self.removed, self.keepsLastDeleted) = (start, removed, keepsLastDeleted)
  }

  package func count(in offsets: Range<UInt64>) -> UInt64 {
    removed.keptCount(in: offsets.clamped(to: start..<UInt64.max))
  }

  /// Whether a pack needs the part with these offsets.
  package func keeps(_ offsets: Range<UInt64>) -> Bool {
    removed.firstKept(from: max(start, offsets.lowerBound)) < offsets.upperBound
      || keepsLastDeleted && start > 0 && offsets.contains(start - 1)
  }

  /// Whether a pack that is cleaned by a later state of the log may lack something of this part that is needed here.
  func needsMore(of part: PartHeader, than later: LiveRecords?) -> Bool {
    guard keeps(part.offsets) else { return false }
    guard let later, later.keeps(part.offsets) else { return true }
    return later.cuts(part) && later.count(in: part.offsets) < count(in: part.offsets)
  }

  /// Whether a sorted pack needs only some of the records that a kept part has.
  func cuts(_ part: PartHeader) -> Bool {
    if isExact { return count(in: part.offsets) < part.storedCount }
    guard part.log != 0, part.storedCount > 0 else { return false }
    guard part.endOffset > start else { return true }
    return part.recordCount > 1 && removed.overlaps(part.offsets)
      && count(in: part.offsets) < part.storedCount
  }

  func select(_ records: UnsafeRawBufferPointer, of part: PartHeader) -> SelectedRecords {
    SelectedRecords(records, part.offsets.clamped(to: start..<UInt64.max), without: removed)
  }

  /// What a pack keeps of a part's records. The default log's parts must have all their offsets, so its deleted records stay
  /// as empty ones.
  func rest(of run: RecordRun, in part: PartHeader) -> (count: Int, bytes: [UInt8]) {
    let live: SelectedRecords = select(run.bytes, of: part)
    guard part.log == 0 else { return (live.count, live.bytes) }
    var bytes: [UInt8] = []
    let none: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    let empty: RecordFields = RecordFields(
      value: none, key: none, headers: none, timestamp: 0, crc32c: 0)
    withUnsafeTemporaryAllocation(byteCount: RecordFormat.maxOverhead, alignment: 8) { buffer in
      guard let base = buffer.baseAddress else { return }
      for offset in part.offsets.clamped(to: 0..<start) {
        let end = RecordFormat.write(
          empty, offset: offset, term: 0, timestamp: part.logTime, to: base)
        bytes += buffer[..<(end - base)]
      }
    }
    return (Int(part.recordCount), bytes + live.bytes)
  }
}

/// The live records of all logs, as of one committed entry.
package struct LiveLogs: Sendable {
  package var asOfIndex: UInt64
  /// Whether a pack keeps no byte of a dead record, even if that takes more space. Otherwise it may keep a whole batch for
  /// one live record, and the part in which a log starts.
  package var isExact: Bool = false
  private let lookUp: @Sendable (_ log: UInt64) -> LiveRecords?

  package init(asOfIndex: UInt64, _ records: @escaping @Sendable (_ log: UInt64) -> LiveRecords?) {
    (self.asOfIndex, lookUp) = (asOfIndex, records)
  }

  /// Nil for a log that does not exist.
  package func records(_ log: UInt64) -> LiveRecords? {
    var live: LiveRecords? = lookUp(log)
    live?.isExact = isExact
    return live
  }
}

extension Pieces {
  /// A batch stays whole if its live records would take so many times its size, or the pieces so many bytes.
  private static let maxExpansion: Int = 32
  private static let maxBytes: Int = 32 << 20

  /// Drops the removed records within pieces. What remains of a batch becomes ordinary records, if there is a decoder.
  /// An exact cut that gets too large gives up its last entries instead.
  mutating func cut(to logs: LiveLogs, _ decoder: (any BatchDecoder)?) {
    var new: [UInt8] = []
    new.reserveCapacity(bytes.count)
    var (previous, last): (UInt64, UInt64) = (0, indexes.upperBound)
    let areValid: Bool = allSatisfy { piece, bytes in
      let part: PartHeader = piece.part
      if logs.isExact, new.count >= Self.maxBytes, piece.index > previous {
        last = min(last, previous)
      }
      guard piece.index <= last else { return true }
      previous = piece.index
      guard let live = logs.records(part.log), live.cuts(part),
        logs.isExact || part.batch == nil || new.count < Self.maxBytes,
        let rest = try? part.withRecords(
          of: piece.content(in: bytes), decoder, { live.rest(of: $0, in: part) }),
        logs.isExact || rest.bytes.count <= Self.maxExpansion * piece.bytes
      else {
        new += UnsafeRawBufferPointer(rebasing: bytes[..<piece.bytes])
        return true
      }
      var cut: Piece = piece
      cut.part.detach(keeping: (rest.count, rest.bytes.count))
      rest.bytes.withUnsafeBytes { cut.write(content: $0, to: &new) }
      return true
    }
    precondition(areValid, "the verified pieces of the entries \(indexes) are malformed")
    (bytes, indexes) = (new, indexes.lowerBound...last)
  }

  /// Drops the dead records of what another server has sent, if `logs` are exact. It may give up the last entries. Invalid
  /// pieces stay as they are, for `PackWriter` to reject.
  package mutating func sweep(by logs: LiveLogs, _ decoder: (any BatchDecoder)?) {
    guard logs.isExact, indexes.lowerBound <= logs.asOfIndex else { return }
    var (new, hasRemovals): ([UInt8], Bool) = ([], lacksRemoved)
    var previous: UInt64 = 0
    let areValid: Bool = allSatisfy { piece, bytes in
      guard indexes.contains(piece.index), piece.index >= previous, piece.isWhole(in: bytes) else {
        return false
      }
      previous = piece.index
      guard piece.index <= logs.asOfIndex, let live = logs.records(piece.part.log) else {
        return true
      }
      hasRemovals = hasRemovals || !live.removed.isEmpty
      if live.keeps(piece.part.offsets) {
        new += UnsafeRawBufferPointer(rebasing: bytes[..<piece.bytes])
      }
      return true
    }
    guard areValid else { return }
    self = Pieces(
      indexes.clamped(to: 0...logs.asOfIndex), asOfIndex: max(asOfIndex, logs.asOfIndex),
      bytes: new,
      isUnlinked: true, lacksRemoved: hasRemovals)
    cut(to: logs, decoder)
  }
}
