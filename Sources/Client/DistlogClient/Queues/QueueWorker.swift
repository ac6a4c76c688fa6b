/// A worker of a queue. Any free worker takes any job that is due.
///
/// ```swift
/// try await client.queue("emails").run(concurrency: 8) { job in
///   try await send(job.record.value)
///   job.produce(Record("sent"), to: "audit")
/// }
/// ```
///
/// Outputs are stored together with the job's end, so they appear exactly once. Other effects happen at least once: after a
/// crash, the running jobs come again. Leases are renewed in other tasks, so handlers must not block all of Swift's threads.
/// A worker that has reached the servers once outlasts their outages. Run it only once.
public struct QueueWorker: Sendable {
  /// The settings of a worker.
  public struct Options: Sendable {
    /// What operators see at a running job. Workers may share a name. By default it has the host and the process id.
    public var name: String?
    /// How long the worker may be silent before its jobs have failed, and run elsewhere: 100 ms to 50 minutes.
    public var lease: Duration = .seconds(30)
    /// Called, in any task, with what is worth a line in the application's log. The worker goes on.
    /// If it is nil, the events go to `ClientConfiguration.onWarning`, with the ids of their jobs.
    public var onEvent: (@Sendable (Event) -> Void)?
    package var gate: (any JobGate)?

    /// Creates the default options.
    public init() {}
  }

  /// Trouble that does not end a worker.
  public enum Event: Sendable, Equatable, CustomStringConvertible {
    /// An attempt at a job has failed.
    case jobFailed(offset: UInt64, attempt: Int, error: String)
    /// A batch of several jobs has failed. The handler gets them again in halves, and no attempt is counted.
    case batchFailed(count: Int, error: String)
    /// The worker has lost these jobs, and cancels their handler: they were cancelled, or have exceeded the processing
    /// limit, or the worker was silent for too long.
    case leaseEnded(offsets: [UInt64])
    /// The handler of these jobs was cancelled at the timeout of a stop. They come again, and no attempt is counted.
    case interrupted(offsets: [UInt64])
    /// A call has failed for the client's whole timeout, or outputs do not fit on a disk or in a queue. It is tried again.
    case retrying(DistlogError)
    /// A sentence from the server, such as that a job is dead.
    case note(String)

    public var description: String {
      func named(_ offsets: [UInt64]) -> String {
        "offset \(offsets.first ?? 0)" + (offsets.count > 1 ? " and \(offsets.count - 1) more" : "")
      }
      return switch self {
      case .jobFailed(let offset, let attempt, let error):
        "offset \(offset), attempt \(attempt): \(error)"
      case .batchFailed(let count, let error):
        "a batch of \(count) jobs has failed, and runs again in parts: \(error)"
      case .leaseEnded(let offsets):
        "\(named(offsets)): the lease has ended, by a cancellation, the processing limit or a long silence"
      case .interrupted(let offsets):
        "\(named(offsets)): not finished when the worker had to stop; no attempt is counted"
      case .retrying(let error): "\(error.message); trying again"
      case .note(let text): text
      }
    }
  }

  let pool: QueuePool

  /// Handles jobs until the worker is stopped or fails, or the task is cancelled. Then stores the last results, and leaves.
  ///
  /// It takes a job only when it can begin it. If the job's lease ends, its handler is cancelled, and the worker does not wait
  /// for that handler.
  ///
  /// - Parameters:
  ///   - concurrency: how many jobs are handled at a time: 1 to 1,024.
  ///   - maxAbandoned: if more handlers ignore that cancellation, the worker ends with the reason HANDLER_STUCK.
  ///   - handler: handles a job. An error that it throws counts as a failed attempt, unless the task is cancelled.
  ///     `RetryAfter` and `NeverRetry` choose the other outcomes.
  public func run(
    concurrency: Int = 1, maxAbandoned: Int = 16,
    _ handler: @escaping @Sendable (QueueWork) async throws -> Void
  ) async throws(DistlogError) {
    try await runBatches(maxJobs: 1, concurrency: concurrency, maxAbandoned: maxAbandoned) {
      for job in $0 { try await handler(job) }
    }
  }

  /// Like `run`, with a handler for several jobs at a time.
  ///
  /// If the handler throws, its outputs are dropped, and it gets the jobs again in halves until one fails alone. Only that
  /// counts as an attempt. The processing limit applies to the whole batch. Jobs whose outputs do not fit in one request with
  /// those of the others come again, in smaller batches.
  ///
  /// - Parameters:
  ///   - maxJobs: 1 to 1,000. A batch has the jobs that are due, and does not wait for more.
  ///   - concurrency: how many batches are handled at a time.
  ///   - maxAbandoned: as for `run`.
  ///   - handler: handles the jobs. It can fail some of them, and the others still count as handled.
  public func runBatches(
    maxJobs: Int = 100, concurrency: Int = 1, maxAbandoned: Int = 16,
    _ handler: @escaping @Sendable ([QueueWork]) async throws -> Void
  ) async throws(DistlogError) {
    try await pool.run(
      maxJobs: maxJobs, concurrency: concurrency, maxAbandoned: maxAbandoned, handler)
  }

  /// Lets the running jobs finish, and takes no others. `run` then ends without an error. Returns at once, and may be called
  /// from anywhere.
  public func stop() { pool.stop() }

  /// Like `stop()`, but cancels the handlers that still run after `timeout`, and does not wait for them. Their jobs come
  /// again, and no attempt is counted.
  public func stop(timeout: Duration) { pool.stop(timeout: timeout) }
}
