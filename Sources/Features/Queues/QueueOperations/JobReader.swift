import CommitLog
import LogOperations
import ReplicaAccess
import LogState
import Synchronization

/// Reads the records of jobs and notes by their offsets. One thread at a time may use it.
final class JobReader: @unchecked Sendable {
  /// The record at this offset cannot be read.
  struct Failure: Error, ReadResult {
    let offset: UInt64
    /// Nil if it is not in memory.
    let cause: CommitLogError?

    var error: CommitLogError { cause ?? .needsStore }
    var needsBucket: Bool { cause == .needsStore }
  }

  /// A record counts once more for so many bytes.
  private static let recordBytes: Int = 200

  private let reader: LogReader<LinuxDisk>
  private let reach: Reach?
  /// Jobs mostly follow each other, so the next read goes on from here.
  private var cursor = LogCursor(nextOffset: 0)
  private var cursorLog: UInt64 = 0

  /// - Parameter reach: if it is less than the reader's.
  init(_ reader: LogReader<LinuxDisk>, reach: Reach? = nil) {
    (self.reader, self.reach) = (reader, reach)
  }

  /// The log time of the record that was read last.
  var lastLogTime: UInt64 { reader.lastPart.logTime }

  /// Passes the records that are not removed to `body`, each with its share of the log's bytes.
  /// Returns the offset at which it has stopped.
  /// - Parameter maxRecords: large ones count several times.
  @discardableResult func read(
    _ offsets: Range<UInt64>, of log: NamedLog, maxRecords: Int = .max,
    _ body: (StoredRecords.Element, UInt64) -> Void
  ) throws(Failure) -> UInt64 {
    var left: Int = maxRecords
    if exchange(&cursorLog, with: log.id) != log.id { cursor = LogCursor(nextOffset: 0) }
    cursor.seek(to: offsets.lowerBound)
    while cursor.nextOffset < offsets.upperBound {
      guard left > 0 else { return cursor.nextOffset }
      let outcome: ReadOutcome
      do {
        outcome = try reader.readSized(
          &cursor, of: log.parts, limit: offsets.upperBound, maxRecords: left, maxBytes: 1 << 20,
          reach: reach
        ) { record, bytes in
          left -= 1 + record.content.count / Self.recordBytes
          body(record, bytes)
        }
      } catch {
        throw Failure(offset: cursor.nextOffset, cause: error)
      }
      if outcome == .atEnd { break }
      if outcome == .wouldBlock { throw Failure(offset: cursor.nextOffset, cause: nil) }
    }
    return offsets.upperBound
  }
}

/// Lends readers to the tasks that serve queues, so that a record in memory needs no other thread. Any thread.
final class JobReaders: Sendable {
  /// Has at most one for each thread that runs tasks.
  private let idle: Mutex<[JobReader]> = Mutex([])

  func readFromMemory<Value>(
    on core: LogServiceCore, _ work: (JobReader) throws(JobReader.Failure) -> Value
  ) -> Result<Value, JobReader.Failure> {
    let reader: JobReader =
      idle.withLock { $0.popLast() }
      ?? JobReader(LogReader(log: core.runner.log, reach: .disk), reach: .memory)
    defer { idle.withLock { $0.append(reader) } }
    return Result { () throws(JobReader.Failure) in try work(reader) }
  }

  /// Runs `work` with the committed state of a log: at once if its records are in memory, and otherwise again on a reader thread.
  /// - Parameter last: the highest offset that `work` reads.
  /// - Returns: nil as the value if the log was deleted.
  func read<Value: Sendable>(
    _ id: UInt64, on core: LogServiceCore, upTo last: UInt64, for subject: String,
    _ work: @escaping @Sendable (JobReader, NamedLog) throws(JobReader.Failure) -> Value?
  ) async -> Result<Value?, JobReader.Failure> {
    guard var known = core.runner.log(id: id) else { return .success(nil) }
    if known.offsets.upperBound <= last {
      // An answer can be ahead of the state that readers see.
      _ = await core.runner.linearizableEnd()
      known = core.runner.log(id: id) ?? known
      guard last < known.offsets.upperBound else {
        return .failure(.init(offset: last, cause: nil))
      }
    }
    let quick: Result<Value?, JobReader.Failure> = readFromMemory(on: core) {
      reader throws(JobReader.Failure) in try work(reader, known)
    }
    guard case .failure = quick else { return quick }
    return await core.coldReads.run(for: subject, until: .now + BucketThreads.patience) {
      [known] attempt in
      Result { () throws(JobReader.Failure) in
        try work(JobReader(attempt.readers.logReader), known)
      }
    }
  }
}
