/// One log's run in an entry, as `scan` finds it. `LogReader.withRecords` decodes it.
package struct EntryRun {
  package let entry: UInt64
  /// The number of the entry's records before it, of all logs.
  package let recordsBefore: UInt32
  let part: PartHeader
  let content: UnsafeRawBufferPointer

  package var log: UInt64 { part.log }
  package var offsets: Range<UInt64> { part.offsets }
  /// Removed records count, as they do in positions.
  package var count: UInt32 { part.recordCount }
  /// Orders the runs of an entry, also when deleted ones have left the disk. 0 for the default log.
  package var position: UInt32 { part.position }

  /// The number of its records before an offset.
  package func count(before offset: UInt64) -> Int {
    Int(min(part.endOffset, max(offset, part.baseOffset)) - part.baseOffset)
  }
  /// The offset at which a read goes on after so many of its records.
  package func offset(after count: Int) -> UInt64 {
    min(part.endOffset, part.baseOffset + UInt64(count))
  }
}

/// What one call of `LogReader.scan` covers, and how far it has come.
package struct EntryScan {
  /// The first entry that is not passed whole.
  package fileprivate(set) var next: UInt64
  /// Set if the scan has ended because the disk lacks records that were deleted after `asOf`, by entries up to this one.
  package fileprivate(set) var neededEntry: UInt64?
  /// Covers the wanted logs, so that most entries of others are not read.
  package var only: (() -> [SearchedLog])?
  /// The same for sorted packs, which need no more than the ids. If it is nil, they take those of `only`.
  package var ids: (() -> LogSet)?
  fileprivate let last: UInt64
  fileprivate let asOf: UInt64
  fileprivate let isPartial: Bool

  /// - Parameters:
  ///   - asOf: the entry up to which the caller knows the deletions.
  ///   - isPartial: whether the entries are before `firstWholeEntry`. It must hold for all or for none.
  package init(from first: UInt64, through last: UInt64, asOf: UInt64, isPartial: Bool) {
    (next, self.last, self.asOf, self.isPartial) = (first, last, asOf, isPartial)
  }
}

/// Reads of several logs, in the order of their commits.
extension LogReader {
  /// A scan ends with the entry in which it has read and decoded so many bytes, or after so many reads.
  private static var maxBytes: Int { 1 << 20 }
  private static var maxReads: Int { 64 }
  /// Entries are read one after the other while one in so many has wanted records. That is cheaper than following links.
  private static var denseShare: UInt64 { 3 }

  /// From here on, entries also have their deleted records. Earlier ones are partial: they may lack them.
  package var firstWholeEntry: UInt64 { engine.firstIndex }
  /// No records of earlier entries are on this server.
  package var firstKeptEntry: UInt64 { engine.firstKeptIndex }
  package var hasPartialEntries: Bool { engine.lastPacked > 0 }

  /// Throws `incomplete` if this server has to get a partial entry from another one first.
  package func checkReadable(_ entry: UInt64) throws(CommitLogError) {
    try engine.checkReadable(entry)
  }

  /// Passes the wanted runs to `body` until it returns false. Throws `offsetTruncated` if the first entry is no longer as `scan` expects.
  @_specialize(where D == LinuxDisk)
  package func scan(
    _ scan: inout EntryScan, where isWanted: (_ log: UInt64) -> Bool,
    _ body: (EntryRun) throws(CommitLogError) -> Bool
  ) throws(CommitLogError) {
    scannedBytes = 0
    guard !scan.isPartial, scan.only == nil else { return try scanPieces(&scan, isWanted, body) }
    let wantsDefault: Bool = isWanted(0)
    try entries.read(from: scan.next, through: scan.last) {
      $0.kind == .parts || $0.kind == .data && wantsDefault
    } _: { (header, bytes) throws(CommitLogError) in
      if wantsDefault, header.recordCount > 0 {
        let run: EntryRun = EntryRun(
          entry: header.index, recordsBefore: 0, part: PartHeader(defaultRecordsOf: header),
          content: header.records(in: bytes).bytes)
        guard try body(run) else { return false }
      }
      var before: UInt32 = header.recordCount
      for part in header.kind == .parts ? header.parts(in: bytes) ?? [] : [] {
        defer { before += part.recordCount }
        guard isWanted(part.log) else { continue }
        let run: EntryRun = EntryRun(
          entry: header.index, recordsBefore: before, part: part, content: part.content(in: bytes))
        guard try body(run) else { return false }
      }
      scan.next += 1
      scannedBytes += header.frameBytes
      return scannedBytes < Self.maxBytes
    }
  }

  /// Passes the wanted runs that this server has of one entry to `body`.
  /// - Parameter logs: covers the wanted ones; nil for all.
  package func forEachRun(
    in entry: UInt64, of logs: [UInt64]? = nil,
    where isWanted: (_ log: UInt64, _ offsets: Range<UInt64>) -> Bool,
    _ body: (EntryRun) throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    guard entry >= max(1, firstKeptEntry) else { return }
    let pieces: Pieces = try PieceReader(engine, reach: reach).read(
      entry...entry, of: logs.map { LogSet(ascending: $0.sorted()) }
    ) {
      isWanted($0.log, $0.offsets)
    }
    _ = try pieces.allRuns { (run) throws(CommitLogError) in
      try body(run)
      return true
    }
  }

  /// Passes the records from `offset` on that are not removed, which may be none. Only within the `body` that has got the run.
  @_specialize(where D == LinuxDisk)
  package func withRecords(
    of run: EntryRun, from offset: UInt64 = 0, without removed: DeletionVector,
    _ body: (RecordRun) -> Void
  ) throws(CommitLogError) {
    let wanted: Range<UInt64> =
      min(
        run.part.endOffset, removed.firstKept(from: max(offset, run.part.baseOffset)))..<run.part
      .endOffset
    guard !wanted.isEmpty else {
      return body(RecordRun(UnsafeRawBufferPointer(start: nil, count: 0), wanted))
    }
    let decoded: RecordBuffer? =
      run.part.batch == nil ? nil : try engine.decoded(run.part, run.content)
    defer { withExtendedLifetime(decoded) {} }
    scannedBytes += decoded?.bytes.count ?? 0
    let records: UnsafeRawBufferPointer = decoded?.bytes ?? run.content
    guard !run.part.isCut, !removed.overlaps(wanted) else {
      return SelectedRecords(records, wanted, without: removed).withRun(body)
    }
    let start: Int =
      RecordFormat.start(ofRecord: run.count(before: wanted.lowerBound), in: records)
      ?? records.count
    body(RecordRun(UnsafeRawBufferPointer(rebasing: records[start...]), wanted))
  }

  private func scanPieces(
    _ scan: inout EntryScan, _ isWanted: (UInt64) -> Bool,
    _ body: (EntryRun) throws(CommitLogError) -> Bool
  ) throws(CommitLogError) {
    // Before the check, so that it reads the files that are checked.
    var reader: PieceReader<D> = PieceReader(engine, reach: reach)
    reader.isOfConsumer = true
    guard scan.isPartial ? hasPartialEntries : scan.next >= firstWholeEntry else {
      throw .offsetTruncated(offset: scan.next, start: firstWholeEntry)
    }
    var upcoming: [SearchedLog]?
    var ids: LogSet?
    var span: UInt64 = scan.only == nil ? scan.last : Self.denseShare
    for _ in 0..<Self.maxReads where scan.next <= scan.last && scannedBytes < Self.maxBytes {
      let isSorted: Bool = reader.isSorted(scan.next)
      if isSorted, ids == nil {
        ids = scan.ids?() ?? scan.only.map { LogSet(ascending: $0().map(\.parts.log).sorted()) }
      }
      let pieces: Pieces = try reader.read(
        scan.next...(isSorted ? scan.last : min(scan.last, scan.next + span - 1)),
        maxBytes: 128 << 10, of: ids, where: { isWanted($0.log) })
      guard pieces.asOfIndex <= scan.asOf else { return scan.neededEntry = pieces.asOfIndex }
      guard let hits = try pass(pieces, &scan, body), scan.next <= scan.last else { return }
      if isSorted, ids != nil { continue }
      guard let only = scan.only else { return }
      let read: UInt64 = UInt64(pieces.indexes.count)
      if span > 1, hits * Self.denseShare >= read {
        span = 2 * read
        continue
      }
      var known: [SearchedLog] = upcoming.take() ?? only()
      let next: UInt64 = min(scan.last + 1, try firstEntry(among: &known, from: scan.next))
      span = span == 1 && next - scan.next < Self.denseShare ? Self.denseShare : 1
      (scan.next, upcoming) = (next, known)
    }
  }

  /// Returns the number of entries that had pieces; nil unless all were passed.
  private func pass(
    _ pieces: Pieces, _ scan: inout EntryScan, _ body: (EntryRun) throws(CommitLogError) -> Bool
  )
    throws(CommitLogError) -> UInt64?
  {
    var entries: UInt64 = 0
    let hasPassedAll: Bool = try pieces.allRuns { (run) throws(CommitLogError) in
      if run.entry > scan.next || entries == 0 {
        (scan.next, entries) = (run.entry, entries + 1)
        guard scannedBytes < Self.maxBytes else { return false }
      }
      return try body(run)
    }
    guard hasPassedAll else { return nil }
    scan.next = pieces.indexes.upperBound + 1
    scannedBytes += pieces.bytes.count
    return entries
  }
}

extension Pieces {
  fileprivate func allRuns(_ body: (EntryRun) throws(CommitLogError) -> Bool) throws(CommitLogError)
    -> Bool
  {
    try passAll { (piece, bytes) throws(CommitLogError) in
      try body(
        EntryRun(
          entry: piece.index, recordsBefore: piece.recordsBefore, part: piece.part,
          content: piece.content(in: bytes)))
    }
  }
}
