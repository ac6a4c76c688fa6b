/// Takes the wanted records out of committed entries, whether those are in segments or in packs. Reads only the headers of
/// the others.
package struct PieceReader<D: Disk> {
  /// About what the header of a piece takes in a sorted pack.
  private static var sortedHeaderBytes: Int { 32 }

  /// Whether the packs that this folder gets are sorted ones.
  package let sorts: Bool
  /// Whether another reader will probably go on where this one ends.
  var isOfConsumer: Bool = false
  private let view: LogView<D.File>
  private let region = ReadRegion(capacity: 0)
  /// Holds the blocks of the last read. Where logs are interleaved, the next one needs them again.
  private let loader: PackLoader<D.File>
  private let decoder: (any BatchDecoder)?
  /// The present time, if it is known: a later one in a file comes from a fast clock.
  private let now: UInt64
  /// The last entry that is read from packs.
  private var lastPacked: UInt64

  /// Reads the log as it is now.
  /// - Parameters:
  ///   - prefersPacks: also reads packs beyond the floor, which were fetched for a snapshot.
  ///   - sharesCache: false for a single pass, which would only displace what consumers need.
  package init(
    _ engine: LogEngine<D>, reach: Reach, now: UInt64? = nil, prefersPacks: Bool = false,
    sharesCache: Bool = true
  ) {
    self.init(engine, reach: reach, view: engine.currentView, now: now)
    if sharesCache { loader.cache = engine.cache }
    if prefersPacks { lastPacked = max(lastPacked, view.packs.lastIndex) }
  }

  /// Reads the entries of one downloaded object, and keeps no file open.
  /// - Parameter salvages: whether the object may be damaged. Each block that is read is still verified.
  package init(_ engine: LogEngine<D>, object: PackObject, bytes: [UInt8], salvages: Bool = false)
    throws(CommitLogError)
  {
    if !salvages || bytes.count != object.size { try object.stored.check(bytes) }
    var view: LogView<D.File> = LogView(segments: [], startOffset: 0, tail: LogTail())
    view.packs.extend(to: object.header.firstIndex - 1)
    view.packs.append(
      Pack(
        object.header, nil, sections: object.sections,
        remote: RemoteObject(name: object.name, source: .memory(bytes))))
    view.packs.extend(to: CountLimit.end)
    self.init(engine, reach: .disk, view: view)
  }

  init(_ engine: LogEngine<D>, reach: Reach, view: LogView<D.File>, now: UInt64? = nil) {
    self.view = view
    self.now = now ?? .max
    (sorts, decoder) = (engine.featureLevel >= FeatureLevel.sortedPacks, engine.options.decoder)
    loader = engine.packLoader(reach)
    loader.cache = RecordCache()
    lastPacked = view.segments.isEmpty ? view.packs.lastIndex : view.firstIndex - 1
  }

  /// The wanted records of the first of these entries, and of those after it up to about `maxBytes`. A log without packs
  /// has none before its first entry.
  /// - Parameter logs: covers the wanted ones, so that a sorted pack need not read the headers of others.
  package func read(
    _ indexes: ClosedRange<UInt64>, maxBytes: Int = 512 << 10, of logs: LogSet? = nil,
    where isWanted: (PartHeader) -> Bool
  ) throws(CommitLogError) -> Pieces {
    if view.isClosed { throw .closed }
    region.forget()
    let first = indexes.lowerBound
    var pieces = Pieces(indexes, asOfIndex: 0, isUnlinked: sorts)
    var last = min(indexes.upperBound, lastPacked)
    if first > lastPacked {
      let segment = view.segments[view.segment(ofIndex: first)]
      last = try SegmentPieces(segment, region, now: now).read(
        indexes, into: &pieces.bytes, maxBytes
      ) { isWanted($0.part) }
    } else if let pack = pack(of: first) {
      pieces.asOfIndex = pack.header.asOfIndex
      pieces.lacksRemoved = pack.header.lacksRemoved
      let own: ClosedRange<UInt64> = first...min(last, pack.header.lastIndex)
      let earlier: HeldValues? = exchange(&loader.held, with: HeldValues())
      defer { withExtendedLifetime(earlier) {} }
      if !pack.header.isSorted {
        last = try pack.readLinked(own, region, now: now, into: &pieces.bytes, maxBytes) {
          isWanted($0.part)
        }
      } else if isOfConsumer, pack.isSound, logs?.count ?? .max >= MergedEntries.leastWantedLogs,
        let merged = try? loader.merged(at: first, in: pack, for: logs)
      {
        last = merged.read(own, into: &pieces.bytes, maxBytes, isWanted)
      } else {
        last = try loader.read(pack, own, of: logs, into: &pieces.bytes, maxBytes, isWanted)
      }
    }
    pieces.indexes = first...last
    return pieces
  }

  /// The same for the live records.
  /// - Parameters:
  ///   - earlier: if the pieces lack nothing that is live in this state, they count as of its entry.
  ///   - cutsBatches: whether a batch with removed records is replaced by the others, which can take more space.
  package func read(
    _ indexes: ClosedRange<UInt64>, keeping logs: LiveLogs, earlier: LiveLogs? = nil,
    cutsBatches: Bool = false, maxBytes: Int = 512 << 10
  ) throws(CommitLogError) -> Pieces {
    var (needsCut, lacksRemoved): (Bool, Bool) = (false, false)
    var earlier: LiveLogs? = earlier.flatMap { indexes.upperBound <= $0.asOfIndex ? $0 : nil }
    var pieces: Pieces = try read(indexes, maxBytes: maxBytes) { part in
      let live: LiveRecords? = logs.records(part.log)
      if earlier?.records(part.log)?.needsMore(of: part, than: live) == true { earlier = nil }
      guard let live else { return false }
      if !live.removed.isEmpty { lacksRemoved = true }
      guard live.keeps(part.offsets) else { return false }
      precondition(
        sorts || live.removed.isEmpty,
        "the log \(part.log) has removed records, so it needs sorted packs")
      needsCut = needsCut || sorts && live.cuts(part)
      return true
    }
    pieces.asOfIndex = max(pieces.asOfIndex, (earlier ?? logs).asOfIndex)
    if lacksRemoved { pieces.lacksRemoved = true }
    if needsCut { pieces.cut(to: logs, cutsBatches || logs.isExact ? decoder : nil) }
    return pieces
  }

  /// Whether a sorted pack of these entries has any byte of a dead record. Reads only headers, and the part in which the
  /// default log starts. Throws `incomplete` if the pack lacks records by later deletions than `logs` know.
  package func hasDeadRecords(in indexes: ClosedRange<UInt64>, by logs: LiveLogs)
    throws(CommitLogError) -> Bool
  {
    var (next, isFound): (UInt64, Bool) = (indexes.lowerBound, false)
    while next <= indexes.upperBound, !isFound {
      let doubtful: Pieces = try read(next...indexes.upperBound) { part in
        let live: LiveRecords? = logs.records(part.log)
        guard live?.count(in: part.offsets) ?? 0 < part.storedCount else { return false }
        if part.log == 0, live?.keeps(part.offsets) == true { return true }
        isFound = true
        return false
      }
      guard doubtful.asOfIndex <= logs.asOfIndex else { throw .incomplete(entries: indexes) }
      let areEmpty: Bool = doubtful.allSatisfy { piece, bytes in
        let run: RecordRun = RecordRun(
          piece.content(in: bytes), piece.part.offsets, count: Int(piece.part.recordCount))
        return logs.records(0)?.rest(of: run, in: piece.part).bytes.elementsEqual(run.bytes) == true
      }
      (next, isFound) = (doubtful.indexes.upperBound + 1, isFound || !areEmpty)
    }
    return isFound
  }

  /// Passes each part that a new pack of these entries would have to `body`, with an estimate of its size there. It takes
  /// records to compress as they do now. Only parts that would be cut are read.
  package func weigh(
    _ indexes: ClosedRange<UInt64>, keeping logs: LiveLogs,
    _ body: (PartHeader, _ bytes: Double) -> Void
  ) throws(CommitLogError) {
    var next: UInt64 = indexes.lowerBound
    while next <= indexes.upperBound {
      if let pack = pack(of: next), pack.header.isSorted {
        for section in pack.sections(from: next) { try weigh(section, of: pack, logs, body) }
        next = pack.header.lastIndex + 1
        continue
      }
      var toCut: Pieces = try read(next...indexes.upperBound) { part in
        guard let live = logs.records(part.log), live.keeps(part.offsets) else { return false }
        guard sorts else {
          body(part, Double(Int(part.length) + Piece.size + (part.log == 0 ? 2 : 1) * PackRow.size))
          return false
        }
        guard let content = contentBytes(of: part, live) else { return true }
        body(part, Double(Self.sortedHeaderBytes + content))
        return false
      }
      toCut.cut(to: logs, nil)
      _ = toCut.allSatisfy { piece, _ in
        body(piece.part, Double(Self.sortedHeaderBytes + piece.part.contentBytes))
        return true
      }
      next = toCut.indexes.upperBound + 1
    }
  }

  func isSorted(_ index: UInt64) -> Bool { pack(of: index)?.header.isSorted == true }

  private func pack(of index: UInt64) -> Pack<D.File>? {
    index > lastPacked || view.packs.isEmpty ? nil : view.packs[view.packs.place(ofIndex: index)]
  }

  /// The size of a part's live records; nil if they have to be read for that.
  private func contentBytes(of part: PartHeader, _ live: LiveRecords) -> Int? {
    guard live.cuts(part) else { return part.contentBytes }
    let count: Int = Int(live.count(in: part.offsets))
    return part.batch == nil && count > 0 ? nil : part.contentBytes * count / Int(part.recordCount)
  }

  private func weigh(
    _ section: PackSection, of pack: Pack<D.File>, _ logs: LiveLogs,
    _ body: (PartHeader, Double) -> Void
  ) throws(CommitLogError) {
    let cache: RecordCache? = loader.cache.take()
    defer { loader.cache = cache }
    loader.held = nil
    let blocks: [PackBlock] = try loader.blocks(of: section, in: pack)
    let tables: Double =
      Double(section.pages.reduce(0) { $0 + $1.chunk.count + 4 }) + Double(
        pack.header.tableBytes + 4)
      / Double(pack.sections.count)
    for block in blocks {
      let headers: BlockHeaders = try loader.headers(of: block, in: pack)
      let each: Double =
        (tables / Double(blocks.count) + Double(block.headers.end - block.headers.place))
        / Double(headers.pieces.count)
      let ratio: Double =
        Double(block.content.end - block.content.place) / Double(max(1, block.rawBytes))
      var loaded: RecordBuffer?
      for (number, piece) in headers.pieces.enumerated() {
        guard let live = logs.records(piece.part.log), live.keeps(piece.part.offsets) else {
          continue
        }
        var bytes: Int? = contentBytes(of: piece.part, live)
        if bytes == nil {
          let content: RecordBuffer =
            if let loaded { loaded } else { try loader.content(of: block, in: pack) }
          bytes = withExtendedLifetime(content) {
            live.select(headers.content(of: number, in: content), of: piece.part).bytes.count
          }
          loaded = content
        }
        body(piece.part, each + ratio * Double(bytes ?? 0))
      }
    }
  }
}
