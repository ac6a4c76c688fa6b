/// Which records of one log are live.
package struct LiveRecords: Sendable {
  package let start: UInt64
  package let removed: DeletionVector
  /// Whether the part with the record before the start stays, too. Its place tells a consumer of several logs whether it has lost any.
  let keepsLastDeleted: Bool
  /// Whether its records are read one by one, so that packs should have small blocks.
  package var isIndexed: Bool = false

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
    guard part.log != 0, part.storedCount > 0 else { return false }
    guard part.endOffset > start else { return true }
    return part.recordCount > 1 && removed.overlaps(part.offsets)
      && count(in: part.offsets) < part.storedCount
  }

  func select(_ records: UnsafeRawBufferPointer, of part: PartHeader) -> SelectedRecords {
    SelectedRecords(records, part.offsets.clamped(to: start..<UInt64.max), without: removed)
  }
}

/// The live records of all logs, as of one committed entry.
package struct LiveLogs: Sendable {
  package var asOfIndex: UInt64
  /// Nil for a log that does not exist.
  package let records: @Sendable (_ log: UInt64) -> LiveRecords?

  package init(asOfIndex: UInt64, _ records: @escaping @Sendable (_ log: UInt64) -> LiveRecords?) {
    (self.asOfIndex, self.records) = (asOfIndex, records)
  }
}

extension Pieces {
  /// A batch stays whole if its live records would take so many times its size, or the pieces so many bytes.
  private static let maxExpansion: Int = 32
  private static let maxBytes: Int = 32 << 20

  /// Drops the removed records within pieces. What remains of a batch becomes ordinary records, if there is a decoder.
  mutating func cut(to logs: LiveLogs, _ decoder: (any BatchDecoder)?) {
    var new: [UInt8] = []
    new.reserveCapacity(bytes.count)
    let areValid: Bool = allSatisfy { piece, bytes in
      let part: PartHeader = piece.part
      guard let live = logs.records(part.log), live.cuts(part),
        part.batch == nil || new.count < Self.maxBytes,
        let rest = try? part.withRecords(
          of: piece.content(in: bytes), decoder, { live.select($0.bytes, of: part) }),
        rest.bytes.count <= Self.maxExpansion * piece.bytes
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
    bytes = new
  }
}
