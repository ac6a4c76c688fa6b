package import LogState

/// Finds the batches on one connection before which their producer has none without an answer (rule 51).
///
/// A producer that the servers may have forgotten goes on with any sequence number. But its first batch to arrive need not be
/// its oldest: an earlier one may have been refused, or be on its way to a former leader. A batch is the oldest if it directly
/// follows one that was stored, or if the producer has gone back to it. Any other is refused. Clients then wait for the earlier
/// answers, and send again from the oldest batch.
package struct ResendWatch {
  private struct Key: Hashable {
    let log: Int
    let producer: UInt64
  }

  private struct Batch {
    let stamp: ProducerStamp
    let count: UInt32
    var isStored: Bool = false
  }

  /// Beyond so many partitions, stored batches are not remembered.
  private static let maxStored: Int = 100_000

  /// The last batch of each producer and log.
  private var last: [Key: Batch] = [:]

  package init() {}

  package var count: Int { last.count }

  /// Takes each batch in the connection's order. Returns whether it is the oldest.
  package mutating func arrived(_ stamp: ProducerStamp, count: UInt32, for log: String) -> Bool {
    let key: Key = Key(log: log.hashValue, producer: stamp.id)
    guard let before = last.updateValue(Batch(stamp: stamp, count: count), forKey: key),
      before.stamp.epoch == stamp.epoch
    else { return false }
    guard let ahead = ProducerSequence.distance(from: before.stamp.sequence, to: stamp.sequence)
    else { return true }
    return ahead == 0 || before.isStored && ahead == before.count
  }

  /// Takes a batch that the client will not send again.
  package mutating func settled(_ stamp: ProducerStamp, for log: String, isStored: Bool) {
    let key: Key = Key(log: log.hashValue, producer: stamp.id)
    guard let place = last.index(forKey: key), last.values[place].stamp == stamp else { return }
    if isStored, last.count <= Self.maxStored {
      last.values[place].isStored = true
    } else {
      last.remove(at: place)
    }
  }
}
