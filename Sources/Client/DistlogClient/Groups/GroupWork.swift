/// A record that a member of a group is to handle.
///
/// Call its methods before the handler returns, or before the loop asks for the next record. A later call is a programming
/// error, and stops the process. Calls after the processing limit have no effect. Of `fail`, `retry` and `reject`, the first counts.
public struct GroupWork: Sendable {
  /// The record.
  public let record: Record
  /// The name of the record's log.
  public let log: String
  /// The record's slot. Records of one slot are handled in order, one at a time.
  public let slot: Int
  /// A fencing token for effects outside distlog: each later owner of the slot has a higher one.
  public let epoch: UInt64
  /// 1, plus the number of failed attempts at this record.
  public let attempt: Int
  let worker: GroupWorker
  let serial: Int
  /// The record's place in its turn.
  let number: Int

  /// Appends a record in the commit that passes this work: exactly once, and not if this attempt fails.
  ///
  /// The attempt fails if its outputs exceed 5,000 records, 50 logs or 3 MiB, or if one is too large or invalid. Other
  /// refusals, such as for a missing log or right, end the member.
  public func produce(_ output: Record, to log: String) {
    worker.produce(output, to: log, partitioner: nil, for: self)
  }

  /// Like `produce(_:to:)`, to the partition of the record's key.
  public func produce(_ output: Record, to topic: String, partitioner: Partitioner) {
    worker.produce(output, to: topic, partitioner: partitioner, for: self)
  }

  /// Makes the record count as handled if the loop is left now, unless it fails. Needed only before `break` or `return`.
  /// In a batch of several records, it keeps this one from coming again if the handler throws.
  public func done() { worker.done(self) }

  /// Counts this attempt as failed, and drops its outputs. The record is retried after a pause, in which only its slot
  /// waits, or becomes a dead letter. Operators see the description of `error`.
  public func fail(_ error: any Error) { worker.fail(self, RecordFailure(error)) }

  /// Drops the outputs, and gets the record again after `delay`, without using an attempt. Its slot waits meanwhile.
  ///
  /// The delay is limited to 7 days.
  public func retry(after delay: Duration) { fail(RetryAfter(delay)) }

  /// Like `fail`, but the record becomes a dead letter at once. Without a dead-letter log it blocks its slot, and raises an alarm.
  public func reject(_ error: any Error) { fail(NeverRetry(error)) }

  /// In a handler for batches, the records as they were received; nil once the work is overdue.
  package var batch: GroupTurn? { worker.turn }

  /// - Parameter terminate: ends the handler before the record can come again, and returns text to append to the error.
  package func whenOverdue(_ terminate: @escaping @Sendable () -> String) {
    worker.whenOverdue(self, terminate)
  }
}
