/// A way by which records get into a log. All ways pass the same checks, except where `skips` says otherwise.
///
/// Three kinds of records that the leader makes itself are no such way, because no client could be refused: the tombstones of an
/// erasure are always stored, a schedule's job is checked when the schedule is set and waits for room in its queue, and a group
/// asks beforehand whether its dead-letter log takes a letter.
enum AppendWay {
  enum Check {
    /// The log exists or may be created, takes records, and is a queue if the request needs one.
    case log
    /// In an indexed log: the limits on tags and ids, then ids and guards.
    case terms
    /// In an indexed log: the ids of a worker's outputs, each alone. See `OutputVerdict`.
    case outputIDs
    /// Keys or an expected offset are not sent to a topic of several partitions without naming one.
    case partition
    case expectedOffset
    /// In a queue: the jobs' headers, then the limits.
    case jobs
    /// In a log of JSON: each value, except those of dead letters.
    case values
    /// The limits on the number of logs.
    case newLogs
  }

  /// One request for one log.
  case single
  /// Requests for several logs that are stored together, or one that is routed by its keys.
  case atomic
  /// A request of the Durable Streams protocol.
  case stream(hasContentType: Bool)
  /// A batch of a Kafka producer, after so many accepted records of its log that are not appended yet.
  case kafka(pending: UInt64)
  /// The outputs and dead letters of a group's commit.
  case groupWorker
  /// The outputs of a job, with the ids of the queues that can shrink only if this worker goes on. Their limits do not apply.
  case queueWorker(unlimited: Set<UInt64>)

  @inline(__always)
  func skips(_ check: Check) -> Bool {
    switch (self, check) {
    // The protocol has its own answers for these, and lets a write without records pass a log that takes none.
    case (.stream, .log), (.stream, .newLogs): true
    // Such a write was checked by the protocol's rules for its type.
    case (.stream(hasContentType: true), .values): true
    // Kafka's producers always name a partition, expect no offset, and create no log.
    case (.kafka, .partition), (.kafka, .expectedOffset), (.kafka, .newLogs): true
    // Their batches are stored without being decoded here, and their protocol has no refusal for a tag or a content type.
    case (.kafka, .terms), (.kafka, .values): true
    // Outputs have no guards. They often copy the headers of another record, and a refusal for their tags would stop the worker.
    case (.groupWorker, .terms), (.queueWorker, .terms): true
    case (.single, .outputIDs), (.atomic, .outputIDs), (.stream, .outputIDs), (.kafka, .outputIDs):
      true
    default: false
    }
  }
}
