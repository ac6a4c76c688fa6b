import LogState

/// Hides the sequence errors that only follow from an earlier failure on the same connection (rule 51).
///
/// Say batch 1 is stored, its answer lost, and its repeat refused together with batch 2. Batch 3 is under way by then. If it
/// got a sequence error, librdkafka would raise its epoch and send all three again, and the first would be stored twice.
package struct SequenceErrorFilter {
  package enum Outcome {
    /// A failure after which the client sends the batch again.
    case retried
    case sequenceError
    case other
  }

  /// How many more batches the client may have sent before it learned of a failure, by the hash of the log's name.
  private var underWay: [Int: Int] = [:]

  package init() {}

  /// The number of logs that it remembers.
  package var count: Int { underWay.count }

  /// Takes each batch's outcome in the connection's order. Returns whether the client must be told to retry instead.
  package mutating func hides(_ outcome: Outcome, in log: String) -> Bool {
    if outcome == .retried {
      underWay[log.hashValue] = ProducerSequence.remembered - 1
      return false
    }
    guard !underWay.isEmpty, let count = underWay[log.hashValue] else { return false }
    underWay[log.hashValue] = count > 1 ? count - 1 : nil
    return outcome == .sequenceError
  }
}
