/// A sorted pack in the bucket, with its header and table. The log id in the object's own header does not count.
package struct PackObject: Sendable {
  package let stored: StoredObject
  let header: PackHeader
  let sections: [PackSection]

  package var name: ObjectName { stored.name }
  package var size: UInt64 { stored.size }
  package var indexes: ClosedRange<UInt64> { header.indexes }
  package var asOfIndex: UInt64 { header.asOfIndex }
  /// As if it were a local pack.
  package var summary: PackSummary { PackSummary(header, sections) }

  /// Where the pages of its directories are.
  package var pages: [Range<UInt64>] {
    sections.flatMap(\.pages).map { $0.chunk.place..<$0.chunk.end }
  }

  /// Estimates from one of `pages` how many bytes of its blocks are live. A block that logs share counts as its last piece does.
  package func weigh(page number: Int, _ bytes: [UInt8], keeping logs: LiveLogs)
    throws(CommitLogError) -> (all: UInt64, live: UInt64)
  {
    let (section, page): (PackSection, PackSection.Page) = sections.flatMap { section in
      section.pages.map { (section, $0) }
    }[number]
    let directory: DirectoryPage? = bytes.withUnsafeBytes {
      page.chunk.content(checking: $0).flatMap { DirectoryPage($0, page, of: section) }
    }
    guard let directory else {
      throw name.failure("its directory at byte \(page.chunk.place) is damaged")
    }
    var (live, previous): (Double, PartHeader?) = (0, nil)
    for block in directory.blocks {
      let last: PartHeader = block.last.part
      var first: UInt64 = last.baseOffset
      if let previous, previous.log == last.log { first = min(first, previous.endOffset) }
      // Offsets that were removed before the upload take no space.
      let stored: Double =
        Double(max(1, last.storedCount)) * Double(max(1, block.rawBytes))
        / Double(max(1, last.contentBytes))
      let count: Double =
        first < last.baseOffset
        ? min(stored, Double(last.endOffset - first)) : Double(max(1, last.storedCount))
      let kept: Double = Double(logs.records(last.log)?.count(in: first..<last.endOffset) ?? 0)
      live += Double(block.content.end - block.headers.place) * min(1, kept / count)
      previous = last
    }
    return (page.chunk.place - page.place, UInt64(live))
  }

  func write(to bytes: inout [UInt8]) {
    let table: [UInt8] = sections.encoded
    stored.write(to: &bytes)
    bytes += header.encoded(for: UniqueID(high: 0, low: 0))
    bytes.addVarint(UInt64(table.count))
    bytes += table
  }
}

extension [PackSection] {
  var encoded: [UInt8] {
    var table: [UInt8] = []
    for section in self { section.write(to: &table) }
    return table
  }
}

extension PackObject {
  init?(_ reader: inout VarintReader) {
    let stored: StoredObject = StoredObject(.pack, &reader)
    guard let start = reader.take(PackHeader.size),
      let header = try? PackHeader(Array(start), path: "", size: stored.size, log: nil),
      header.firstIndex <= header.lastIndex, header.defaultStart <= header.defaultEnd,
      case let count = Int(reader.number32()), let table = reader.take(count),
      let sections = PackSection.all(in: table, of: header), sections.isEmpty == (header.count == 0)
    else { return nil }
    self.init(stored: stored, header: header, sections: sections)
  }
}
