import CommitLog
import LogState

/// Reads that take only the wanted parts out of entries.
extension OrderReader {
  /// A call ends after about so many bytes of records, or so many reads.
  private static var maxBytes: Int { 1 << 20 }
  private static var maxReads: Int { 64 }
  /// Entries are read one after the other while one in so many has wanted records. That is cheaper than following links.
  private static var denseShare: UInt64 { 3 }

  /// Like `read`, for entries that are all in packs or all in segments.
  func readPieces(
    _ position: inout OrderPosition, through last: UInt64, isPacked: Bool, _ logs: Logs,
    _ isWanted: (LogLabel) -> Bool, _ topics: TopicList?, _ take: (Found) -> Int?
  ) throws(CommitLogError) {
    // Before the check, so that it reads the files that are checked.
    let reader: PieceReader<D> = PieceReader(engine)
    guard isPacked ? engine.lastPacked > 0 : position.index >= engine.firstIndex else {
      throw .offsetTruncated(offset: position.index, start: engine.firstIndex)
    }
    var decided: [UInt64: Bool] = [0: isWanted(.default)]
    func wants(_ part: PartHeader) -> Bool {
      if let known = decided[part.log] { return known }
      let wanted: Bool = logs.named[id: part.log].map { isWanted(LogLabel($0)) } ?? false
      decided[part.log] = wanted
      return wanted
    }
    var upcoming: [(log: NamedLog, entry: UInt64)]?
    var span: UInt64 = topics == nil ? last : Self.denseShare
    var bytes: Int = 0
    for _ in 0..<Self.maxReads where position.index <= last && bytes < Self.maxBytes {
      let indexes: ClosedRange<UInt64> = position.index...min(last, position.index + span - 1)
      let pieces: Pieces = try reader.read(indexes, maxBytes: 128 << 10, where: wants)
      // Otherwise the pack may lack records that `skipRemoved` has taken for live.
      guard pieces.asOfIndex <= logs.index else { return position.deletedAsOf = pieces.asOfIndex }
      guard let hits = offer(pieces, at: &position, isPacked: isPacked, logs, take), let topics,
        position.index <= last
      else { return }
      bytes += pieces.bytes.count
      let read: UInt64 = UInt64(pieces.indexes.count)
      if span > 1, hits * Self.denseShare >= read {
        span = 2 * read
        continue
      }
      var known: [(log: NamedLog, entry: UInt64)] =
        upcoming.take() ?? topics.logs(in: logs.named).map { ($0, 0) }
      let next: UInt64 = min(last + 1, finder.firstEntry(among: &known, from: position.index))
      span = span == 1 && next - position.index < Self.denseShare ? Self.denseShare : 1
      (position.index, upcoming) = (next, known)
    }
  }

  /// Returns the number of entries that had pieces; nil unless all were taken.
  private func offer(
    _ pieces: Pieces, at position: inout OrderPosition, isPacked: Bool, _ logs: Logs,
    _ take: (Found) -> Int?
  ) -> UInt64? {
    var entries: UInt64 = 0
    let hasTakenAll: Bool = pieces.allSatisfy { piece, bytes in
      if piece.index > position.index || entries == 0 { entries += 1 }
      if piece.index > position.index { (position.index, position.record) = (piece.index, 0) }
      return position.offer(
        piece.records(in: bytes), of: logs.named[id: piece.part.log], at: piece.part.position,
        after: Int(piece.recordsBefore), isPacked: isPacked, logs, take)
    }
    guard hasTakenAll else { return nil }
    (position.index, position.record) = (pieces.indexes.upperBound + 1, 0)
    return entries
  }
}
