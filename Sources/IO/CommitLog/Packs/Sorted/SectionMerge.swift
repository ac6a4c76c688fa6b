/// Puts pieces of one section back into the order of their entries.
struct SectionMerge {
  struct Item {
    let index: UInt64
    let position: UInt32
    let bytes: UInt32
    /// Its places in `blocks`, and in that block.
    let block: Int32
    let number: Int32
  }

  private(set) var items: [Item] = []
  private var blocks: [(block: PackBlock, headers: BlockHeaders, content: RecordBuffer?)] = []

  /// - Parameter logs: nil for all.
  mutating func add(
    _ block: PackBlock, _ headers: BlockHeaders, _ content: RecordBuffer? = nil,
    in entries: ClosedRange<UInt64>, of logs: LogSet? = nil
  ) {
    headers.pieces.withUnsafeBufferPointer { pieces in
      for number in pieces.indices
      where entries.contains(pieces[number].index)
        && logs?.contains(pieces[number].part.log) != false
      {
        let piece: Piece = pieces[number]
        items.append(
          Item(
            index: piece.index, position: piece.part.position, bytes: piece.part.length,
            block: Int32(blocks.count), number: Int32(number)))
      }
    }
    blocks.append((block, headers, content))
  }

  /// Sorts the pieces of the first of these entries, and of later ones up to `maxBytes`. Returns the last of those entries.
  @discardableResult
  mutating func sort(_ entries: ClosedRange<UInt64>, maxBytes: Int = .max) -> UInt64 {
    var last: UInt64 = entries.upperBound
    while true {
      items.removeAll { $0.index > last }
      guard last > entries.lowerBound, items.reduce(0, { $0 + Int($1.bytes) }) > maxBytes else {
        break
      }
      last = entries.lowerBound + (last - entries.lowerBound) / 2
    }
    items.sort { ($0.index, $0.position) < ($1.index, $1.position) }
    return last
  }

  subscript(item: Item) -> Piece { blocks[Int(item.block)].headers.pieces[Int(item.number)] }

  /// Appends the bytes of a piece. `load` is called once for a block.
  mutating func write(
    _ item: Item, to bytes: inout [UInt8], load: (PackBlock) throws(CommitLogError) -> RecordBuffer
  ) throws(CommitLogError) {
    let place: Int = Int(item.block)
    let content: RecordBuffer =
      if let known = blocks[place].content { known } else { try load(blocks[place].block) }
    blocks[place].content = content
    self[item].write(
      content: blocks[place].headers.content(of: Int(item.number), in: content), to: &bytes)
  }
}

/// Reads of a sorted pack in the order of its entries.
extension PackLoader {
  /// Appends wanted pieces of one section, and returns the last entry that was read. Damage after the first entry ends the call,
  /// and the next one reports it.
  /// - Parameter logs: covers the wanted ones; nil for all.
  func read(
    _ pack: Pack<File>, _ indexes: ClosedRange<UInt64>, of logs: LogSet?, into bytes: inout [UInt8],
    _ maxBytes: Int,
    _ isWanted: (PartHeader) -> Bool
  ) throws(CommitLogError) -> UInt64 {
    guard
      let section = pack.sections(from: indexes.lowerBound).first(where: {
        logs.map($0.logs.overlaps) != false
      }),
      section.entries.overlaps(indexes)
    else { return indexes.upperBound }
    let entries: ClosedRange<UInt64> = indexes.clamped(to: section.entries)
    // The entry that is being read, and the size of `bytes` before it.
    var (index, before): (UInt64, Int) = (entries.lowerBound, bytes.count)
    do throws(CommitLogError) {
      var merge: SectionMerge = SectionMerge()
      let last: UInt64 = try collect(
        entries, of: logs, section, pack, min(maxBytes, MergedEntries.maxBytes), into: &merge)
      if maxBytes == .max {
        bytes.reserveCapacity(merge.items.reduce(bytes.count) { $0 + Piece.size + Int($1.bytes) })
      }
      for item in merge.items {
        if item.index > index {
          guard bytes.count < maxBytes else { return item.index - 1 }
          (index, before) = (item.index, bytes.count)
        }
        guard isWanted(merge[item].part) else { continue }
        try merge.write(item, to: &bytes) { (block) throws(CommitLogError) in
          try content(of: block, in: pack)
        }
      }
      return last == pack.sections.last?.entries.upperBound ? indexes.upperBound : last
    } catch {
      guard index > indexes.lowerBound else { throw error }
      bytes.removeLast(bytes.count - before)
      return index - 1
    }
  }

  /// Sorts the pieces of as many entries as should have `bytes`, and returns the last of those.
  private func collect(
    _ entries: ClosedRange<UInt64>, of logs: LogSet?, _ section: PackSection, _ pack: Pack<File>,
    _ bytes: Int, into merge: inout SectionMerge
  ) throws(CommitLogError) -> UInt64 {
    let blocks: [PackBlock] = try blocks(of: section, in: pack, with: logs)
    readAhead(entries, blocks, of: section, in: pack)
    let first: UInt64 = entries.lowerBound
    var last: UInt64 = min(
      entries.upperBound, first + section.entryCount(withBytes: bytes, of: blocks))
    for block in blocks where block.entries.overlaps(first...last) {
      do throws(CommitLogError) {
        merge.add(
          block, try headers(of: block, in: pack), in: first...last,
          of: block.logs.count > 1 ? logs : nil)
      } catch {
        guard block.entries.lowerBound > first, !error.isRemote else { throw error }
        last = block.entries.lowerBound - 1
      }
    }
    return merge.sort(first...last, maxBytes: 2 * bytes)
  }

  /// The first piece whose entry and times match. All pieces after a match must match, too.
  func first(in pack: Pack<File>, where fits: (Piece) -> Bool) throws(CommitLogError) -> Piece? {
    guard let section = pack.sections.first(where: { fits($0.last) }) else { return nil }
    var found: Piece = section.last
    let blocks: [PackBlock] = try blocks(of: section, in: pack)
    // With few logs, the search needs only a few blocks.
    if section.logs.count > 8 { expect(blocks, in: pack) }
    for block in blocks
    where block.entries.lowerBound < found.index {
      if block.last.index == block.entries.upperBound, !fits(block.last) { continue }
      for piece in try headers(of: block, in: pack).pieces
      where piece.index < found.index && fits(piece) { found = piece }
    }
    return found
  }
}

extension Pack {
  /// Whether a block is compressed, as far as the directories can be read.
  var needsCodec: Bool {
    let loader: PackLoader<File> = PackLoader(codec: nil, cache: nil, reach: .disk)
    return sections.contains {
      (try? loader.blocks(of: $0, in: self))?.contains(where: \.isCompressed) == true
    }
  }

  /// As `check`. Only with `passesPieces` is a whole section in memory.
  func checkSections(
    _ codec: (any BlockCodec)?, passesPieces: Bool, _ body: (Piece, UnsafeRawBufferPointer) -> Bool,
    _ failed: (CommitLogError) throws(CommitLogError) -> Void, rest: () -> Void = {}
  ) throws(CommitLogError) {
    let loader: PackLoader<File> = PackLoader(codec: codec, cache: nil, reach: .disk)
    do { _ = try readSections(reach: .disk) } catch { try failed(error) }
    for section in sections {
      var (merge, blocks, bytes): (SectionMerge, [PackBlock], [UInt8]) = (SectionMerge(), [], [])
      for page in section.pages {
        do { blocks += try loader.blocks(on: page, of: section, in: self) } catch {
          try failed(error)
        }
      }
      for block in blocks {
        rest()
        do throws(CommitLogError) {
          let headers: BlockHeaders = try loader.headers(of: block, in: self)
          if codec == nil, block.isCompressed {
            _ = try parse(block.content, reach: .disk) { $0 }
          } else if case let content = try loader.content(of: block, in: self), passesPieces {
            merge.add(block, headers, content, in: section.entries)
          }
        } catch {
          try failed(error)
        }
      }
      merge.sort(section.entries)
      for item in merge.items {
        bytes.removeAll(keepingCapacity: true)
        try merge.write(item, to: &bytes) { (block) throws(CommitLogError) in
          try loader.content(of: block, in: self)
        }
        guard Pieces(section.entries, asOfIndex: 0, bytes: bytes).allSatisfy(body) else { return }
      }
    }
  }
}
