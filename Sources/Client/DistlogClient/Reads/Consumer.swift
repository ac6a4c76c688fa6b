internal import Diagnostics

/// Reads a log and remembers in a cursor which records are processed, so that it continues there after a restart.
///
/// ```swift
/// let consumer = try await client.consumer("billing")
/// for try await record in consumer {
///   try await process(record)
/// }
/// ```
///
/// A record counts as processed when the loop asks for the next one. After a crash, the records since the last commit
/// come again; none is skipped. If another consumer uses the same cursor, one of the two ends with the error
/// REVISION_MISMATCH. Iterate over a consumer only once.
public struct Consumer: AsyncSequence, Sendable {
  public typealias Element = Record
  public typealias Failure = DistlogError

  private let batches: RecordBatchSequence
  private let keeper: CursorKeeper
  private let lost = Monitor<UInt64>(0)

  init(_ records: RecordSequence, _ keeper: CursorKeeper) {
    batches = records.batches
    self.keeper = keeper
  }

  /// Number of records that were skipped so far, because they were already deleted (`ConsumeOptions.lost`).
  public var lostRecords: UInt64 { lost.read { $0 } }

  public struct AsyncIterator: AsyncIteratorProtocol {
    let consumer: Consumer
    let session: ConsumeSession
    /// The records of the current batch that were not returned yet, last one first.
    var records: [Record] = []
    var current: RecordBatch?

    public mutating func next(
      isolation actor: isolated (any Actor)?
    ) async throws(DistlogError) -> Record? {
      while true {
        if let current {
          let count: Int = records.count < current.count ? 1 : 0
          try consumer.keeper.passed(count, of: current, next: records.last?.offset)
        }
        if let record = records.popLast() { return record }
        guard let batch = try await session.next(isolation: actor) else {
          try await consumer.commit()
          return nil
        }
        records = try batch.records().reversed()
        current = batch
        session.warnings.ofLoss(in: batch)
        consumer.lost.change { $0 += batch.lostRecords }
      }
    }
  }

  public func makeAsyncIterator() -> AsyncIterator {
    AsyncIterator(consumer: self, session: batches.makeAsyncIterator().session)
  }

  /// Commits the position after the last processed record now, and waits for that. Call this before the program ends,
  /// to repeat fewer records after its next start.
  public func commit() async throws(DistlogError) { try await keeper.flush() }
}

extension DistlogClient {
  /// Creates a consumer that starts at a cursor. See `Consumer`.
  ///
  /// - Parameters:
  ///   - cursor: the cursor's name: 1 to 128 letters, digits, dots, dashes and underscores. It is created if it does not exist.
  ///   - options: what to read. `start` applies only if the cursor does not exist yet.
  ///   - interval: the maximum time between the processing of a record and the commit.
  public func consumer(
    _ cursor: String, _ options: ConsumeOptions = .init(),
    committingEvery interval: Duration = .seconds(1)
  ) async throws(DistlogError) -> Consumer {
    let (options, keeper) = try await resume(cursor, options, every: .time(interval))
    return Consumer(consume(options), keeper)
  }

  /// The options to read on at a cursor, and the keeper of the cursor.
  package func resume(
    _ name: String, _ options: ConsumeOptions, every interval: CursorKeeper.Interval
  ) async throws(DistlogError) -> (ConsumeOptions, CursorKeeper) {
    guard options.logs.isEmpty, options.position.isEmpty else {
      throw .badOptions("a cursor excludes logs and position; a group can read several logs")
    }
    guard !options.isBackward else { throw .badOptions("a cursor cannot move backward") }
    _ = try Self.target(options.log)
    let limit = ContinuousClock.now + configuration.timeout
    var options = options
    while true {
      do {
        let (cursor, owesCommit) = try await existingOrNewCursor(name, options)
        if options.readsAllPartitions {
          (options.start, options.ownsCursor) = (.cursor(name), true)
        } else {
          (options.start, options.hadOnePartition) = (.offset(cursor.nextOffset), true)
          if options.logID == 0 { options.logID = cursor.logID }
          // An offset would not show that an erasure has removed a change ahead of the cursor.
          if cursor.lost > 0 { (options.start, options.ownsCursor) = (.cursor(name), true) }
        }
        let keeper: CursorKeeper = CursorKeeper(
          self, name, in: options.log, at: cursor, every: interval, owesCommit: owesCommit)
        return (options, keeper)
      } catch {
        if error.reason == .partitionNeeded {
          try options.widen(after: error)
          continue
        }
        // If the cursor was created although the response was lost, the next attempt finds it.
        guard error.isTransient, .now < limit else { throw error }
        guard (try? await Task.sleep(for: .milliseconds(100))) != nil else { throw .cancelled }
      }
    }
  }

  private func existingOrNewCursor(
    _ name: String, _ options: ConsumeOptions
  ) async throws(DistlogError) -> (cursor: Cursor, owesCommit: Bool) {
    let isTopic: Bool = options.readsAllPartitions
    if let cursor = try await isTopic
      ? cursor(name, inTopic: options.log) : cursor(name, inPartition: options.log)
    {
      if ![.earliest, .offset(cursor.nextOffset), .cursor(name)].contains(options.start) {
        warnings.once("the start applies only to a new cursor: \"\(name)\" goes on where it was")
      }
      guard isTopic else { return (cursor, false) }
      return try await takeOver(cursor, inTopic: options.log, orStartAt: options.start)
    }
    // Stored before the first record is read: a start such as "latest" would mean a later offset after a crash.
    if isTopic {
      let new: Cursor = try await placeCursor(
        name, inTopic: options.log, at: options.start, allowsRewind: false)
      return (new, false)
    }
    let offset = try await offset(of: options.start, in: options.log)
    let new: Cursor = try await commit(offset, to: name, in: options.log, expectedRevision: 0)
    return (new, false)
  }
}
