package import ClusterProtocol

/// The last batches of Kafka's idempotent producers, by log and producer. Part of the replicated state (rule 51).
///
/// It has no limits of its own: the leader's entries say which producers are forgotten.
package struct SequenceTable: Sendable {
  private var producers = SortedTree<ProducerSequence>()
  private var ages: IdleOrder<ProducerSequence.Key> = IdleOrder()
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
    ages.idlest(of: subject, from: .init(log: 0, producer: 0, subject: ""))
      .flatMap { tally.hides($0.log) ? nil : producers[$0] }
  }

  /// The first `limit` producers of a log, by their ids.
  package func producers(in log: UInt64, limit: Int) -> [ProducerSequence] {
    tally.hides(log) ? [] : stored(in: log, limit: limit)
  }

  private func stored(in log: UInt64, limit: Int) -> [ProducerSequence] {
    var count: Int = 0
    return producers.elements(from: .init(log: log, producer: 0, subject: "")) { producer in
      count += 1
      return producer.key.log == log && count <= limit
    }
  }

  package mutating func apply(_ change: ProducerBatches) {
    let key = ProducerSequence.Key(
      log: change.log, producer: change.producer, subject: change.subject)
    guard !change.batches.isEmpty || change.renews && self[key].isKnown else {
      return remove(key)
    }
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
    if let before { ages.remove(key, of: key.subject, idleFrom: before) }
    ages.insert(key, of: key.subject, idleFrom: change.idleFrom)
  }

  /// Removes the producers of a named log. `sweep` frees their memory.
  package mutating func removeAll(of log: UInt64) { tally.hide(log) }

  /// Frees at most `limit` producers of deleted logs.
  package mutating func sweep(_ limit: Int) {
    var left: Int = limit
    while left > 0, let log = tally.firstHidden {
      for producer in stored(in: log, limit: left) {
        remove(producer.key)
        left -= 1
      }
    }
  }

  private mutating func remove(_ key: ProducerSequence.Key) {
    guard let idleFrom = producers[key]?.idleFrom else { return }
    producers.remove(key)
    tally.add(-1, bytes: -Self.bytes(ofSubject: key.subject), of: key.subject, in: key.log)
    ages.remove(key, of: key.subject, idleFrom: idleFrom)
  }
}

extension ProducerBatches {
  /// The change that forgets a producer, unless batches are added to it.
  package init(_ key: ProducerSequence.Key) {
    self.init()
    (log, producer, subject) = (key.log, key.producer, key.subject)
  }
}
