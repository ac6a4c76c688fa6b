package import ClusterProtocol

/// The last batches of Kafka's idempotent producers, by log and producer. Part of the replicated state (rule 51).
///
/// It has no limits of its own: the leader's entries say which producers are forgotten.
package struct SequenceTable: Sendable {
  /// Orders producers by how long they are idle.
  private struct Age: Comparable, Keyed {
    /// Empty in the order of all producers.
    let subject: [UInt8]
    let idleFrom: UInt64
    let producer: ProducerSequence.Key

    var key: Age { self }

    static func < (left: Age, right: Age) -> Bool {
      left.subject == right.subject
        ? (left.idleFrom, left.producer) < (right.idleFrom, right.producer)
        : left.subject.lexicographicallyPrecedes(right.subject)
    }
  }

  private var producers = SortedTree<ProducerSequence>()
  /// Invariant: has each producer once without a subject, and once with its own.
  private var ages = SortedTree<Age>()
  private var tally: LogTally = LogTally()

  package init(_ states: [ProducerBatches] = []) { for state in states { apply(state) } }

  package var count: Int { tally.total.count }
  package var subjects: SubjectCounts { tally.total.subjects }
  /// At least the serialized size.
  package var checkpointBytes: Int { tally.total.bytes }
  /// The producers of deleted logs that are still in memory.
  package var hiddenCount: Int { producers.count - count }

  /// The most that a checkpoint needs for a producer in one log.
  package static func bytes(ofSubject subject: String) -> Int { 168 + subject.utf8.count }

  /// Looks at all producers; 0 if there is none.
  package var latestIdleFrom: UInt64 {
    var latest: UInt64 = 0
    producers.scan { latest = max(latest, $0.pointee.idleFrom) }
    return latest
  }

  /// The changes that create this table, in the order of their keys.
  package var states: [ProducerBatches] {
    producers.all.compactMap { tally.hides($0.key.log) ? nil : $0.state }
  }

  package subscript(key: ProducerSequence.Key) -> ProducerSequence {
    (tally.hides(key.log) ? nil : producers[key]) ?? ProducerSequence(key)
  }

  /// The producer that is idle for longest: of a subject, or of all. Nil while one of a deleted log is older, until `sweep`
  /// has freed that.
  package func idlest(of subject: String = "") -> ProducerSequence? {
    let start = Age(
      subject: Array(subject.utf8), idleFrom: 0, producer: .init(log: 0, producer: 0, subject: ""))
    var found: ProducerSequence?
    ages.forEach(from: start) { age in
      if age.subject == start.subject, !tally.hides(age.producer.log) {
        found = producers[age.producer]
      }
      return false
    }
    return found
  }

  package mutating func apply(_ change: ProducerBatches) {
    let key = ProducerSequence.Key(
      log: change.log, producer: change.producer, subject: change.subject)
    guard !change.batches.isEmpty else { return remove(key) }
    // The result must not depend on how far this server has swept.
    if tally.hides(key.log) { sweep(.max) }
    let before = producers[key]?.idleFrom
    if before == nil {
      sweep(1)
      producers.insert(ProducerSequence(key))
      tally.add(1, bytes: Self.bytes(ofSubject: key.subject), of: key.subject, in: key.log)
    }
    producers.change(key) { $0.add(change) }
    guard before != change.idleFrom else { return }
    if let before { for age in Self.ages(of: key, before) { ages.remove(age) } }
    for age in Self.ages(of: key, change.idleFrom) { ages.insert(age) }
  }

  /// Removes the producers of a named log. `sweep` frees their memory.
  package mutating func removeAll(of log: UInt64) { tally.hide(log) }

  /// Frees at most `limit` producers of deleted logs.
  package mutating func sweep(_ limit: Int) {
    var left: Int = limit
    while left > 0, let log = tally.firstHidden {
      var keys: [ProducerSequence.Key] = []
      producers.forEach(from: .init(log: log, producer: 0, subject: "")) { producer in
        if producer.key.log == log { keys.append(producer.key) }
        return producer.key.log == log && keys.count < left
      }
      for key in keys { remove(key) }
      left -= keys.count
    }
  }

  private mutating func remove(_ key: ProducerSequence.Key) {
    guard let idleFrom = producers[key]?.idleFrom else { return }
    producers.remove(key)
    tally.add(-1, bytes: -Self.bytes(ofSubject: key.subject), of: key.subject, in: key.log)
    for age in Self.ages(of: key, idleFrom) { ages.remove(age) }
  }

  private static func ages(of key: ProducerSequence.Key, _ idleFrom: UInt64) -> [Age] {
    [[], Array(key.subject.utf8)].map { Age(subject: $0, idleFrom: idleFrom, producer: key) }
  }
}

extension ProducerBatches {
  /// The change that forgets a producer, unless batches are added to it.
  package init(_ key: ProducerSequence.Key) {
    self.init()
    (log, producer, subject) = (key.log, key.producer, key.subject)
  }
}
