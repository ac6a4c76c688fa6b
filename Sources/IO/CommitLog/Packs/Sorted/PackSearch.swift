/// Finds a piece of one log where no links lead: by a binary search over the sections that have the log.
struct PackSearch<File: DiskFile> {
  struct Found {
    let piece: Piece
    let pack: Pack<File>
    /// In a sorted pack: the blocks on its page from its own on, that block's headers, and its number there.
    var place: (blocks: ArraySlice<PackBlock>, headers: BlockHeaders, number: Int)?
  }

  /// A search that must not block passes at most so many sections without the log.
  static var maxPassed: Int { 256 }

  /// The end of the last piece that has not matched, or else where the search begins.
  private(set) var endBefore: UInt64
  private(set) var passed: Int = 0
  /// Why some entries could not be searched.
  private(set) var fault: CommitLogError?
  /// The same for entries that may well be intact: the bucket was not read, or a pack is ahead of this server's log.
  private(set) var obstacle: CommitLogError?
  /// How many more sections of damaged or lost objects the search may pass.
  private var remoteFaults: Int = 16
  private let tree: PartTree
  private let view: LogView<File>
  private let loader: PackLoader<File>

  /// - Parameter start: pieces that end before this offset do not match.
  init(_ tree: PartTree, from start: UInt64, _ view: LogView<File>, _ loader: PackLoader<File>) {
    (self.tree, endBefore, self.view, self.loader) = (tree, start, view, loader)
  }

  /// The first readable piece that matches. It may skip matches whose records are all removed. All pieces after a match must match, too.
  /// - Parameters:
  ///   - near: an entry before which none matches, and after which one probably follows soon; 0 if none is known.
  ///   - last: the last entry to search. It must be before the floor.
  mutating func first(near: UInt64 = 0, through last: UInt64, where fits: (Piece) -> Bool)
    throws(CommitLogError) -> Found?
  {
    var (low, high, tries): (UInt64, UInt64, Int) = (max(1, near), last + 1, near > 0 ? 2 : 0)
    var (found, end): (Found?, UInt64) = (nil, endBefore)
    defer { endBefore = end }
    func matches(_ piece: Piece) -> Bool {
      if piece.index > last || piece.part.endOffset > end && fits(piece) { return true }
      end = max(end, piece.part.endOffset)
      return false
    }
    while low < high, found?.piece.part.baseOffset ?? .max > tree.removed.firstKept(from: end) {
      // Local records must not need the bucket.
      let local: UInt64 = view.lastEvicted + 1
      let middle: UInt64 =
        tries > 0 ? low : low < local && local < high ? local : low + (high - low) / 2
      tries -= 1
      do throws(CommitLogError) {
        switch try probe(middle..<high, matches) {
        case nil: high = middle
        case (let entries, nil)?: low = entries.upperBound + 1
        case (let entries, let match?)?: (found, high) = (match, min(middle, entries.lowerBound))
        }
      } catch {
        guard error.isRemote else { throw error }
        (fault, obstacle, low) = (error, error, local)
      }
    }
    return found?.piece.index ?? .max <= last ? found : nil
  }

  /// Throws if entries that could not be searched may have a live record in `offsets` that follows `endBefore`.
  func confirm(_ offsets: Range<UInt64>) throws(CommitLogError) {
    if let fault,
      tree.removed.firstKept(from: max(endBefore, offsets.lowerBound)) < offsets.upperBound
    {
      throw fault
    }
  }

  /// Searches the first readable section in these entries that has the log; nil if there is none.
  private mutating func probe(_ entries: Range<UInt64>, _ fits: (Piece) -> Bool)
    throws(CommitLogError) -> (ClosedRange<UInt64>, Found?)?
  {
    for pack in view.packs[view.packs.place(ofIndex: entries.lowerBound)...] {
      guard pack.header.firstIndex < entries.upperBound else { break }
      do throws(CommitLogError) {
        try view.checkReadable(CollectionOfOne(pack))
        if !pack.header.isSorted, pack.mayHave(tree.log),
          case let table = try loader.links(of: pack)
        {
          fault = fault ?? table.fault
          if case let links = table.links(of: tree.log), !links.isEmpty {
            return (pack.header.indexes, try first(of: links, in: pack, fits))
          }
        }
      } catch {
        if !pack.isGap, !view.mayRead(pack) { obstacle = error }
        try note(error)
        continue
      }
      for section in pack.sections(from: entries.lowerBound)
      where section.entries.lowerBound < entries.upperBound {
        do throws(CommitLogError) {
          if section.logs.contains(tree.log) {
            var hasLog: Bool = false
            let found: Found? = try first(in: section, of: pack) {
              guard $0.index <= pack.header.lastIndex else { return true }
              hasLog = true
              return fits($0)
            }
            if hasLog {
              let isServed: Bool = found?.piece.index ?? 0 <= pack.header.lastIndex
              return (section.entries.clamped(to: pack.header.indexes), isServed ? found : nil)
            }
          }
          passed += 1
          guard loader.reach != .memory || passed <= Self.maxPassed else { throw .wouldBlock }
        } catch {
          if error.isRemote {
            // In an outage, each further request would wait as long.
            remoteFaults -= 1
            guard error != .needsStore, remoteFaults > 0, pack.remote?.hasFault == true else {
              throw error
            }
          }
          try note(error)
        }
      }
    }
    return nil
  }

  private mutating func note(_ error: CommitLogError) throws(CommitLogError) {
    guard error != .wouldBlock else { throw error }
    // Only the bucket's faults are passed on to a thread that must not wait. It would otherwise try forever.
    if fault == nil || error.isRemote { fault = error }
    if case .remote(_, false, _) = error { obstacle = error }
  }

  private func first(in section: PackSection, of pack: Pack<File>, _ fits: (Piece) -> Bool)
    throws(CommitLogError) -> Found?
  {
    func isReached(_ piece: Piece) -> Bool {
      piece.part.log == tree.log ? fits(piece) : piece.part.log > tree.log
    }
    guard let page = section.page(of: tree.log) else { return nil }
    let all: [PackBlock] = try loader.blocks(on: page, of: section, in: pack)
    let blocks: ArraySlice<PackBlock> = all[all.indices.firstMatch { isReached(all[$0].last) }...]
    guard let block = blocks.first, block.logs.contains(tree.log) else { return nil }
    let headers: BlockHeaders = try loader.headers(of: block, in: pack)
    let number: Int = (0..<headers.pieces.count - 1).firstMatch { isReached(headers.pieces[$0]) }
    guard headers.pieces[number].part.log == tree.log else { return nil }
    return Found(piece: headers.pieces[number], pack: pack, place: (blocks, headers, number))
  }

  private func first(
    of links: ArraySlice<LinkTable.Row>, in pack: Pack<File>, _ fits: (Piece) -> Bool
  ) throws(CommitLogError) -> Found? {
    var found: Found?
    let region: ReadRegion = ReadRegion(capacity: 0)
    let later: Range<Int> =
      links.indices.firstMatch { links[$0].link.endOffset > endBefore }..<links.endIndex
    func matches(_ number: Int) throws(CommitLogError) -> Bool {
      let link: PartLink = links[number].link
      guard
        let part = try pack.part(
          link, size: min(Int(link.length), PartHeader.maxBytes), for: 0, into: region,
          reach: loader.reach)
      else { throw .wouldBlock }
      guard case let piece = Piece(index: link.index, storedBy: 0, recordsBefore: 0, part: part),
        fits(piece)
      else { return false }
      found = Found(piece: piece, pack: pack)
      return true
    }
    // A reader wants the first one.
    if let next = later.first, try !matches(next) {
      _ = try later.dropFirst().firstMatch(where: matches)
    }
    return found
  }
}
