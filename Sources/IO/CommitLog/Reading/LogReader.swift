/// The one way to read committed records, wherever and however they are stored. Belongs to one thread.
///
/// `read` follows one log from an offset, and `scan` several logs from an entry. Each locates, loads, verifies and decodes.
/// Only `read` can be kept from waiting for the disk. Bytes that a function passes on are valid until its `body` returns.
package final class LogReader<D: Disk> {
  /// `prepare` loads this much of a named log. Its parts may be scattered, so the kernel's read-ahead does not bring them.
  private static var preparedBytes: Int { 32 << 10 }
  /// The same for a reader that goes on in sorted packs, where each block needs `prepare`, and the memory at which that ends.
  private static var preparedPackBytes: Int { 512 << 10 }
  private static var maxHeldBytes: Int { 2 << 20 }

  let frames: EngineReader<D>
  private(set) lazy var entries: EntryReader<D> = EntryReader(engine)
  private(set) lazy var finder: PartFinder<D> = PartFinder(parts)
  /// How much the current `scan` has read and decoded.
  var scannedBytes: Int = 0

  package var engine: LogEngine<D> { frames.engine }
  /// How far its reads and searches go: to the disk, or to the bucket.
  package var reach: Reach { frames.reach }
  var parts: PartReader<D> { frames.parts }

  /// - Parameter verifiesAlways: reads the disk even for records that other readers have left in the cache.
  package init(_ engine: LogEngine<D>, reach: Reach, verifiesAlways: Bool = false) {
    frames = EngineReader(engine, reach: reach)
    if verifiesAlways { parts.loader.cache = nil }
  }

  /// A reader that does not wait for the bucket; this one if it does not.
  package var local: LogReader { reach == .bucket ? LogReader(engine, reach: .disk) : self }

  /// Whether even a small run may take tens of microseconds.
  package var isSlow: Bool { hasPartialEntries || parts.lastPart.batch != nil }

  /// The part from which `read` has last taken records of a named log.
  package var lastPart: PartHeader { parts.lastPart }

  /// Passes the next records to `body` and advances the cursor: at least one record, otherwise at most `maxRecords` and
  /// `maxBytes`, all of them below the offset `limit`. Skips removed offsets.
  /// - Parameters:
  ///   - reach: if it is less than the reader's.
  ///   - prepared: from `prepare`, after the same read would have blocked.
  @_specialize(where D == LinuxDisk)
  package func read(
    _ cursor: inout LogCursor, of log: PartTree = .default, limit: UInt64, maxRecords: Int,
    maxBytes: Int, reach: Reach? = nil, prepared: PreparedRead? = nil,
    _ body: (RecordRun) throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    if let prepared, prepared.isFor(cursor, of: log) {
      if try prepared.pass(
        &cursor, without: log.removed, limit: limit, maxRecords: maxRecords, maxBytes: maxBytes,
        willPass: { parts.lastPart = $0 }, body)
      {
        return .run
      }
      let outcome: ReadOutcome = try read(
        &cursor, of: log, limit: limit, maxRecords: maxRecords, maxBytes: maxBytes, reach: reach,
        body)
      if outcome == .wouldBlock { try prepared.checkFailure() }
      return outcome
    }
    let reach: Reach = limited(to: reach)
    guard log.log != 0 else {
      return try frames.read(
        &cursor, limit: limit, maxRecords: maxRecords, maxBytes: maxBytes, reach: reach, body)
    }
    return try parts.read(
      &cursor, of: log, limit: limit, maxRecords: maxRecords, maxBytes: maxBytes,
      reach: reach, body)
  }

  /// The same, but passes a batch that `filter` takes as it is stored. `maxBytes` limits only runs of records.
  @_specialize(where D == LinuxDisk)
  package func read(
    _ cursor: inout LogCursor, of log: PartTree, limit: UInt64, maxBytes: Int,
    taking filter: BatchFilter?, reach: Reach? = nil, prepared: PreparedRead? = nil,
    _ body: (StoredRun) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    let prepared: PreparedRead? = prepared?.isFor(cursor, of: log) == true ? prepared : nil
    if let filter, prepared?.mayBeBatch != false {
      if prepared?.pass(&cursor, without: log.removed, limit: limit, filter, body) == true {
        return .run
      }
      if let outcome = try parts.readBatch(
        &cursor, of: log, limit: limit, filter, reach: limited(to: reach), body)
      {
        if outcome == .wouldBlock { try prepared?.checkFailure() }
        return outcome
      }
    }
    return try read(
      &cursor, of: log, limit: limit, maxRecords: .max, maxBytes: maxBytes, reach: reach,
      prepared: prepared
    ) { body(.records($0)) }
  }

  /// Loads and decodes what a read on another thread would have blocked for. That read takes the result's `prepared`, and
  /// reports any error but the bucket's.
  package func prepare(
    _ cursor: LogCursor, of log: PartTree, limit: UInt64, maxBytes: Int, taking filter: BatchFilter?
  ) -> HeldValues {
    // One variable: see scripts/check/closures.sh.
    var state: (cursor: LogCursor, bytes: Int, mayGather: Bool) = (cursor, 0, true)
    let goesOn: Bool = cursor.entry > 0 && (filter != nil || cursor.inPart.size > 0)
    let most: Int =
      goesOn ? Self.preparedPackBytes : log.log == 0 ? 0 : min(maxBytes, Self.preparedBytes)
    parts.loader.held = HeldValues()
    let first: PreparedRead = .init(at: cursor, of: log)
    func readNext(_ reach: Reach, into result: PreparedRead? = nil) throws(CommitLogError) -> Bool {
      var bytes: Int = 0
      let outcome: ReadOutcome = try read(
        &state.cursor, of: log, limit: limit, maxBytes: maxBytes, taking: filter, reach: reach
      ) {
        bytes += $0.byteCount
        if let result { return result.copy($0, of: parts.lastPart) }
        guard case .batch(let batch) = $0 else { return }
        _ = withUnsafeTemporaryAllocation(byteCount: batch.byteCount, alignment: 1, batch.load)
      }
      state.bytes += bytes
      result?.finish(at: state.cursor)
      guard outcome == .run else { return false }
      if state.cursor.entry > 0, state.bytes < most, state.cursor.nextOffset < limit,
        exchange(&state.mayGather, with: false),
        parts.gather(
          after: state.cursor, of: log.log, limit: limit,
          maxBytes: max(most, min(maxBytes, Self.preparedPackBytes)))
      {
        return false
      }
      return state.bytes < most && parts.loader.held?.bytes ?? 0 < Self.maxHeldBytes
    }
    do throws(CommitLogError) {
      if try readNext(reach, into: first) {
        // These only save later calls. The read that gets there reports what has stopped them.
        while (try? readNext(.disk)) == true {}
      }
    } catch {
      if error.isRemote { parts.loader.held?.failure = error } else { first.fail(error) }
    }
    if parts.loader.held?.failure == nil { parts.loader.held?.prepared = first }
    return parts.loader.held.take() ?? HeldValues()
  }

  /// Passes the records of one run of a named log to `body`, each with its share of the bytes that were appended.
  package func readSized(
    _ cursor: inout LogCursor, of log: PartTree, limit: UInt64, maxRecords: Int = .max,
    maxBytes: Int, reach: Reach? = nil,
    _ body: (StoredRecords.Element, _ appendedBytes: UInt64) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    try read(
      &cursor, of: log, limit: limit, maxRecords: maxRecords, maxBytes: maxBytes, reach: reach
    ) { run in
      let part: PartHeader = parts.lastPart
      for record in StoredRecords(run) {
        body(record, part.bytes(ofRecord: record.offset, size: record.field.count))
      }
    }
  }

  /// Copies of the records of one run.
  package func records(of log: PartTree, from offset: UInt64, limit: UInt64, maxRecords: Int)
    throws(CommitLogError) -> [Record]
  {
    var (cursor, records): (LogCursor, [Record]) = (LogCursor(nextOffset: offset), [])
    _ = try read(
      &cursor, of: log, limit: limit, maxRecords: maxRecords, maxBytes: 1 << 20
    ) { records = $0.decoded }
    return records
  }

  /// Like `CommitLog.read`.
  package func read(from offset: UInt64, maxRecords: Int, maxBytes: Int) throws(CommitLogError)
    -> [Record]
  {
    try frames.read(from: offset, maxRecords: maxRecords, maxBytes: maxBytes)
  }

  @inline(__always)
  private func limited(to other: Reach?) -> Reach { min(reach, other ?? reach) }
}

extension LogReader<LinuxDisk> {
  package convenience init(log: CommitLog, reach: Reach) { self.init(log.engine, reach: reach) }
}
