/// A member of a consumer group. Members share a source, keep the order of each key, and take over from each other.
///
/// ```swift
/// try await client.group("billing", logs: ["orders"]).run(concurrency: 8) { work in
///   work.produce(try await invoice(for: work.record), to: "invoices")
/// }
/// ```
///
/// Outputs are stored together with the progress, so they appear exactly once. Other effects happen at least once: after a
/// crash, the records since the last commit come again. Heartbeats run in other tasks, so handlers must not block all of
/// Swift's threads.
///
/// A member is also a sequence. There, a record counts as handled when the loop asks for the next one, unless the loop has
/// called `GroupWork.fail`. An iterator cannot tell `break` from an error, so a loop that ends early counts a failed attempt
/// at its current record, unless it has called `GroupWork.done` or its task is cancelled. Call `leave()` after such a loop.
/// Run or iterate a member only once.
public struct GroupMember: AsyncSequence, Sendable {
  public typealias Element = GroupWork
  public typealias Failure = DistlogError

  /// The settings of a member.
  public struct Options: Sendable {
    /// The settings of the group. Those that are set change it for all members.
    public var group = GroupOptions()
    /// Whether the member waits for new records until its log is closed, and outlasts outages. If false, it ends when the
    /// whole group has passed the records that were there when it joined.
    public var follows = true
    /// What to do if records were deleted before the group read them: fail with the reason OFFSET_TRUNCATED, or skip them.
    public var lost: ConsumeOptions.LostRecords = .fail
    /// Called, in any task, with what is worth a line in the application's log. The member goes on.
    /// If it is nil, dead letters and skipped records go to `ClientConfiguration.onWarning`.
    public var onEvent: (@Sendable (Event) -> Void)?
    /// Whether the user has chosen `group.start`, even if it is the default.
    package var namesStart: Bool = false

    /// Creates the options of a member that follows its source.
    public init() {}
  }

  /// Trouble that does not end a member.
  public enum Event: Sendable, Equatable {
    /// An attempt at a record has failed.
    case recordFailed(log: String, offset: UInt64, attempt: Int, error: String)
    /// Records were deleted before they were read. `count` is for all slots, or 0 if unknown; `log` is empty if unknown.
    case recordsLost(log: String, count: UInt64, cause: RecordBatch.Gap)
    /// An output is too large or invalid. The uncommitted records are handled again one at a time, and its cause fails.
    case outputRefused(DistlogError)
    /// The member was silent for too long. It drops its uncommitted work, and joins again.
    case sessionLost
    /// A call has failed for the client's whole timeout, and is tried again.
    case retrying(DistlogError)
    /// The group has given this record up, and has written it to its dead-letter log.
    case deadLetter(log: String, offset: UInt64)
    /// A batch of several records has failed. They come again in smaller batches, and no attempt is counted.
    case batchFailed(count: Int, error: String)
    /// The member gets no records until the group is resumed.
    case groupPaused
  }

  public struct AsyncIterator: AsyncIteratorProtocol {
    fileprivate let loop: Loop

    public mutating func next(isolation actor: isolated (any Actor)?) async throws(DistlogError)
      -> GroupWork?
    {
      if loop.running == nil { loop.running = try MemberLoop(loop.driver) }
      return try await loop.running?.worker.next(isolation: actor)
    }
  }

  /// Shared by the copies of an iterator.
  fileprivate final class Loop {
    let driver: MemberDriver
    var running: MemberLoop?

    init(_ driver: MemberDriver) { self.driver = driver }
  }

  let driver: MemberDriver

  /// The sum of the counts of `Event.recordsLost` so far, with 1 for an unknown number.
  public var lostRecords: UInt64 { driver.lostRecords }

  /// Number of `Event.deadLetter` so far.
  public var deadLetters: UInt64 { driver.deadLetters }

  public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(loop: Loop(driver)) }

  /// Handles records until the member ends, is stopped, or the task is cancelled. Then commits, and leaves the group.
  ///
  /// At the group's processing limit a record fails, and its handler is cancelled. The member does not wait for that handler.
  ///
  /// - Parameters:
  ///   - concurrency: how many records are handled at a time, each of another slot.
  ///   - maxAbandoned: if more handlers ignore that cancellation, the member ends with the reason HANDLER_STUCK.
  ///   - handler: handles a record. An error that it throws counts as a failed attempt, unless the task is cancelled.
  public func run(
    concurrency: Int = 1, maxAbandoned: Int = 16,
    _ handler: @escaping @Sendable (GroupWork) async throws -> Void
  ) async throws(DistlogError) {
    try await WorkerPool(driver, maxAbandoned: maxAbandoned, .record(handler))
      .run(concurrency: concurrency, batchSize: nil)
  }

  /// Like `run`, with a handler for several records at a time. Their progress is committed when it returns.
  ///
  /// If the handler throws, its outputs are dropped, and the records come again in halves until one fails alone. Only that
  /// counts as an attempt. The processing limit and the limits of outputs apply to the whole batch.
  ///
  /// - Parameters:
  ///   - maxRecords: 1 to 1,000. A batch has the records that are ready, and does not wait for more.
  ///   - concurrency: how many batches are handled at a time, each with slots of its own.
  ///   - maxAbandoned: as for `run`.
  ///   - handler: gets the records of each slot in order. If it fails one of them, the later ones of that slot come again.
  public func runBatches(
    maxRecords: Int = 100, concurrency: Int = 1, maxAbandoned: Int = 16,
    _ handler: @escaping @Sendable ([GroupWork]) async throws -> Void
  ) async throws(DistlogError) {
    guard (1...MemberSlot.maxUncommitted).contains(maxRecords) else {
      throw .invalidArgument(
        "maxRecords must be 1 to \(MemberSlot.maxUncommitted), not \(maxRecords)")
    }
    try await WorkerPool(driver, maxAbandoned: maxAbandoned, .batch(handler))
      .run(concurrency: concurrency, batchSize: maxRecords)
  }

  /// Lets the records in progress finish, and starts no others. The loop or `run` then commits, leaves and ends without an
  /// error. Idle slots move to other members first. Returns at once, and may be called from anywhere.
  public func stop() { driver.send(.stop(awaitsTurns: true, nil)) }

  /// Like `stop()`, but cancels the handlers that still run after `timeout`, and does not wait for them. Their records come
  /// again, and no attempt is counted.
  public func stop(timeout: Duration) { driver.stop(timeout: timeout) }

  /// Commits, hands the slots over, and waits for that. Call this after a loop has ended early. It does not wait for a
  /// running loop or handler, whose latest records then come again.
  public func leave() async throws(DistlogError) {
    driver.send(.stop(awaitsTurns: false, nil))
    try await driver.end()
  }
}
