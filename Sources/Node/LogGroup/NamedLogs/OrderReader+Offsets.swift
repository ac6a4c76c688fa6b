package import CommitLog
import LogState

/// Converts between a position and the offsets of single logs, which are given by their ids and must exist.
extension OrderReader {
  /// For each log, the offset of the first record that a consumer at `position` has not passed. That record may be deleted.
  package func offsets(of ids: [UInt64], at position: OrderPosition, _ logs: Logs)
    throws(CommitLogError) -> [UInt64]
  {
    var inEntry: [UInt64: UInt64] = [:]
    for piece in position.record > 0 ? try pieces(of: ids, in: position.index) : []
    where piece.recordsBefore < position.record {
      let passed: UInt32 = min(piece.part.recordCount, position.record - piece.recordsBefore)
      inEntry[piece.part.log] = piece.part.baseOffset + UInt64(passed)
    }
    return try ids.map { (id) throws(CommitLogError) in
      let start: UInt64 = position.starts.first { $0.log == id }?.offset ?? 0
      return max(start, inEntry[id] ?? 0, try offset(of: id, afterPartsBefore: position, logs))
    }
  }

  /// The first entry that has a live record of the log from `offset` on; nil if there is none.
  package func entry(of id: UInt64, from offset: UInt64, _ logs: Logs) throws(CommitLogError)
    -> UInt64?
  {
    let offsets: Range<UInt64> = logs.offsets(of: id)
    let first: UInt64 = max(offset, offsets.lowerBound)
    guard first < offsets.upperBound else { return nil }
    guard let log = logs.named[id: id] else { return try engine.lastIndex(before: first) + 1 }
    return try parts.link(before: first + 1, of: log.parts)?.index
  }

  /// Moves a position before the oldest records of the logs to the last `count` of them.
  package func seek(
    _ position: inout OrderPosition, toLast count: UInt64, of ids: [UInt64], _ logs: Logs
  ) throws(CommitLogError) {
    func records(fromEntry index: UInt64) throws(CommitLogError) -> UInt64 {
      var sum: UInt64 = 0
      for id in ids {
        let offsets: Range<UInt64> = logs.offsets(of: id)
        sum +=
          try offsets.upperBound
          - engine.firstOffset(of: logs.named[id: id], in: offsets, fromEntry: index)
      }
      return sum
    }
    guard ids.reduce(0, { $0 + UInt64(logs.offsets(of: $1).count) }) > count else { return }
    // Invariant: there are more than `count` from `low` on, and `later` from `high` on. The steps begin small, because a log
    // that ends before an entry needs no search.
    var (low, high, later, step): (UInt64, UInt64, UInt64, UInt64) = (
      position.index, logs.index + 1, 0, 1
    )
    while low + 1 < high, later < count {
      step = min(2 * step, (high - low) / 2)
      let found: UInt64 = try records(fromEntry: high - step)
      if found > count { low = high - step } else { (high, later) = (high - step, found) }
    }
    position.index = high
    for piece in later < count ? try pieces(of: ids, in: low).reversed() : [] where later < count {
      let live: Range<UInt64> = (piece.part.baseOffset..<piece.part.endOffset)
        .clamped(to: logs.offsets(of: piece.part.log))
      let taken: UInt64 = min(UInt64(live.count), count - later)
      later += taken
      position.index = low
      position.record = piece.recordsBefore + piece.part.recordCount - UInt32(taken)
      position.part = piece.part.position
    }
  }

  /// The end of a log's last part that lies wholly before a position. If deleted parts have left the disk, it may be less.
  private func offset(of id: UInt64, afterPartsBefore position: OrderPosition, _ logs: Logs)
    throws(CommitLogError) -> UInt64
  {
    guard let log = logs.named[id: id] else {
      let stored: UInt64 = min(engine.firstOffset, logs.offsets.lowerBound)
      guard position.index >= engine.firstKeptIndex else { return 0 }
      return try engine.firstOffset(
        of: nil, in: stored..<logs.offsets.upperBound, fromEntry: position.index)
    }
    var offset: UInt64 = 0
    var links: ArraySlice<PartLink> = ArraySlice(log.parts.roots)
    while let link = links.popFirst() {
      if (link.index, link.position) < (position.index, position.part) {
        offset = link.endOffset
      } else {
        links = try parts.links(in: link, of: id)?[...] ?? []
      }
    }
    return offset
  }

  private func pieces(of ids: [UInt64], in index: UInt64) throws(CommitLogError) -> [Piece] {
    guard index >= engine.firstKeptIndex else { return [] }
    let wanted: Set<UInt64> = Set(ids)
    var found: [Piece] = []
    _ = try PieceReader(engine).read(index...index) { wanted.contains($0.log) }
      .allSatisfy { piece, _ in
        found.append(piece)
        return true
      }
    return found
  }
}

extension OrderReader.Logs {
  package func offsets(of id: UInt64) -> Range<UInt64> { named[id: id]?.offsets ?? offsets }
}
