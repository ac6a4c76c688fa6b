extension CommitLogError {
  /// Thrown by a search that must not block. A read returns `ReadOutcome.wouldBlock` instead.
  static let wouldBlock: CommitLogError = .io(file: "", call: "read", code: 0)
}

/// Loads, verifies and decompresses the chunks of sorted packs, through the cache. Belongs to one thread.
final class PackLoader<File: DiskFile> {
  /// With `memory`, only the cache is used.
  var reach: Reach
  /// Nil if the disk is always read.
  var cache: RecordCache?
  /// Unless nil, collects the values that are used, which keeps them in the cache.
  var held: HeldValues?
  let codec: (any BlockCodec)?

  init(codec: (any BlockCodec)?, cache: RecordCache?, reach: Reach) {
    (self.codec, self.cache, self.reach) = (codec, cache, reach)
  }

  func value<Value: CachedValue>(_ key: RecordCache.Key, make: () throws(CommitLogError) -> Value)
    throws(CommitLogError) -> Value
  {
    var value: Value
    if let known: Value = cache?.value(key) {
      value = known
    } else {
      guard reach != .memory else { throw .wouldBlock }
      value = try make()
      if let cache { value = cache.add(value, as: key) }
    }
    held?.add(value)
    return value
  }

  func blocks(on page: PackSection.Page, of section: PackSection, in pack: Pack<File>)
    throws(CommitLogError) -> [PackBlock]
  {
    try value(.init(.directory, pack.id, page.place)) { () throws(CommitLogError) in
      try pack.parse(page.chunk, reach: reach) { DirectoryPage($0.bytes, page, of: section) }
    }.blocks
  }

  /// - Parameter logs: nil for all.
  func blocks(of section: PackSection, in pack: Pack<File>, with logs: LogSet? = nil)
    throws(CommitLogError) -> [PackBlock]
  {
    var (found, first): ([PackBlock], UInt64) = ([], 0)
    let pages: [PackSection.Page] = section.pages.filter { page in
      defer { first = page.lastLog + 1 }
      return logs?.overlaps(min(first, page.lastLog)...page.lastLog) != false
    }
    expect(pages: pages, in: pack)
    for page in pages {
      found += try blocks(on: page, of: section, in: pack).filter {
        logs?.overlaps($0.logs) != false
      }
    }
    return found
  }

  func headers(of block: PackBlock, in pack: Pack<File>) throws(CommitLogError) -> BlockHeaders {
    // A block may have no bytes, and so no place of its own.
    guard block.headers.count > 0 else {
      return try pack.parse(block.headers, reach: reach) { BlockHeaders($0.bytes, of: block) }
    }
    return try value(.init(.headers, pack.id, block.headers.place)) {
      () throws(CommitLogError) -> BlockHeaders in
      // The same request brings the content.
      if let remote = pack.remote, block.content.count < ReadAhead.leastBytes {
        remote.readAhead?.expect(
          block.headers.place..<block.content.end, of: remote.name, starts: false)
      }
      return try pack.parse(block.headers, reach: reach) { BlockHeaders($0.bytes, of: block) }
    }
  }

  func content(of block: PackBlock, in pack: Pack<File>) throws(CommitLogError) -> RecordBuffer {
    guard block.rawBytes > 0 else { return try pack.parse(block.content, reach: reach) { $0 } }
    return try value(.init(.content, pack.id, block.content.place)) { () throws(CommitLogError) in
      guard block.isCompressed else { return try pack.parse(block.content, reach: reach) { $0 } }
      guard let codec else { throw pack.lacksCodec }
      let region: ReadRegion = ReadRegion(capacity: block.rawBytes)
      return try pack.parse(block.content, reach: reach) {
        codec.decompress($0.bytes, into: region.memory)
          ? RecordBuffer(UnsafeRawBufferPointer(region.memory), in: region) : nil
      }
    }
  }
}

extension LogEngine {
  func packLoader(_ reach: Reach) -> PackLoader<D.File> {
    precondition(reach != .memory, "a search needs the disk")
    return PackLoader(codec: options.codec, cache: cache, reach: reach)
  }
}

extension Pack {
  /// The error of a program that cannot decompress.
  var lacksCodec: CommitLogError {
    .notADataFolder(
      folder: file?.path ?? "", why: "its records are compressed, and only distlogd can read those")
  }

  /// Reads and verifies a chunk. The result is valid until `region` is used again.
  /// - Parameter end: how far the same read goes on, for the next call.
  func load(_ chunk: PackChunk, upTo end: UInt64 = 0, into region: ReadRegion, reach: Reach = .disk)
    throws(CommitLogError) -> UnsafeRawBufferPointer
  {
    guard chunk.count > 0 else { return UnsafeRawBufferPointer(start: nil, count: 0) }
    guard
      let stored = try load(
        chunk.count + 4, at: chunk.place, into: region,
        want: Int(max(end, chunk.end) - chunk.place),
        reach: reach
      ),
      let content = chunk.content(checking: stored)
    else { throw damaged(at: chunk.place, "the checksum of packed records is wrong") }
    return content
  }

  /// The same into new memory. `make` returns nil if it is malformed.
  func parse<Value>(_ chunk: PackChunk, reach: Reach, _ make: (RecordBuffer) -> Value?)
    throws(CommitLogError)
    -> Value
  {
    let region: ReadRegion = ReadRegion(capacity: 0)
    let bytes: UnsafeRawBufferPointer = try load(chunk, into: region, reach: reach)
    guard let value = withExtendedLifetime(region, { make(RecordBuffer(bytes, in: region)) }) else {
      throw damaged(at: chunk.place, "packed records cannot be decoded")
    }
    return value
  }

  func readSections(reach: Reach) throws(CommitLogError) -> [PackSection] {
    try parse(header.table, reach: reach) { PackSection.all(in: $0.bytes, of: header) }
  }

  /// The sections with pieces of this entry or a later one.
  func sections(from index: UInt64) -> ArraySlice<PackSection> {
    sections[sections.indices.firstMatch { sections[$0].entries.upperBound >= index }...]
  }
}
