/// Searches the parts of one named log by their headers. May wait for the disk.
struct PartSearch<D: Disk> {
  typealias Match = (header: PartHeader, index: UInt64)

  private let reader: PartReader<D>
  private let tree: PartTree
  private let view: LogView<D.File>

  init(_ tree: PartTree, _ reader: PartReader<D>) {
    (self.tree, self.reader, view) = (tree, reader, reader.engine.currentView)
  }

  func isUnlinked(_ link: PartLink) -> Bool { view.isUnlinked(link.index) }

  /// The header and links of a part that is not `isUnlinked`; nil if it is not on this disk.
  func load(_ link: PartLink) throws(CommitLogError) -> PartLoader<D>.Slot? {
    try reader.slots.loadIfKept(link, of: tree.log, view, reach: min(reader.loader.reach, .disk))
  }

  /// As in `PackSearch`, among the parts up to `last`, which `isUnlinked`. Throws if an unreadable one may match earlier.
  func firstPacked(
    from start: UInt64, near: UInt64 = 0, through last: PartLink,
    where fits: (Piece) -> Bool = { _ in true }
  ) throws(CommitLogError) -> PackSearch<D.File>.Found? {
    var search: PackSearch<D.File> = PackSearch(tree, from: start, view, reader.loader)
    let found: PackSearch<D.File>.Found? = try search.first(
      near: near, through: last.index, where: fits)
    try search.confirm(0..<(found?.piece.part.baseOffset ?? last.endOffset))
    return found
  }

  /// The first part on this disk that matches `fits` and has a record from `start` on that is not removed. All such parts after a
  /// match must match, too.
  /// - Parameter near: as in `PackSearch`.
  func first(
    from start: UInt64, near: UInt64 = 0, where fits: (PartHeader, _ index: UInt64) -> Bool
  )
    throws(CommitLogError) -> Match?
  {
    var next: UInt64 = tree.removed.firstKept(from: start)
    while true {
      var (found, rest): (Match?, PartLink?) = try firstLinked(from: next, where: fits)
      if let rest,
        let piece = try firstPacked(
          from: next, near: near, through: rest, where: { fits($0.part, $0.index) })?
          .piece
      {
        found = (piece.part, piece.index)
      }
      guard let found else { return nil }
      next = tree.removed.firstKept(from: max(next, found.header.baseOffset))
      if next < found.header.endOffset { return found }
    }
  }

  /// The first match to which links lead, and the last of the unlinked parts that may match earlier.
  private func firstLinked(from start: UInt64, where fits: (PartHeader, _ index: UInt64) -> Bool)
    throws(CommitLogError)
    -> (Match?, PartLink?)
  {
    var (found, packed, links): (Match?, PartLink?, ArraySlice<PartLink>) = (
      nil, nil, ArraySlice(tree.roots)
    )
    // A part in a missing pack does not matter if a later one does not match.
    var missing: CommitLogError?
    while let link = links.popFirst() {
      guard link.endOffset > start else { continue }
      do throws(CommitLogError) {
        if isUnlinked(link) {
          packed = link
        } else if let slot = try load(link) {
          if fits(slot.header, link.index) {
            (found, links) = ((slot.header, link.index), slot.links[...])
          } else {
            (missing, packed) = (nil, nil)
          }
        }
      } catch .incomplete(let entries) {
        missing = .incomplete(entries: entries)
      }
    }
    if let missing { throw missing }
    return (found, packed)
  }

  /// Offsets from `start` on that cover the log's records in entries that this server lacks; empty if these have none. They
  /// end at `.max` if a link to them is damaged. Throws if they may cover intact records that could not be searched.
  func offsets(from start: UInt64, inGap indexes: ClosedRange<UInt64>) throws(CommitLogError)
    -> Range<UInt64>
  {
    var start: UInt64 = tree.removed.firstKept(from: start)
    var (links, last): ([PartLink], PartLink?) = (Array(tree.roots), nil)
    while true {
      last = links.last { $0.index <= indexes.upperBound } ?? last
      start = max(start, links.last { $0.index < indexes.lowerBound }?.endOffset ?? 0)
      guard let next = links.first(where: { $0.index > indexes.upperBound }) else { break }
      guard next.endOffset > start else { return start..<start }
      if isUnlinked(next) {
        last = next
        break
      }
      guard let slot = try? load(next) else { return start..<UInt64.max }
      links = slot.links
    }
    guard let last, last.index >= indexes.lowerBound, last.endOffset > start else {
      return start..<start
    }
    guard isUnlinked(last) else { return start..<last.endOffset }
    // The records between the pieces before and after these entries.
    var search: PackSearch<D.File> = PackSearch(tree, from: start, view, reader.loader)
    let next: Piece? = try search.first(through: last.index) { $0.index > indexes.upperBound }?
      .piece
    let end: UInt64 = next?.part.baseOffset ?? last.endOffset
    let first: UInt64 = min(end, tree.removed.firstKept(from: search.endBefore))
    if first < end, let obstacle = search.obstacle { throw obstacle }
    return first..<end
  }

  /// The part with the record before `offset`. If that has left the disk, and no link leads to it, the result is a later part.
  func place(before offset: UInt64) throws(CommitLogError) -> RunPlace? {
    var links: [PartLink] = Array(tree.roots)
    while var link = links.first(where: { $0.endOffset >= offset }) {
      if link.endOffset > offset, isUnlinked(link) {
        link = try firstPacked(from: max(1, offset) - 1, through: link)?.piece.link ?? link
      } else if link.endOffset > offset, let slot = try load(link), slot.header.baseOffset >= offset
      {
        links = slot.links
        continue
      }
      return (link.index, link.position)
    }
    return nil
  }

  /// The end of the last part before a place. If parts have left the disk, it may be less.
  /// - Parameter start: the log's first offset.
  func offset(before place: RunPlace, start: UInt64) throws(CommitLogError) -> UInt64 {
    var (offset, links): (UInt64, ArraySlice<PartLink>) = (0, ArraySlice(tree.roots))
    while let link = links.popFirst() {
      if (link.index, link.position) < place {
        offset = link.endOffset
      } else if isUnlinked(link) {
        var search: PackSearch<D.File> = PackSearch(tree, from: offset, view, reader.loader)
        let next: Piece? = try search.first(through: link.index) {
          ($0.index, $0.part.position) >= place
        }?.piece
        let end: UInt64 = next?.part.baseOffset ?? link.endOffset
        try search.confirm(start..<max(start, end))
        // The bucket may still have deleted parts.
        if search.fault == .needsStore, search.endBefore < end { throw .needsStore }
        return search.endBefore
      } else {
        links = try load(link)?.links[...] ?? []
      }
    }
    return offset
  }
}
