/// Finds the first record of a named log with a timestamp or a later one. May wait for the disk.
///
/// A part's highest timestamp covers at least the parts that it links to. It may be that of a deleted record, and then the
/// search reads parts in vain. After 32 MiB of those, the result is the next record.
struct TimeSearch<D: Disk> {
  typealias Stamped = (offset: UInt64, timestamp: UInt64)

  /// At least the timestamps of the records before the result.
  private(set) var passed: UInt64 = 0
  private let timestamp: UInt64
  private let tree: PartTree
  private let reader: PartReader<D>
  private let parts: PartSearch<D>
  /// The first record that may still match.
  private var next: UInt64
  private var budget: Int = 32 << 20

  init(for timestamp: UInt64, in tree: PartTree, from start: UInt64, _ reader: PartReader<D>) {
    (self.timestamp, self.tree, self.reader, parts) = (
      timestamp, tree, reader, PartSearch(tree, reader)
    )
    next = tree.removed.firstKept(from: start)
  }

  mutating func run() throws(CommitLogError) -> Stamped? {
    // The next one is last. A part comes again, with its first offset, after those that it links to.
    var steps: [(link: PartLink, first: UInt64?)] = tree.roots.reversed().map { ($0, nil) }
    while let (link, first) = steps.popLast() {
      guard link.endOffset > next else { continue }
      if let first {
        if let found = try read(link, from: first) { return found }
      } else if parts.isUnlinked(link) {
        // One search covers the next link, too.
        if let later = steps.last, parts.isUnlinked(later.link) { continue }
        if let found = try searchPacks(through: link) { return found }
      } else if let slot = try parts.load(link),
        mayMatch(slot.header.maxTimestamp, before: link.endOffset)
      {
        steps.append((link, slot.header.baseOffset))
        steps += slot.links.reversed().map { ($0, nil) }
      }
    }
    return nil
  }

  /// Passes the records before `end`, unless their highest timestamp matches.
  private mutating func mayMatch(_ highest: UInt64, before end: UInt64) -> Bool {
    guard highest < timestamp else { return true }
    (passed, next) = (max(passed, highest), tree.removed.firstKept(from: max(next, end)))
    return false
  }

  private mutating func searchPacks(through last: PartLink) throws(CommitLogError) -> Stamped? {
    let parts: PartSearch<D> = parts
    var near: UInt64 = 0
    while next < last.endOffset,
      let found = try parts.firstPacked(
        from: next, near: near, through: last,
        where: {
          !tree.hasAscendingTimes || mayMatch($0.part.maxTimestamp, before: $0.part.endOffset)
        })
    {
      near = found.piece.index
      for piece in found.place.map({ $0.headers.pieces[$0.number...] }) ?? [found.piece] {
        guard piece.part.log == tree.log, piece.part.endOffset <= last.endOffset else { break }
        if mayMatch(piece.part.maxTimestamp, before: piece.part.endOffset),
          let record = try read(piece.link, from: piece.part.baseOffset)
        {
          return record
        }
      }
      for block in found.place?.blocks.dropFirst() ?? [] {
        guard block.last.part.log == tree.log, block.last.part.endOffset <= last.endOffset,
          !mayMatch(block.maxTimestamp, before: block.last.part.endOffset)
        else { break }
      }
    }
    return nil
  }

  private mutating func read(_ link: PartLink, from first: UInt64) throws(CommitLogError)
    -> Stamped?
  {
    var (cursor, found): (LogCursor, Stamped?) = (LogCursor(nextOffset: max(next, first)), nil)
    (cursor.upcoming, cursor.entry) = ([link], link.index)
    while found == nil, cursor.nextOffset < link.endOffset {
      _ = try reader.read(
        &cursor, of: tree, limit: link.endOffset, maxRecords: .max, maxBytes: .max,
        reach: reader.loader.reach
      ) {
        var position: Int = 0
        while found == nil, let record = RecordFormat.read($0.bytes, &position) {
          if record.timestamp >= timestamp || budget <= 0 {
            found = (record.offset, record.timestamp)
          }
          passed = max(passed, record.timestamp)
        }
        budget -= max(PartLoader<D>.firstReadBytes, Int(link.length), $0.bytes.count)
      }
    }
    next = tree.removed.firstKept(from: cursor.nextOffset)
    return found
  }
}
