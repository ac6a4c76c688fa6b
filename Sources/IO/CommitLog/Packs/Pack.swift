import Synchronization

private let lastPackID: Atomic<UInt64> = Atomic(0)

/// A file or object with the live records of entries that are no longer in the log. Its records never change; another pack replaces it.
final class Pack<File: DiskFile>: Sendable {
  let header: PackHeader
  let file: File?
  /// Set instead of `file` for an object. Its last section may have entries after those of `header`, which the next pack serves.
  let remote: RemoteObject?
  /// Set if `file` is the store of a segment.
  let segment: Segment<File>?
  /// Empty unless the pack is sorted.
  let sections: [PackSection]
  /// Names the pack in the cache.
  let id: UInt64
  private let hasDamage = Atomic(false)
  /// The logs that a pack with links has; nil until its `LinkTable` was made. Outlives that table in the cache.
  private let linkedLogs: Mutex<LogSet?> = Mutex(nil)

  init(
    _ header: PackHeader, _ file: File?, _ segment: Segment<File>? = nil,
    sections: [PackSection] = [], remote: RemoteObject? = nil, id: UInt64? = nil
  ) {
    self.remote = remote
    self.id = id ?? lastPackID.add(1, ordering: .relaxed).newValue
    self.sections = sections
    self.segment = segment
    self.header = header
    self.file = file
  }

  convenience init(gap indexes: ClosedRange<UInt64>) {
    self.init(PackHeader(firstIndex: indexes.lowerBound, lastIndex: indexes.upperBound), nil)
  }

  /// Opens a file that begins with the header of a pack.
  convenience init(_ file: File, of log: UniqueID) throws(CommitLogError) {
    let header: PackHeader = try PackHeader(of: file, log: log)
    self.init(
      header, file,
      sections: header.isSorted ? try Pack(header, file).readSections(reach: .disk) : [])
  }

  var isRemote: Bool { remote != nil }
  /// Whether this stands for entries whose pack this server lacks.
  var isGap: Bool { file == nil && remote == nil }

  var summary: PackSummary {
    PackSummary(header, sections, isGap: isGap, isSound: isSound, isRemote: isRemote, id: id)
  }

  func mayHave(_ log: UInt64) -> Bool { linkedLogs.withLock { $0?.contains(log) != false } }
  func note(logs: LogSet) { linkedLogs.withLock { $0 = logs } }

  /// False for a gap, and after a read has found damage in a file. Another server has to send these entries again.
  var isSound: Bool { !isGap && !hasDamage.load(ordering: .relaxed) }

  func damaged(at place: UInt64, _ what: String) -> CommitLogError {
    if let remote { return remote.damaged(at: place, what) }
    hasDamage.store(true, ordering: .relaxed)
    return .corrupt(
      file: file?.path ?? "", position: place, offset: header.defaultStart, what: what)
  }

  /// `count` bytes from `place` on, or fewer at the end of the file; nil if reading would block.
  func load(
    _ count: Int, at place: UInt64, into region: ReadRegion, want: Int = 0, reach: Reach = .disk
  ) throws(CommitLogError) -> UnsafeRawBufferPointer? {
    if let remote {
      guard reach != .memory else { return nil }
      let target: UnsafeMutableRawBufferPointer = region.scratch(count)
      try remote.read(into: target, at: place, reach: reach)
      return UnsafeRawBufferPointer(target)
    }
    guard let file else { throw .incomplete(entries: header.indexes) }
    do throws(CommitLogError) {
      let isThere = try region.load(
        file, at: place, need: count, want: want, limit: header.fileBytes, reach: reach)
      return isThere ? region.bytes(from: place) : nil
    } catch {
      if case .io = error { hasDamage.store(true, ordering: .relaxed) }
      throw error
    }
  }

  /// Whether the file still has the header that it had when it was opened.
  func hasSoundHeader(of log: UniqueID) -> Bool {
    guard let file else { return false }
    guard let segment else { return (try? PackHeader(of: file, log: log)) == header }
    return (try? Self.segmentHeader(of: file)) == segment.header
  }

  /// Verifies every byte. Passes each sound piece to `body`, until it returns false, and each fault to `failed`.
  /// - Parameter codec: without one, compressed pieces are verified by their checksums, and not passed.
  func check(
    codec: (any BlockCodec)?, _ body: (Piece, UnsafeRawBufferPointer) -> Bool,
    failed: (CommitLogError) throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    try header.isSorted
      ? checkSections(codec, passesPieces: true, body, failed) : checkLinked(body, failed)
  }

  /// Verifies every byte, and throws the first fault.
  func check(codec: (any BlockCodec)?, rest: () -> Void = {}) throws(CommitLogError) {
    func fail(_ error: CommitLogError) throws(CommitLogError) { throw error }
    try header.isSorted
      ? checkSections(codec, passesPieces: false, { _, _ in true }, fail, rest: rest)
      : checkLinked({ _, _ in true }, fail)
  }
}

extension Pack {
  /// The packs in a log's folder, in order and with gaps, from the first entry to at least the one before `floor`.
  /// - Parameter failed: called for each file that cannot be used.
  static func all<D: Disk>(
    _ disk: D, in folder: String, of log: UniqueID, floor: UInt64, _ bucket: ReadAhead = .init(nil),
    failed: (CommitLogError) -> Void
  ) throws(CommitLogError) -> (packs: [Pack], evicted: EvictedEntries?) where D.File == File {
    var evicted: EvictedEntries?
    do throws(CommitLogError) {
      evicted = try EvictedEntries.read(disk, in: folder)
    } catch {
      guard !error.isOfLaterVersion, !error.isRetryable else { throw error }
      failed(error)
    }
    var found: [Pack] = evicted?.packs(bucket) ?? []
    for name in try disk.names(in: folder) {
      guard let indexes = PackHeader.indexes(named: name), indexes.lowerBound > evicted?.last ?? 0
      else { continue }
      let file = try disk.open(folder + "/" + name)
      do throws(CommitLogError) {
        found.append(try open(file, indexes, of: log, disk))
      } catch {
        guard !error.isOfLaterVersion, !error.isRetryable else { throw error }
        failed(error)
      }
    }
    // After a crash, a pack may stand beside those that it replaces.
    found.sort {
      ($0.header.firstIndex, $1.header.lastIndex) < ($1.header.firstIndex, $0.header.lastIndex)
    }
    var packs: [Pack] = []
    for pack in found where pack.header.firstIndex > packs.lastIndex {
      packs.extend(to: pack.header.firstIndex - 1)
      packs.append(pack)
    }
    packs.extend(to: floor - 1)
    return (packs, evicted)
  }
}

/// Lets `[Pack]` have methods.
protocol AnyPack {
  var header: PackHeader { get }
  init(gap: ClosedRange<UInt64>)
}

extension Pack: AnyPack {}

extension Array where Element: AnyPack {
  /// The last entry that these packs cover; 0 if there are none.
  var lastIndex: UInt64 { last?.header.lastIndex ?? 0 }

  /// Appends a gap, unless the packs reach the entry `index`.
  mutating func extend(to index: UInt64) {
    if lastIndex < index { append(Element(gap: lastIndex + 1...index)) }
  }

  /// The position of the pack that covers the entry `index`; `count` if none does.
  func place(ofIndex index: UInt64) -> Int {
    indices.firstMatch { self[$0].header.lastIndex >= index }
  }
}
