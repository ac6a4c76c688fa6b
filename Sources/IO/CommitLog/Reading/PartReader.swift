/// Reads the records of named logs, and packed ones of the default log, for `LogReader`.
///
/// Links lead from a log's newest parts to older ones. Where one leads into the sorted packs, their directories are searched.
final class PartReader<D: Disk> {
  private enum Location {
    case linked(PartLoader<D>.Slot, PartLink)
    /// The piece with this number in a block of a sorted pack.
    case sorted(BlockHeaders, Int, RecordBuffer)
    /// The packs have no record from the offset up to this one.
    case missing(before: UInt64)
    case wouldBlock
  }

  /// The result of a long search, or of one past a failed request, for the thread that must not make it.
  private final class FoundEntry: CachedValue, @unchecked Sendable {
    let index: UInt64

    init(_ index: UInt64) { self.index = index }
  }

  /// The entry of a part, the address of its records in memory, and their position in the segment if one has them.
  typealias Source = (entry: UInt64, records: Int, position: UInt64)

  let engine: LogEngine<D>
  let slots: PartLoader<D>
  let loader: PackLoader<D.File>
  /// The part from which the last read took its records.
  var lastPart: PartHeader = .init()
  private(set) var lastSource: Source = (0, 0, 0)
  /// For a record that is read by its `RecordAddress`, from a segment and from a pack.
  private(set) lazy var single: ReadRegion = ReadRegion(capacity: 0)
  private(set) lazy var packed: PackedRecordLoader<D.File> = PackedRecordLoader()
  /// The block that was last used, unless it is large.
  private var block: (headers: BlockHeaders, content: RecordBuffer)?

  init(_ engine: LogEngine<D>, reach: Reach) {
    (self.engine, slots, loader) = (engine, PartLoader(engine), engine.packLoader(reach))
  }

  /// Like `EngineReader.read`, for the log with these parts.
  func read(
    _ cursor: inout LogCursor, of tree: PartTree, limit: UInt64, maxRecords: Int, maxBytes: Int,
    reach: Reach, _ body: (RecordRun) throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    let end: UInt64 = min(limit, tree.endOffset)
    while cursor.skip(tree.removed, before: end) {
      let view: LogView<D.File> = engine.currentView
      let location: Location = try locate(&cursor, in: tree, view, reach: reach)
      if case .missing(let next) = location {
        try passMissing(&cursor, of: tree.log, next: next, limit: end, view)
        continue
      }
      guard let (records, owner) = try records(at: location, view, reach: reach) else {
        return .wouldBlock
      }
      defer { withExtendedLifetime(owner) {} }
      let part: PartHeader = lastPart
      lastSource = (cursor.entry, Int(bitPattern: records.baseAddress), 0)
      if case .linked(let slot, let link) = location {
        lastSource.entry = link.index
        lastSource.position = slot.region.start + UInt64(part.recordsStart)
      }
      let hasRead: Bool = try cursor.read(
        records, of: part, without: tree.removed, limit: end, max(1, maxRecords), maxBytes, body)
      if case .linked(let slot, let link) = location {
        guard hasRead else {
          throw slots.damaged(link, view, "the records in this frame cannot be decoded")
        }
        // A reader of single records seldom comes back.
        slot.isUnfinished = owner == nil && maxRecords > 1 && cursor.nextOffset < link.endOffset
        if cursor.nextOffset == link.endOffset { slots.finish(slot) }
      }
      if hasRead { return .run }
      try passMissing(&cursor, of: tree.log, next: lastPart.endOffset, limit: end, view)
    }
    return .atEnd
  }

  /// Passes the batch with the cursor's offset to `body`. Returns nil if there is none that `filter` takes.
  func readBatch(
    _ cursor: inout LogCursor, of tree: PartTree, limit: UInt64, _ filter: BatchFilter,
    reach: Reach, _ body: (StoredRun) -> Void
  ) throws(CommitLogError) -> ReadOutcome? {
    guard cursor.skip(tree.removed, before: min(limit, tree.endOffset)) else { return nil }
    let view: LogView<D.File> = engine.currentView
    let location: Location = try locate(&cursor, in: tree, view, reach: reach)
    let part: PartHeader
    switch location {
    case .linked(let slot, _): part = slot.header
    case .sorted(let headers, let number, _): part = headers.pieces[number].part
    case .missing: return nil
    case .wouldBlock: return .wouldBlock
    }
    guard let format = part.batch, format.codec <= filter.maxCodec, part.baseOffset >= filter.start,
      part.endOffset <= limit, !tree.removed.overlaps(part.offsets)
    else { return nil }
    var isLoaded: Bool = true
    var failure: CommitLogError?
    let batch: StoredBatch = StoredBatch(
      offsets: part.offsets, byteCount: part.contentBytes,
      appendTime: format.hasAppendTime ? part.logTime : nil, isTraced: format.isTraced
    ) { target in
      if case .sorted(let headers, let number, let content) = location {
        target.copyMemory(from: headers.content(of: number, in: content))
      }
      guard case .linked(let slot, let link) = location else { return true }
      isLoaded = false
      do throws(CommitLogError) {
        isLoaded = try self.slots.loadContent(slot, link, view, into: target, reach: reach)
      } catch { failure = error }
      return isLoaded
    }
    body(.batch(batch))
    if let failure { throw failure }
    guard isLoaded else { return .wouldBlock }
    cursor.move(to: part.endOffset, nil)
    if case .linked(let slot, _) = location { slots.finish(slot) }
    return .run
  }

  /// The verified and decoded records of a part, which becomes `lastPart`, and their memory unless a slot has them; nil if reading would block.
  @inline(__always)
  private func records(at location: Location, _ view: LogView<D.File>, reach: Reach)
    throws(CommitLogError) -> (UnsafeRawBufferPointer, RecordBuffer?)?
  {
    var shared: RecordBuffer?
    switch location {
    case .missing, .wouldBlock: return nil
    case .sorted(let headers, let number, let content):
      defer { withExtendedLifetime(content) {} }
      lastPart = headers.pieces[number].part
      guard lastPart.batch != nil else {
        return (headers.content(of: number, in: content), content)
      }
      shared = loader.cache?.value(.init(lastPart))
      if shared == nil, reach != .memory || lastPart.decodedBytes <= PartLoader<D>.largeBytes {
        shared = try engine.decoded(lastPart, headers.content(of: number, in: content))
      }
    case .linked(let slot, let link):
      lastPart = slot.header
      if lastPart.batch != nil || !slot.isWhole && link.length > PartLoader<D>.largeBytes {
        shared = loader.cache?.value(.init(lastPart))
      }
      if shared == nil, reach != .memory || lastPart.decodedBytes <= PartLoader<D>.largeBytes,
        try slots.loadRecords(slot, link, view, reach: reach)
      {
        guard lastPart.batch != nil else { return (slot.content, nil) }
        shared = try engine.decoded(lastPart, slot.content)
      }
    }
    guard let shared else { return nil }
    loader.held?.add(shared)
    return (shared.bytes, shared)
  }

  /// The part with the cursor's offset, which must be before the log's end.
  @inline(__always)
  private func locate(
    _ cursor: inout LogCursor, in tree: PartTree, _ view: LogView<D.File>, reach: Reach
  ) throws(CommitLogError) -> Location {
    let offset = cursor.nextOffset
    while let last = cursor.upcoming.last, last.endOffset <= offset { cursor.upcoming.removeLast() }
    if cursor.upcoming.isEmpty {
      cursor.upcoming += tree.roots.reversed().prefix { $0.endOffset > offset }
    }
    while let link = cursor.upcoming.last {
      if view.isUnlinked(link.index) {
        return try search(&cursor, through: link, in: tree, view, reach: reach)
      }
      guard link.index >= view.firstIndex || !view.packs.isEmpty else {
        return .missing(before: link.endOffset)
      }
      guard let slot = try slots.load(link, of: tree.log, for: offset, view, reach: reach)
      else { return .wouldBlock }
      if offset >= slot.header.baseOffset {
        cursor.entry = 0
        return .linked(slot, link)
      }
      let before = cursor.upcoming.count
      for number in (0..<Int(slot.header.linkCount)).reversed()
      where slot[link: number].endOffset > offset {
        cursor.upcoming.append(slot[link: number])
      }
      guard cursor.upcoming.count > before else {
        throw slots.damaged(link, view, "a record is missing")
      }
    }
    preconditionFailure("the last root ends after the offset \(offset)")
  }

  /// The same among the packed parts up to `last`.
  private func search(
    _ cursor: inout LogCursor, through last: PartLink, in tree: PartTree, _ view: LogView<D.File>,
    reach: Reach
  ) throws(CommitLogError) -> Location {
    if view.isClosed { throw .closed }
    let offset: UInt64 = cursor.nextOffset
    var place: Int? = block?.headers.number(of: offset, in: tree.log)
    if place == nil, let gathered = gathered(offset, of: tree.log) {
      (block, place) = (
        (gathered.headers, gathered.content), gathered.headers.number(of: offset, in: tree.log)
      )
    }
    if let place, let (headers, content) = block {
      cursor.entry = headers.pieces[place].index
      return .sorted(headers, place, content)
    }
    let usual: Reach = exchange(&loader.reach, with: reach)
    defer { loader.reach = usual }
    do throws(CommitLogError) {
      let key: RecordCache.Key = .init(.entry, tree.log, offset)
      let maySearch: Bool = reach >= (view.lastEvicted == 0 ? .disk : .bucket)
      let known: FoundEntry? = maySearch ? nil : loader.cache?.value(key)
      var search: PackSearch<D.File> = PackSearch(tree, from: offset, view, loader)
      let found: PackSearch<D.File>.Found? = try search.first(
        near: known?.index ?? cursor.entry, through: last.index
      ) { _ in true }
      let next: UInt64 = found?.piece.part.baseOffset ?? last.endOffset
      try search.confirm(0..<next)
      guard let found, next <= offset else { return .missing(before: next) }
      if search.passed > PackSearch<D.File>.maxPassed || search.fault?.isRemote == true {
        _ = try loader.value(key) { () throws(CommitLogError) in FoundEntry(found.piece.index) }
      }
      cursor.entry = found.piece.index
      guard let (blocks, headers, number) = found.place else {
        return try slots.load(found.piece.link, of: tree.log, for: offset, view, reach: reach)
          .map { .linked($0, found.piece.link) } ?? .wouldBlock
      }
      loader.readAhead(of: tree, at: offset, blocks, headers, in: found.pack, view)
      let content: RecordBuffer = try loader.content(of: blocks[blocks.startIndex], in: found.pack)
      block = content.bytes.count <= 2 << 20 ? (headers, content) : nil
      return .sorted(headers, number, content)
    } catch {
      guard error == .wouldBlock else { throw error }
      return .wouldBlock
    }
  }

  /// Puts a small log's next packed pieces into the cache. Returns whether it has. The cursor must come from a sorted pack.
  @_specialize(where D == LinuxDisk)
  func gather(after cursor: LogCursor, of log: UInt64, limit: UInt64, maxBytes: Int) -> Bool {
    guard let cache = loader.cache, gathered(cursor.nextOffset, of: log) == nil else {
      return false
    }
    var gatherer: PieceGatherer<D.File> = PieceGatherer(
      cursor.nextOffset..<limit, of: log, codec: loader.codec)
    guard let pieces = gatherer.gather(from: cursor.entry, maxBytes: maxBytes, engine.currentView)
    else { return false }
    cache.replace(.init(.gathered, log, 0), by: pieces)
    loader.held?.add(pieces)
    return true
  }

  private func gathered(_ offset: UInt64, of log: UInt64) -> GatheredPieces? {
    guard let pieces: GatheredPieces = loader.cache?.value(.init(.gathered, log, 0)),
      pieces.headers.number(of: offset, in: log) != nil
    else { return nil }
    loader.held?.add(pieces)
    return pieces
  }

  /// The disk lacks the cursor's record. Moves on if a newer state than the reader's has removed it, and throws otherwise.
  private func passMissing(
    _ cursor: inout LogCursor, of log: UInt64, next: UInt64, limit: UInt64, _ view: LogView<D.File>
  ) throws(CommitLogError) {
    let offset: UInt64 = cursor.nextOffset
    guard log != 0, let logs = engine.liveLogs else {
      throw .offsetTruncated(offset: offset, start: next)
    }
    let live: LiveRecords? = logs.records(log)
    if let live, offset < live.start { throw .offsetTruncated(offset: offset, start: live.start) }
    if let live, live.removed.contains(offset) {
      return cursor.move(to: min(limit, live.removed.firstKept(from: offset)), nil)
    }
    if let newer = view.packsBelowFloor.first(where: { $0.header.asOfIndex > logs.asOfIndex }) {
      throw .incomplete(entries: newer.header.indexes)
    }
    guard !view.packs.isEmpty, live?.removed.isEmpty == false else {
      throw .offsetTruncated(offset: offset, start: next)
    }
    throw .corrupt(
      file: engine.folder, position: 0, offset: offset,
      what: "the packs lack a live record of the log with id \(log)")
  }
}

extension LogCursor {
  /// Moves past removed offsets, up to `end`. Returns whether a record is left before that.
  @inline(__always)
  fileprivate mutating func skip(_ removed: DeletionVector, before end: UInt64) -> Bool {
    if !removed.isEmpty, nextOffset < end {
      move(to: min(end, removed.firstKept(from: nextOffset)), nil)
    }
    return nextOffset < end
  }

  /// Passes the next records of a part to `body`, and moves past them. Returns false if the part lacks the first one.
  fileprivate mutating func read(
    _ records: UnsafeRawBufferPointer, of part: PartHeader, without removed: DeletionVector,
    limit: UInt64, _ maxRecords: Int, _ maxBytes: Int,
    _ body: (RecordRun) throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> Bool {
    let wanted: Range<UInt64> = nextOffset..<min(limit, part.endOffset)
    var place: PlaceInPart = PlaceInPart(
      endOffset: part.endOffset, size: records.count, offset: part.baseOffset)
    if inPart.endOffset == place.endOffset, inPart.size == place.size { place = inPart }
    let most: Int = min(maxRecords, wanted.count)
    if part.isCut || most > 1 && removed.overlaps(wanted) {
      let found: SelectedRecords = SelectedRecords(
        records, from: place.byte, wanted, without: removed, maxRecords: most, maxBytes: maxBytes,
        endsAtMissing: true)
      guard found.count > 0 else { return false }
      try found.withRun(body)
      (place.offset, place.byte) = (found.offsets.upperBound, found.end)
    } else {
      let skipped: Int = Int(nextOffset - place.offset)
      let (start, passed): (Int, Int) = RecordFormat.prefix(
        records, from: place.byte, maxRecords: skipped, maxBytes: .max)
      // If all remaining records fit, they need not be parsed: their checksum was verified.
      let run: (end: Int, count: Int) =
        nextOffset + UInt64(most) == part.endOffset && records.count - start <= maxBytes
        ? (records.count, most)
        : RecordFormat.prefix(records, from: start, maxRecords: most, maxBytes: maxBytes)
      guard passed == skipped, run.count > 0 else { return false }
      try body(
        RecordRun(
          bytes: UnsafeRawBufferPointer(rebasing: records[start..<run.end]),
          firstOffset: nextOffset, count: run.count))
      (place.offset, place.byte) = (nextOffset + UInt64(run.count), run.end)
    }
    inPart = place
    move(to: place.offset, nil)
    return true
  }
}
