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
    /// What to do if records were deleted before the group read them. Skipped ones are reported to `onEvent`.
    public var lost = ConsumeOptions.LostRecords.skip
    /// Called, in any task, with what is worth a line in the application's log. The member goes on.
    public var onEvent: (@Sendable (Event) -> Void)?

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
    /// The member was silent or busy for too long. It drops its uncommitted work, and joins again.
    case sessionLost
    /// A call has failed for the client's whole timeout, and is tried again.
    case retrying(DistlogError)
  }

  public struct AsyncIterator: AsyncIteratorProtocol {
    fileprivate let loop: Loop

    public mutating func next(isolation actor: isolated (any Actor)?) async throws(DistlogError)
      -> GroupWork?
    {
      if loop.worker == nil { loop.worker = try loop.member.singleWorker() }
      return try await loop.worker?.next(isolation: actor)
    }
  }

  /// Makes the member leave when its loop ends early.
  fileprivate final class Loop {
    let member: GroupMember
    var worker: GroupWorker?

    init(_ member: GroupMember) { self.member = member }

    deinit {
      guard let worker else { return }
      member.stop()
      worker.endLoop()
    }
  }

  let driver: MemberDriver

  /// The sum of the counts of `Event.recordsLost` so far, with 1 for an unknown number.
  public var lostRecords: UInt64 { driver.lostRecords }

  public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(loop: Loop(self)) }

  /// Handles records until the member ends, is stopped, or the task is cancelled. Then commits, and leaves the group.
  ///
  /// - Parameters:
  ///   - concurrency: how many records are handled at a time, each of another slot.
  ///   - handler: handles a record. An error that it throws counts as a failed attempt, unless the task is cancelled.
  public func run(
    concurrency: Int = 1, _ handler: @escaping @Sendable (GroupWork) async throws -> Void
  ) async throws(DistlogError) {
    let marks = try driver.start(workers: concurrency)
    await withDiscardingTaskGroup { tasks in
      for mark in marks {
        tasks.addTask {
          let worker = GroupWorker(driver, mark)
          // An error ends all workers, and is thrown once below.
          while let work = try? await worker.next(isolation: nil) {
            do {
              try await handler(work)
            } catch {
              if Task.isCancelled { worker.endTurn() } else { work.fail(error) }
            }
          }
        }
      }
    }
    try await driver.end()
    guard !Task.isCancelled else { throw .cancelled }
  }

  /// Lets the records in progress finish, and starts no others. The loop or `run` then commits, leaves and ends without an
  /// error. Returns at once, and may be called from anywhere.
  public func stop() { driver.send(.stop(awaitsTurns: true, nil)) }

  /// Commits, hands the slots over, and waits for that. Call this after a loop has ended early. It does not wait for a
  /// running loop or handler, whose latest records then come again.
  public func leave() async throws(DistlogError) {
    driver.send(.stop(awaitsTurns: false, nil))
    try await driver.end()
  }

  package func singleWorker() throws(DistlogError) -> GroupWorker {
    GroupWorker(driver, try driver.start(workers: 1)[0])
  }
}
