import CommitLog
import Replication
import LogState
import Raft

/// An idempotent Kafka producer of one partition, which retries as the Java client or librdkafka does.
final class SequenceClient {
  enum Style {
    /// After a failure it sends one batch at a time. A sequence error of its oldest batch raises the epoch.
    case java
    /// After a failure it waits for all answers, then sends all batches again. Any sequence error raises the epoch.
    case librdkafka
  }

  final class Batch {
    /// Unique in a run, and ascending.
    let number: UInt64
    let count: UInt64
    let created: UInt64
    var stamp: ProducerStamp
    /// Attempts that have got no definite error.
    var possibleWrites = 0
    /// Once in each of the `lives` of its client at most.
    var stores: [(offset: UInt64, index: UInt64, life: Int)] = []
    fileprivate var isInFlight = false
    fileprivate var hasFailed = false
    fileprivate(set) var isAcknowledged = false

    fileprivate init(_ number: UInt64, count: UInt64, _ stamp: ProducerStamp, at now: UInt64) {
      (self.number, self.count, self.stamp, created) = (number, count, stamp, now)
    }

    var records: [Record] { (0..<count).map { Record(value: Array("batch \(number).\($0)".utf8)) } }
  }

  let style: Style
  let log: String
  let subject: String
  /// How often the servers have forgotten it, for idling or with its log. Order and uniqueness hold in between.
  private(set) var lives: Int = 0
  /// Whether its sequence was set by a request that it had given up, or past a batch that the servers had stored and forgotten
  /// while the answer was on its way. As in Kafka, that ends its guarantees.
  private(set) var isMisled: Bool = false
  /// Since it was last forgotten.
  var lastStored: (batch: Batch, log: UInt64)?
  /// The epochs in which it has given up a batch, so that the later ones deserve sequence errors.
  private(set) var epochsWithGap: Set<UInt32> = []
  /// From the oldest unacknowledged batch on.
  private(set) var open: [Batch] = []
  private var next: ProducerStamp
  private var isDraining = false
  private var mustRaiseEpoch = false

  init(id: UInt64, _ style: Style, log: String, subject: String) {
    (self.style, self.log, self.subject) = (style, log, subject)
    next = ProducerStamp(id: id, epoch: 0, sequence: 0)
  }

  func forget() { (lives, lastStored) = (lives + 1, nil) }

  /// Takes the first batch that is stored after it was forgotten.
  func resumes(with first: Batch, in epoch: UInt32) {
    let stored: [Batch] = open.filter { !$0.stores.isEmpty }
    if first.isAcknowledged || epoch != next.epoch || epochsWithGap.contains(epoch)
      || stored.contains(where: { $0.number < first.number && !$0.isAcknowledged })
    {
      isMisled = true
    }
    // It does not send a later batch again whose acknowledgement it has got.
    if stored.contains(where: { $0.number > first.number }) { epochsWithGap.insert(epoch) }
  }

  func addBatch(_ number: UInt64, at now: UInt64, _ random: inout SeededRandom) {
    guard open.count < 5 else { return }
    if open.isEmpty, random.oneIn(20) { raiseEpoch() }
    if open.isEmpty, random.oneIn(20) {
      // As after a batch that was too large.
      next.sequence += 1
      epochsWithGap.insert(next.epoch)
    }
    let batch = Batch(number, count: 1 + random.below(3 as UInt64), next, at: now)
    next.sequence += batch.count
    open.append(batch)
  }

  func takeBatchesToSend() -> [Batch] {
    if isDraining, open.contains(where: \.isInFlight) { return [] }
    if mustRaiseEpoch { raiseEpoch() }
    isDraining = false
    let isCareful = style == .java && open.contains(where: \.hasFailed)
    let due = open.prefix(isCareful ? 1 : open.count).filter {
      !$0.isInFlight && !$0.isAcknowledged
    }
    for batch in due { batch.isInFlight = true }
    return due
  }

  /// - Parameter outcome: `other` acknowledges the batch.
  func answered(_ batch: Batch, _ outcome: SequenceErrorFilter.Outcome) {
    batch.isInFlight = false
    guard outcome != .other else {
      batch.isAcknowledged = true
      return open.removeFirst(open.prefix(while: \.isAcknowledged).count)
    }
    batch.hasFailed = true
    if outcome == .sequenceError, style == .librdkafka || batch === open.first {
      mustRaiseEpoch = true
    }
    isDraining = style == .librdkafka || mustRaiseEpoch
  }

  private func raiseEpoch() {
    (next.epoch, next.sequence, mustRaiseEpoch) = (next.epoch + 1, 0, false)
    open.removeAll(where: \.isAcknowledged)
    for batch in open {
      batch.stamp = next
      next.sequence += batch.count
    }
  }
}
