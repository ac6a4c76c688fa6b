/// Reads the records of named logs for `LogReader`, and caches recently used parts. Only for committed
/// parts, which never change.
final class PartReader<D: Disk> {
  /// A part in memory. Its header and links are verified.
  private final class Slot {
    var link: PartLink?
    var header = PartHeader()
    var region = ReadRegion(capacity: 0)
    /// Whether the records were read and verified, too.
    var isWhole = false
    /// Whether the last reader has stopped within the records.
    var isUnfinished: Bool = false
    var lastUse = 0

    var bytes: UnsafeRawBufferPointer { region.bytes(from: region.start) }
    var content: UnsafeRawBufferPointer { .init(rebasing: bytes[header.recordsStart...]) }
    var links: [PartLink] { (0..<Int(header.linkCount)).map { self[link: $0] } }

    subscript(link number: Int) -> PartLink {
      PartHeader.link(number, of: bytes)
    }
  }

  /// A part up to this size is read at once. Of a larger one only the links are read, until its records are needed.
  private static var firstReadBytes: Int { 4096 }
  private static var maxSearchBytes: Int { 32 << 20 }
  /// A batch that decodes to more counts as a read that blocks. Records above this size are worth sharing.
  private static var largeBytes: Int { 64 << 10 }

  /// Whether stored bytes are read and verified even if the cache has their records.
  var verifiesAlways: Bool = false
  /// Whether the last read took its records from a batch.
  private(set) var hasDecoded: Bool = false
  /// Unless nil, collects the cached records that reads use, which keeps them in the cache.
  var held: [RecordBuffer]?
  private let engine: LogEngine<D>
  private let slots = (0..<8).map { _ in Slot() }
  private var uses = 0

  init(_ engine: LogEngine<D>) { self.engine = engine }

  /// Like `EngineReader.read`, for the named log with these parts.
  func read(
    _ cursor: inout LogCursor, of tree: PartTree, limit: UInt64, maxRecords: Int, maxBytes: Int,
    mayBlock: Bool, _ body: (RecordRun) throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    let offset = cursor.nextOffset
    guard offset < min(limit, tree.endOffset) else { return .atEnd }
    let view = engine.currentView
    guard let (slot, link) = try locate(&cursor, in: tree, view, mayBlock: mayBlock) else {
      return .wouldBlock
    }
    hasDecoded = slot.header.batch != nil
    let mayBeShared: Bool = hasDecoded || !slot.isWhole && link.length > Self.largeBytes
    var shared: RecordBuffer? =
      mayBeShared && !verifiesAlways ? engine.cache.records(of: slot.header) : nil
    defer { withExtendedLifetime(shared) {} }
    if shared == nil {
      guard mayBlock || slot.header.decodedBytes <= Self.largeBytes,
        try loadRecords(slot, link, view, mayBlock: mayBlock)
      else { return .wouldBlock }
      if hasDecoded { shared = try engine.decoded(slot.header, slot.content) }
    }
    if let shared { held?.append(shared) }
    let records = shared?.bytes ?? slot.content
    let skipped = Int(offset - slot.header.baseOffset)
    let most = Int(min(UInt64(max(1, maxRecords)), min(limit, link.endOffset) - offset))
    guard
      let start = skipped > 0 && cursor.byteInPart > 0
        ? cursor.byteInPart : RecordFormat.start(ofRecord: skipped, in: records),
      // If all remaining records fit, they need not be parsed: their checksum was verified.
      case let run = offset + UInt64(most) == link.endOffset && records.count - start <= maxBytes
        ? (end: records.count, count: most)
        : RecordFormat.prefix(records, from: start, maxRecords: most, maxBytes: maxBytes),
      run.count > 0
    else { throw damaged(link, view, "the records in this frame cannot be decoded") }
    try body(
      RecordRun(
        bytes: UnsafeRawBufferPointer(rebasing: records[start..<run.end]), firstOffset: offset,
        count: run.count))
    cursor.move(to: offset + UInt64(run.count), nil)
    cursor.byteInPart = run.end
    // A reader of single records seldom comes back.
    slot.isUnfinished = shared == nil && maxRecords > 1 && cursor.nextOffset < link.endOffset
    if cursor.nextOffset == link.endOffset { finish(slot) }
    return .run
  }

  /// Passes the batch with the cursor's offset to `body`. Returns nil if there is none that `filter` takes.
  func readBatch(
    _ cursor: inout LogCursor, of tree: PartTree, limit: UInt64, _ filter: BatchFilter,
    mayBlock: Bool,
    _ body: (StoredRun) -> Void
  ) throws(CommitLogError) -> ReadOutcome? {
    guard cursor.nextOffset < min(limit, tree.endOffset) else { return nil }
    let view: LogView<D.File> = engine.currentView
    guard let (slot, link) = try locate(&cursor, in: tree, view, mayBlock: mayBlock) else {
      return .wouldBlock
    }
    let part: PartHeader = slot.header
    guard let format = part.batch, format.codec <= filter.maxCodec, part.baseOffset >= filter.start,
      part.endOffset <= limit
    else { return nil }
    var isLoaded: Bool = true
    var failure: CommitLogError?
    let batch: StoredBatch = StoredBatch(
      offsets: part.offsets, byteCount: part.contentBytes,
      appendTime: format.hasAppendTime ? part.logTime : nil, isTraced: format.isTraced
    ) { target in
      isLoaded = false
      do throws(CommitLogError) {
        isLoaded = try self.loadContent(slot, link, view, into: target, mayBlock: mayBlock)
      } catch { failure = error }
      return isLoaded
    }
    body(.batch(batch))
    if let failure { throw failure }
    guard isLoaded else { return .wouldBlock }
    cursor.move(to: part.endOffset, nil)
    finish(slot)
    return .run
  }

  /// Like `loadRecords`, into other memory. From a segment, sound bytes go there directly.
  private func loadContent(
    _ slot: Slot, _ link: PartLink, _ view: LogView<D.File>,
    into target: UnsafeMutableRawBufferPointer, mayBlock: Bool
  ) throws(CommitLogError) -> Bool {
    if slot.bytes.count < link.length, link.index >= view.firstIndex {
      let store: D.File = view.segments[view.segment(ofIndex: link.index)].store
      let count: Int? = try store.read(
        into: target, at: slot.region.start + UInt64(slot.header.recordsStart), mayBlock: mayBlock)
      if count == target.count,
        CRC32C.checksum(UnsafeRawBufferPointer(target)) == slot.header.recordsChecksum
      {
        return true
      }
    }
    guard try loadRecords(slot, link, view, mayBlock: mayBlock) else { return false }
    target.copyMemory(from: slot.content)
    return true
  }

  /// The next part goes to the same memory, which is in the processor's cache. Eight large parts would not fit there.
  private func finish(_ slot: Slot) { if slot.header.length > Self.largeBytes { slot.lastUse = 0 } }

  /// The part with the cursor's offset, which must be before the log's end; nil if reading would block.
  @inline(__always)
  private func locate(
    _ cursor: inout LogCursor, in tree: PartTree, _ view: LogView<D.File>, mayBlock: Bool
  )
    throws(CommitLogError) -> (Slot, PartLink)?
  {
    let offset = cursor.nextOffset
    while let last = cursor.upcoming.last, last.endOffset <= offset { cursor.upcoming.removeLast() }
    if cursor.upcoming.isEmpty {
      cursor.upcoming += tree.roots.reversed().prefix { $0.endOffset > offset }
    }
    while let link = cursor.upcoming.last {
      guard let slot = try load(link, of: tree.log, for: offset, view, mayBlock: mayBlock) else {
        return nil
      }
      if offset >= slot.header.baseOffset { return (slot, link) }
      let before = cursor.upcoming.count
      for number in (0..<Int(slot.header.linkCount)).reversed()
      where slot[link: number].endOffset > offset {
        cursor.upcoming.append(slot[link: number])
      }
      guard cursor.upcoming.count > before else { throw damaged(link, view, "a record is missing") }
    }
    preconditionFailure("the last root ends after the offset \(offset)")
  }

  /// The first part on this disk that matches `fits`, and the index of its entry; nil if there is none. All parts after a
  /// match must match, too. May wait for the disk.
  /// - Parameter start: the log's first offset. Parts before it are not read.
  func first(
    of tree: PartTree, from start: UInt64, where fits: (PartHeader, _ index: UInt64) -> Bool
  ) throws(CommitLogError) -> (header: PartHeader, index: UInt64)? {
    let view = engine.currentView
    var found: (header: PartHeader, index: UInt64)?
    var links = ArraySlice(tree.roots)
    // A part in a missing pack does not matter if a later one does not match.
    var missing: CommitLogError?
    while let link = links.popFirst() {
      do throws(CommitLogError) {
        guard link.endOffset > start, let slot = try loadIfKept(link, of: tree.log, view) else {
          continue
        }
        guard fits(slot.header, link.index) else {
          missing = nil
          continue
        }
        found = (slot.header, link.index)
        links = slot.links[...]
      } catch .incomplete(let entries) {
        missing = .incomplete(entries: entries)
      }
    }
    if let missing { throw missing }
    return found
  }

  /// The offset after a named log's records from `start` on in these entries; nil if they have none. Reads only later entries.
  /// If it cannot, the result is `.max`. May wait for the disk.
  func endOfRecords(
    of tree: PartTree, from start: UInt64, in indexes: ClosedRange<UInt64>
  ) -> UInt64? {
    var (links, last) = (Array(tree.roots), PartLink?.none)
    while true {
      last = links.last { $0.index <= indexes.upperBound } ?? last
      guard let next = links.first(where: { $0.index > indexes.upperBound }) else { break }
      guard next.endOffset > start else { return nil }
      guard let slot = try? loadIfKept(next, of: tree.log, engine.currentView) else {
        return .max
      }
      links = slot.links
    }
    return last.flatMap {
      $0.index >= indexes.lowerBound && $0.endOffset > start ? $0.endOffset : nil
    }
  }

  /// The part with the record before `start`, the first offset of a named log. That record is deleted, but later parts
  /// link to it. If those are missing too, the result is a later part. May wait for the disk.
  func link(before start: UInt64, of tree: PartTree) throws(CommitLogError) -> PartLink? {
    let view = engine.currentView
    var links = Array(tree.roots)
    while let link = links.first(where: { $0.endOffset >= start }) {
      guard link.endOffset > start, let slot = try loadIfKept(link, of: tree.log, view),
        slot.header.baseOffset >= start
      else { return link }
      links = slot.links
    }
    return nil
  }

  /// The first record of a named log from the offset `start` on with this timestamp or a later one. May wait for the disk.
  ///
  /// A part's highest timestamp covers at least the parts that it links to. It may be that of a deleted record, and then the
  /// search reads parts in vain. After `maxSearchBytes` of those, the result is the next record.
  /// - Parameter passed: rises to at least the timestamps of the records before the result.
  func offset(
    at timestamp: UInt64, of tree: PartTree, from start: UInt64, passed: inout UInt64
  ) throws(CommitLogError) -> (offset: UInt64, timestamp: UInt64)? {
    let view = engine.currentView
    // The next one is last. A part comes again, with its first offset, after those that it links to.
    var steps: [(link: PartLink, first: UInt64?)] = tree.roots.reversed().map { ($0, nil) }
    var budget: Int = Self.maxSearchBytes
    while let (link, first) = steps.popLast() {
      guard let first else {
        guard link.endOffset > start, let slot = try loadIfKept(link, of: tree.log, view) else {
          continue
        }
        guard slot.header.maxTimestamp >= timestamp else {
          passed = max(passed, slot.header.maxTimestamp)
          continue
        }
        steps.append((link, max(start, slot.header.baseOffset)))
        steps += slot.links.reversed().map { ($0, nil) }
        continue
      }
      var cursor = LogCursor(nextOffset: first)
      cursor.upcoming = [link]
      var found: Record?
      _ = try read(&cursor, of: tree, limit: .max, maxRecords: .max, maxBytes: .max, mayBlock: true)
      {
        var position: Int = 0
        while found == nil, let record = RecordFormat.read($0.bytes, &position) {
          if record.timestamp >= timestamp || budget <= 0 { found = record }
          passed = max(passed, record.timestamp)
        }
        budget -= max(Self.firstReadBytes, Int(link.length), $0.bytes.count)
      }
      if let found { return (found.offset, found.timestamp) }
    }
    return nil
  }

  /// The links in a part; nil if it is not on this disk. May wait for the disk.
  func links(in part: PartLink, of log: UInt64) throws(CommitLogError) -> [PartLink]? {
    guard let slot = try loadIfKept(part, of: log, engine.currentView) else { return nil }
    return slot.links
  }

  // MARK: Parts in memory

  /// The slot with a part's header and links; nil if the part is not on this disk.
  private func loadIfKept(
    _ link: PartLink, of log: UInt64, _ view: LogView<D.File>
  ) throws(CommitLogError) -> Slot? {
    do throws(CommitLogError) {
      return try load(link, of: log, for: 0, view, mayBlock: true)
    } catch {
      guard case .offsetTruncated = error else { throw error }
      return nil
    }
  }

  /// Reads the first `size` bytes of a part before the log's first entry. Returns false if reading would block.
  private func loadPacked(
    _ link: PartLink, size: Int, for offset: UInt64, into slot: Slot, _ view: LogView<D.File>,
    mayBlock: Bool
  ) throws(CommitLogError) -> Bool {
    let gone = CommitLogError.offsetTruncated(offset: offset, start: link.endOffset)
    guard let pack = try view.pack(ofIndex: link.index) else { throw gone }
    slot.link = nil
    slot.region.forget()
    let header: PartHeader?
    if let segment = pack.segment {
      header = try pack.part(link, size: size, in: segment, into: slot.region, mayBlock: mayBlock)
    } else {
      let wanted = (link.index, link.position)
      guard
        let row = try pack.firstRow(
          of: pack.header.rows, mayBlock: mayBlock, where: { ($0.key, $0.position) >= wanted })
      else { return false }
      guard (row.key, row.position) == wanted else { throw gone }
      header = try pack.part(
        link, size: size, at: row.place + UInt64(Piece.size), into: slot.region, mayBlock: mayBlock)
    }
    guard let header else { return false }
    (slot.link, slot.header, slot.isWhole, slot.lastUse) = (link, header, false, uses)
    return true
  }

  /// The slot with a part's header and links; nil if reading would block. Throws that `offset` is truncated if the part is
  /// not on this disk.
  private func load(
    _ link: PartLink, of log: UInt64, for offset: UInt64, _ view: LogView<D.File>, mayBlock: Bool
  ) throws(CommitLogError) -> Slot? {
    if view.isClosed { throw .closed }
    if view.packs.isEmpty, link.index < view.firstIndex {
      throw .offsetTruncated(offset: offset, start: link.endOffset)
    }
    uses += 1
    var oldest = slots[0]
    for slot in slots {
      if slot.link == link {
        slot.lastUse = uses
        return slot
      }
      if slot.lastUse < oldest.lastUse { oldest = slot }
    }
    empty(oldest, for: link)
    let size = min(Int(link.length), Self.firstReadBytes)
    guard link.index >= view.firstIndex else {
      return try loadPacked(link, size: size, for: offset, into: oldest, view, mayBlock: mayBlock)
        ? oldest : nil
    }
    let segment = view.segments[view.segment(ofIndex: link.index)]
    let ordinal = Int(link.index - segment.firstIndex)
    // The index file is only a cache. If it does not lead to the part, the frame's header is verified first.
    for isTrusted in [true, false] {
      let frame =
        isTrusted ? segment.index[ordinal]?.position : try segment.frame(at: ordinal).position
      guard let frame, frame < segment.end else { continue }
      oldest.region.forget()
      guard
        try oldest.region.load(
          segment.store, at: frame + UInt64(link.position), need: size, want: size,
          mayBlock: mayBlock)
      else { return nil }
      guard let header = PartHeader(checking: oldest.bytes, at: Int(link.position)),
        header.log == log, header.endOffset == link.endOffset, header.length == link.length
      else { continue }
      oldest.link = link
      oldest.header = header
      oldest.isWhole = false
      oldest.lastUse = uses
      return oldest
    }
    throw damaged(link, view, "the header of a named log's records is damaged")
  }

  /// Leaves large records that a reader will come back for to the cache.
  private func empty(_ slot: Slot, for next: PartLink) {
    let isWanted: Bool =
      slot.isUnfinished && slot.isWhole && slot.link?.length ?? 0 > Self.largeBytes
    if isWanted { engine.cache.add(RecordBuffer(slot.content, in: slot.region), of: slot.header) }
    if isWanted || slot.region.memory.count > max(512 << 10, 2 * Int(next.length)) {
      slot.region = ReadRegion(capacity: 0)
    }
    (slot.link, slot.isUnfinished) = (nil, false)
  }

  /// Reads and verifies the records of the part in a slot. Returns false if reading would block.
  private func loadRecords(
    _ slot: Slot, _ link: PartLink, _ view: LogView<D.File>, mayBlock: Bool
  ) throws(CommitLogError) -> Bool {
    if slot.isWhole { return true }
    let size = Int(link.length)
    if slot.bytes.count < size {
      let store = view.segments[view.segment(ofIndex: link.index)].store
      let isLoaded =
        if link.index < view.firstIndex {
          try loadPacked(
            link, size: size, for: slot.header.baseOffset, into: slot, view, mayBlock: mayBlock)
        } else {
          try slot.region.load(
            store, at: slot.region.start, need: size, want: size, mayBlock: mayBlock)
        }
      guard isLoaded else { return false }
    }
    guard CRC32C.checksum(slot.content) == slot.header.recordsChecksum else {
      slot.link = nil
      throw damaged(link, view, "the checksum of a named log's records is wrong")
    }
    slot.isWhole = true
    return true
  }

  private func damaged(_ link: PartLink, _ view: LogView<D.File>, _ what: String) -> CommitLogError
  {
    if link.index < view.firstIndex {
      return view.packs[view.packs.place(ofIndex: link.index)].damaged(at: 0, what)
    }
    let segment = view.segments[view.segment(ofIndex: link.index)]
    return .corrupt(
      file: segment.store.path,
      position: segment.index[Int(link.index - segment.firstIndex)]?.position ?? 0,
      offset: link.endOffset - 1, what: what)
  }
}
