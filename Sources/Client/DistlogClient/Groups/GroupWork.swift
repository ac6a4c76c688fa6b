/// A record that a member of a group is to handle.
///
/// Call `produce`, `done` and `fail` before the handler returns, or before the loop asks for the next record. A later call is a
/// programming error, and stops the process. To involve other tasks, pass them `record`.
public struct GroupWork {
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

  /// Appends a record in the commit that passes this work: exactly once, and not if this attempt fails.
  ///
  /// The attempt fails if its outputs exceed 5,000 records, 50 logs or 3 MiB, or if one is too large or invalid. Other
  /// refusals, such as for a missing log or right, end the member.
  public func produce(_ output: Record, to log: String) {
    worker.produce(output, to: log, for: self)
  }

  /// Makes the record count as handled if the loop is left now, unless it fails. Needed only before `break` or `return`.
  public func done() { worker.done(self) }

  /// Counts this attempt as failed, and drops its outputs. The record is retried after a pause, in which only its slot
  /// waits, or becomes a dead letter. Operators see the description of `error`.
  public func fail(_ error: any Error) { worker.fail(self, "\(error)") }
}
