import Synchronization

/// A durable, ordered log of records, stored in its own folder.
///
/// Records get consecutive offsets, starting at 0. When `append` returns, its records are on disk and survive a crash
/// or a power failure. All methods are thread-safe: writes run one at a time, reads run concurrently.
///
///     let log = try CommitLog.open("/var/lib/example")
///     let offsets = try log.append([Record(value: Array("hello".utf8))])
///     let records = try log.read(from: offsets.lowerBound)
///     try log.close()
///
/// The file format is that of distlog's replicated log. The entries of a new standalone log have term 1.
public final class CommitLog: Sendable {
  package let engine: LogEngine<LinuxDisk>
  private let readers = Mutex<[ReaderBox]>([])

  /// Lets a reader move between threads. The pool `readers` hands each reader to one thread at a time.
  private struct ReaderBox: @unchecked Sendable {
    let reader: EngineReader<LinuxDisk>
  }

  package init(_ engine: LogEngine<LinuxDisk>) {
    self.engine = engine
  }

  /// Opens the log in `folder`, and creates it if it does not exist. Only one process can have it open.
  ///
  /// If a crash interrupted the last write, removes that write, which was never acknowledged, and reports it through
  /// `options.note`. Throws `corrupt` if it finds other damage to records, but does not check the whole log.
  public static func open(
    _ folder: String, options: Options = Options()
  ) throws(CommitLogError) -> CommitLog {
    CommitLog(try LogEngine(folder, disk: LinuxDisk(), options: options))
  }

  /// The offsets of the records in the log. The next record gets the offset `upperBound`.
  public var offsets: Range<UInt64> { engine.offsets }

  /// Appends `records` as one atomic batch and returns their offsets. The batch is on disk when this method returns.
  /// The records' `offset` and `term` are ignored. The maximum size of a batch is 16 MiB.
  public func append(_ records: [Record]) throws(CommitLogError) -> Range<UInt64> {
    try engine.append(records)
  }

  /// Reads records, starting at `offset`: at most `maxRecords`, and at most `maxBytes` of encoded data unless the first
  /// record alone is larger. Returns an empty array if `offset` is the end of the log.
  ///
  /// Throws `offsetTruncated` below the log's start, `offsetOutOfRange` beyond its end, and `corrupt` if a checksum of
  /// the stored data is wrong.
  public func read(
    from offset: UInt64, maxRecords: Int = 1_000, maxBytes: Int = 1 << 20
  ) throws(CommitLogError) -> [Record] {
    let box =
      readers.withLock { $0.popLast() } ?? ReaderBox(reader: EngineReader(engine, reach: .bucket))
    defer { readers.withLock { if $0.count < 4 { $0.append(box) } } }
    return try box.reader.read(from: offset, maxRecords: maxRecords, maxBytes: maxBytes)
  }

  /// Finds the first record whose timestamp is `timestamp` (ns since 1970) or later, and returns its offset and
  /// timestamp; nil if there is none. If that record was removed, returns the first match in the oldest remaining
  /// batch, or the log's first record if the batch has no match.
  public func offset(
    at timestamp: UInt64
  ) throws(CommitLogError) -> (offset: UInt64, timestamp: UInt64)? {
    try engine.offset(at: timestamp, below: .max, reach: .bucket)
  }

  /// Finds the first record appended at `time` (ns since 1970) or later, by the log's own clock, which never goes back.
  /// Returns nil if there is none.
  public func offset(atLogTime time: UInt64) throws(CommitLogError) -> UInt64? {
    try engine.offset(atLogTime: time)
  }

  /// Removes all records from `offset` on. Batches cannot be split: throws `insideBatch` if `offset` is not the first
  /// of its batch.
  public func truncateSuffix(from offset: UInt64) throws(CommitLogError) {
    try engine.truncateSuffix(from: offset)
  }

  /// Removes all records before `offset`. Disk space is freed in whole segments.
  public func truncatePrefix(before offset: UInt64) throws(CommitLogError) {
    try engine.truncatePrefix(before: offset)
  }

  /// Closes the log: frees the disk space reserved for later writes, and unlocks the folder. Later calls throw
  /// `closed`. If the log accepts no more writes after an error, `close` throws `poisoned` but still unlocks the
  /// folder. A log that was not closed is recovered when it is opened.
  public func close() throws(CommitLogError) {
    try engine.close()
  }
}

extension CommitLog {
  package var identity: LogIdentity { engine.identity }

  /// The durable end of the log. All fields belong to the same moment.
  package var tail: LogTail { engine.tail }
  package var segmentCount: Int { engine.segmentCount }
  /// Total size of the log's store files in bytes, without the disk space reserved for later writes.
  package var sizeBytes: UInt64 { engine.sizeBytes }
  /// How many read calls it took to open the log, and how many bytes they read.
  package var statistics: ReadStatistics { engine.openStatistics }
  /// Append time of the oldest entry in the log, ns since 1970; nil if the log is empty.
  package func firstLogTime() throws(CommitLogError) -> UInt64? { try engine.firstLogTime() }
  /// Append time of the record before the offset `end`, ns since 1970; nil if that record is not in the log.
  package func lastLogTime(below end: UInt64, reach: Reach) throws(CommitLogError) -> UInt64? {
    try engine.lastLogTime(below: end, reach: reach)
  }

  /// Removes all entries from the Raft index `index` on.
  package func truncateSuffix(fromIndex index: UInt64) throws(CommitLogError) {
    try engine.truncateSuffix(fromIndex: index)
  }
}

extension EngineReader {
  /// Implements `CommitLog.read`.
  func read(
    from offset: UInt64, maxRecords: Int, maxBytes: Int
  ) throws(CommitLogError) -> [Record] {
    while true {
      let (available, epoch) = availableOffsets
      guard offset <= available.upperBound else {
        throw .offsetOutOfRange(offset: offset, available: available)
      }
      guard offset >= available.lowerBound else {
        throw .offsetTruncated(offset: offset, start: available.lowerBound)
      }
      let records = try records(
        from: offset, limit: available.upperBound, maxRecords: maxRecords, maxBytes: maxBytes)
      // Read again if the log's end was truncated meanwhile, because the result may mix old and new records.
      if availableOffsets.epoch == epoch { return records }
    }
  }

  private func records(
    from offset: UInt64, limit: UInt64, maxRecords: Int, maxBytes: Int
  ) throws(CommitLogError) -> [Record] {
    var records: [Record] = []
    var cursor = LogCursor(nextOffset: offset)
    var bytesLeft = maxBytes
    while records.count < maxRecords, bytesLeft > 0 {
      var runBytes = 0
      let outcome = try read(
        &cursor, limit: limit, maxRecords: maxRecords - records.count, maxBytes: bytesLeft,
        reach: reach
      ) { (run) throws(CommitLogError) in
        // Each `read` passes at least one record, even if it exceeds the limit. Allow that only for the first record.
        guard records.isEmpty || run.bytes.count <= bytesLeft else { return }
        runBytes = run.bytes.count
        var position = 0
        while position < run.bytes.count {
          guard let record = RecordFormat.read(run.bytes, &position) else {
            throw .corrupt(
              file: engine.folder, position: 0, offset: run.firstOffset,
              what: "a record cannot be read")
          }
          records.append(record)
        }
      }
      guard outcome == .run, runBytes > 0 else { break }
      bytesLeft -= runBytes
    }
    return records
  }
}
