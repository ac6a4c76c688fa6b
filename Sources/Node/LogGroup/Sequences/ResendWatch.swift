package import LogState

/// Notices when a producer goes back to a batch on one connection. That batch is its oldest without an answer (rule 51).
///
/// A producer that the servers may have forgotten goes on with any sequence number. But its first batch to arrive need not be
/// its oldest: an earlier one may have been refused, or be on its way to a former leader. So that batch is refused once. Clients
/// then wait for the earlier answers, and send again from the oldest batch.
package struct ResendWatch {
  private struct Key: Hashable {
    let log: Int
    let producer: UInt64
  }

  /// The last batch of each producer and log, until the client is done with it.
  private var last: [Key: ProducerStamp] = [:]

  package init() {}

  package var count: Int { last.count }

  /// Takes each batch in the connection's order. Returns whether the producer has gone back to it.
  package mutating func arrived(_ stamp: ProducerStamp, for log: String) -> Bool {
    let key: Key = Key(log: log.hashValue, producer: stamp.id)
    guard let before = last.updateValue(stamp, forKey: key), before.epoch == stamp.epoch else {
      return false
    }
    return (before.sequence &- stamp.sequence) % ProducerSequence.wrap < ProducerSequence.wrap / 2
  }

  /// Takes a batch that the client need not send again.
  package mutating func settled(_ stamp: ProducerStamp, for log: String) {
    let key: Key = Key(log: log.hashValue, producer: stamp.id)
    if last[key] == stamp { last[key] = nil }
  }
}
