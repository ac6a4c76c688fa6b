/// A job that a worker of a queue is to handle.
///
/// Call its methods before the handler returns. A later call is a programming error, and stops the process. Calls after the
/// end of the lease have no effect. Of `fail`, `retry` and `reject`, the first counts.
public struct QueueWork: Sendable {
  /// The job. Its timestamp is the time of its write, and `Record.jobID` is its id.
  public let record: Record
  /// The name of the queue.
  public let log: String
  /// 1, plus the number of failed attempts at this job.
  public let attempt: Int
  let lease: JobLease
  /// The job's place in its lease.
  let number: Int
  /// Identifies the call of the handler.
  let serial: Int

  /// Appends a record together with this job's end: exactly once, and not if this attempt fails. For a further job, use
  /// `Record.asJob(id:delay:)`; it may have the id of this one.
  ///
  /// The attempt fails if its outputs exceed 5,000 records, 50 logs or 3 MiB, or if one is refused, as for a missing log or right.
  /// While a disk or another queue is full, the worker waits.
  public func produce(_ output: Record, to log: String) {
    lease.produce(output, to: log, partitioner: nil, for: self)
  }

  /// Like `produce(_:to:)`, to the partition of the record's key.
  public func produce(_ output: Record, to topic: String, partitioner: Partitioner) {
    lease.produce(output, to: topic, partitioner: partitioner, for: self)
  }

  /// In a batch of several jobs, makes this one count as handled even if the handler throws.
  public func done() { lease.done(self) }

  /// Counts this attempt as failed, and drops its outputs. The job is retried after a pause, or is dead after its last
  /// attempt. Operators see the description of `error`.
  public func fail(_ error: any Error) { lease.fail(self, RecordFailure(error)) }

  /// Drops the outputs, and puts the job off for `delay`, without using an attempt. The delay is limited to 7 days.
  public func retry(after delay: Duration) { fail(RetryAfter(delay)) }

  /// Like `fail`, but the job is dead at once.
  public func reject(_ error: any Error) { fail(NeverRetry(error)) }

  /// - Parameter terminate: ends the handler when the worker gives it up.
  package func whenOverdue(_ terminate: @escaping @Sendable () -> String) {
    lease.whenOverdue(self, terminate)
  }
}
