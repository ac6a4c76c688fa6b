import ClusterProtocol

/// What is remembered of one Kafka producer in one log: its epoch and last batches.
package struct ProducerSequence: Equatable, Sendable, Keyed {
  /// Includes the subject, so a client that guesses another's id can neither fence it nor have its batches taken for repeats.
  package struct Key: Comparable, Sendable {
    /// Id of a named log; 0 for the default log.
    package let log: UInt64
    package let producer: UInt64
    package let subject: String

    package init(log: UInt64, producer: UInt64, subject: String) {
      (self.log, self.producer, self.subject) = (log, producer, subject)
    }

    package static func == (left: Key, right: Key) -> Bool {
      left.log == right.log && left.producer == right.producer
        && left.subject.utf8.elementsEqual(right.subject.utf8)
    }

    package static func < (left: Key, right: Key) -> Bool {
      (left.log, left.producer) == (right.log, right.producer)
        ? left.subject.utf8.lexicographicallyPrecedes(right.subject.utf8)
        : (left.log, left.producer) < (right.log, right.producer)
    }
  }

  private struct Batch: Equatable, Sendable {
    /// Counts the epoch's records, from the number of its first remembered batch on. Clients send it modulo `wrap`.
    let sequence: UInt64
    let count: UInt64
    let offset: UInt64
  }

  /// Kafka's clients have at most this many unanswered batches for a partition.
  package static let remembered = 5
  private static let wrap: UInt64 = 1 << 31

  package let key: Key
  /// By the leaders' `IdleClock`; not before the last batch.
  package private(set) var idleFrom: UInt64 = 0
  package private(set) var epoch: UInt32 = 0
  /// Oldest first. Empty for a producer that is new or forgotten.
  private var batches: [Batch] = []

  package init(_ key: Key) { self.key = key }

  package var isKnown: Bool { !batches.isEmpty }

  /// The sequence number of the next batch, not wrapped.
  package func next(in epoch: UInt32) -> UInt64 {
    guard epoch == self.epoch, let last = batches.last else { return 0 }
    return last.sequence &+ last.count
  }

  /// `tooOld` means that the batch precedes the remembered ones: it was stored, in this log or before it was forgotten.
  package func validate(_ stamp: ProducerStamp, count: UInt64) -> ProducerTable.Verdict {
    guard let oldest = batches.first else {
      return stamp.sequence == 0 ? .append : .refuse(.unknown)
    }
    guard stamp.epoch >= epoch else { return .refuse(.fenced(epoch: epoch)) }
    let next = next(in: stamp.epoch)
    let behind = (next &- stamp.sequence) % Self.wrap
    if behind == 0 { return .append }
    if behind <= min(next, Self.wrap / 2) {
      let sequence = next - behind
      if let same = batches.first(where: { $0.sequence == sequence && $0.count == count }) {
        return .duplicate(offset: same.offset)
      }
      if sequence + count <= oldest.sequence { return .refuse(.tooOld) }
    }
    return .refuse(.gap(expected: next % Self.wrap))
  }

  /// The sequence number, not wrapped, of a batch that may follow forgotten ones; nil if it cannot. The producer is unknown,
  /// or this is the first batch after a restore that is ahead of the remembered ones.
  package func sequence(afterForgotten stamp: ProducerStamp, _ histories: Histories) -> UInt64? {
    guard let last = batches.last else { return stamp.sequence }
    guard stamp.epoch >= epoch,
      histories.isEarlier(before: last.offset + last.count, of: key.log)
    else { return nil }
    let next: UInt64 = next(in: stamp.epoch)
    guard stamp.epoch == epoch else { return stamp.sequence }
    return Self.distance(from: next, to: stamp.sequence).map { next + $0 }
  }

  /// How far a sequence number is ahead of another; nil if it is behind.
  package static func distance(from first: UInt64, to second: UInt64) -> UInt64? {
    let ahead: UInt64 = (second &- first) % wrap
    return ahead < wrap / 2 ? ahead : nil
  }

  mutating func add(_ change: ProducerBatches) {
    if change.epoch != epoch { batches = [] }
    (epoch, idleFrom) = (change.epoch, change.idleFrom)
    let numbers = change.batches
    for place in stride(from: 0, to: numbers.count - 2, by: 3) {
      if batches.count == Self.remembered { batches.removeFirst() }
      batches.append(
        Batch(sequence: numbers[place], count: numbers[place + 1], offset: numbers[place + 2]))
    }
  }

  var state: ProducerBatches {
    var state = ProducerBatches(key)
    (state.epoch, state.idleFrom) = (epoch, idleFrom)
    state.batches = batches.flatMap { [$0.sequence, $0.count, $0.offset] }
    return state
  }
}
