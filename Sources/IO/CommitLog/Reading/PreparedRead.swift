/// The result of a read that `LogReader.prepare` has made for a thread that must not wait. That thread takes it instead of the
/// files, so it makes progress even if the page cache keeps nothing, or if only a search leads to the records.
package final class PreparedRead: @unchecked Sendable {
  // Sendable: only `prepare` changes it, before it returns.

  private enum Content {
    case records(Range<UInt64>, count: Int)
    case batch(Range<UInt64>, appendTime: UInt64?, isTraced: Bool)
  }

  private let log: UInt64
  private let start: UInt64
  /// Nil if the read has found no record.
  private var content: Content?
  private var bytes: [UInt8] = []
  private var part: PartHeader = .init()
  /// The cursor after the read.
  private var end: LogCursor
  private var failure: CommitLogError?

  init(at cursor: LogCursor, of log: PartTree) {
    (self.log, start, end) = (log.log, cursor.nextOffset, cursor)
  }

  // MARK: On the thread that may wait

  func copy(_ run: StoredRun, of part: PartHeader) {
    self.part = part
    switch run {
    case .records(let run):
      (bytes, content) = ([UInt8](run.bytes), .records(run.offsets, count: run.count))
    case .batch(let batch):
      bytes = [UInt8](repeating: 0, count: batch.byteCount)
      guard bytes.withUnsafeMutableBytes(batch.load) else { return }
      content = .batch(batch.offsets, appendTime: batch.appendTime, isTraced: batch.isTraced)
    }
  }

  func finish(at cursor: LogCursor) { end = cursor }

  func fail(_ error: CommitLogError) { (content, failure) = (nil, error) }

  // MARK: On the thread that must not

  func isFor(_ cursor: LogCursor, of log: PartTree) -> Bool {
    log.log == self.log && cursor.nextOffset == start
  }

  /// Why the read has failed. Newer state may spare the caller that error, so it counts only if its own read would block.
  func checkFailure() throws(CommitLogError) { if let failure { throw failure } }

  /// Passes the records to `body` and advances the cursor, as `LogReader.read` does. Returns false if there are none.
  func pass(
    _ cursor: inout LogCursor, without removed: DeletionVector, limit: UInt64, maxRecords: Int,
    maxBytes: Int, willPass: (PartHeader) -> Void,
    _ body: (RecordRun) throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> Bool {
    guard case .records(let offsets, let count)? = content else {
      if !mayBeBatch, end.nextOffset > start { move(&cursor, to: min(limit, end.nextOffset)) }
      return false
    }
    var next: UInt64?
    try bytes.withUnsafeBufferPointer { (buffer) throws(CommitLogError) in
      let records: UnsafeRawBufferPointer = .init(buffer)
      func send(_ whole: RecordRun) throws(CommitLogError) {
        guard whole.count > 0 else { return }
        let run: RecordRun = whole.prefix(maxRecords: max(1, maxRecords), maxBytes: maxBytes)
        willPass(part)
        try body(run)
        next = run.endOffset
      }
      guard offsets.upperBound > limit || removed.overlaps(offsets) else {
        return try send(RecordRun(records, offsets, count: count))
      }
      try SelectedRecords(records, offsets.clamped(to: 0..<limit), without: removed).withRun(send)
    }
    guard let next else { return false }
    move(&cursor, to: next)
    return true
  }

  /// The same for a batch, if `filter` still takes it.
  func pass(
    _ cursor: inout LogCursor, without removed: DeletionVector, limit: UInt64,
    _ filter: BatchFilter,
    _ body: (StoredRun) -> Void
  ) -> Bool {
    guard case .batch(let offsets, let appendTime, let isTraced)? = content,
      offsets.lowerBound >= filter.start, offsets.upperBound <= limit, !removed.overlaps(offsets)
    else { return false }
    let batch: StoredBatch = .init(
      offsets: offsets, byteCount: bytes.count, appendTime: appendTime, isTraced: isTraced
    ) { [bytes] target in
      target.copyBytes(from: bytes)
      return true
    }
    body(.batch(batch))
    move(&cursor, to: offsets.upperBound)
    return true
  }

  /// False if the read has found records, or only removed offsets.
  var mayBeBatch: Bool { if case .batch? = content { true } else { failure != nil } }

  /// The cursor gets the way to the next records that the read has found.
  private func move(_ cursor: inout LogCursor, to offset: UInt64) {
    cursor = end
    guard offset != end.nextOffset else { return }
    cursor.move(to: offset, nil)
    cursor.inPart = .init()
  }
}
