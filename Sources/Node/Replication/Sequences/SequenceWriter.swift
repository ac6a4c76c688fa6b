import ClusterProtocol
import CommitLog
import LogState
import Mutants

/// Validates the record batches of Kafka's producers against the log's end, and collects them for one entry (rule 51). Their
/// stamps stand before their records, so the entry is built only by `flush`.
struct SequenceWriter {
  /// About the size of a stamp without its subject, and of a part's header.
  private static let bytesOfBatch = 256

  /// Includes the collected batches.
  private(set) var table: SequenceTable
  private let histories: Histories
  private var transactions: TransactionCheck
  private let limits: SequenceLimits
  /// From `IdleClock`.
  private let now: UInt64
  private var changes = LogChanges()
  private var batches: [(log: UInt64, records: BatchRecords)] = []
  /// For each of `batches`, up to the last transactional one.
  private var transactional: [Bool] = []
  /// The number of collected records of each log.
  private var counts: [UInt64: UInt64] = [:]
  private var bytes = 0
  private var hasRefused = false

  init(
    _ table: SequenceTable, _ histories: Histories, _ transactions: TransactionCheck,
    _ limits: SequenceLimits, at now: UInt64
  ) {
    self.transactions = transactions
    self.now = now
    self.table = table
    self.histories = histories
    self.limits = limits
  }

  mutating func place(_ requests: AppendBatch, in builder: inout EntryBuilder) {
    requests.placeEach { request, condition, subject, records in
      // Readers of several logs decode whole entries.
      let size =
        max(request.bytes, Int(records.batch?.format.decodedBytes ?? 0)) + subject.utf8.count
        + Self.bytesOfBatch
      if bytes + size > EntryBuilder.maxBytes { flush(to: &builder) }
      bytes += size
      let id: String? = condition?.transaction.map { requests.transactionalIDs[Int($0)] }
      let placement = place(
        records, requests.log(of: request), condition, subject, transactionalID: id, &builder)
      if case .refused = placement { hasRefused = true }
      return placement
    }
  }

  /// Appends the collected batches. Must be called before `builder` gets other records.
  mutating func flush(to builder: inout EntryBuilder) {
    if !batches.isEmpty {
      builder.append(batches, with: changes, transactional: exchange(&transactional, with: []))
    } else if !changes.sequences.isEmpty {
      builder.append(changes, as: .groups)
    }
    // A client that is told of a wrong sequence numbers its batches anew. A deposed leader must not cause that.
    if hasRefused { builder.ensureEntry() }
    (changes, batches, counts, bytes) = (LogChanges(), [], [:], 0)
  }

  private mutating func place(
    _ records: BatchRecords, _ name: String?, _ condition: AppendBatch.Condition?,
    _ subject: String, transactionalID id: String?, _ builder: inout EntryBuilder
  ) -> AppendBatch.Placement {
    guard let (target, end) = builder.targetAndEnd(name) else {
      return .refused(.log(.notFound(name ?? "")))
    }
    let pending: UInt64 = counts[target.log, default: 0]
    let refusal: LogFailure? = builder.failure(
      of: .init(log: name, condition: condition, records: records), in: target,
      on: .kafka(pending: pending), by: subject)
    let (offset, count) = (end + pending, UInt64(records.count))
    if let stamp = condition?.producer {
      let producer = table[.init(log: target.log, producer: stamp.id, subject: subject)]
      var sequence: UInt64 = producer.next(in: stamp.epoch)
      let failure: LogFailure? =
        transactions.refusal(of: stamp, in: target.log, id: id, histories).map(LogFailure.producer)
        ?? refusal
      switch (producer.validate(stamp, count: count), failure) {
      case (.duplicate(let offset), _): return .duplicate(firstOffset: offset)
      case (.refuse(.tooOld), _): return .refused(.producer(.tooOld))
      case (_, let failure?): return .refused(failure)
      case (.refuse(let why), nil):
        guard let first = producer.sequence(afterForgotten: stamp, histories) else {
          return .refused(.producer(why))
        }
        guard condition?.isOldest == true || Mutant.anyBatchSetsSequence.isOn else {
          return .refused(.producer(.unknown))
        }
        sequence = first
      case (.append, nil): break
      }
      if !producer.isKnown, let limit = admit(subject) {
        return .refused(.overloaded(limit: limit))
      }
      var change = ProducerBatches(producer.key)
      change.epoch = stamp.epoch
      change.idleFrom = limits.idleFrom(after: now)
      change.batches = [sequence, count, offset]
      change.isTransactional = id != nil
      if change.isTransactional {
        transactions.reserveRun()
        transactional += repeatElement(false, count: batches.count - transactional.count)
        transactional.append(true)
      }
      add(change)
    } else if id != nil {
      return .refused(.producer(.transaction(.unknownID)))
    } else if let refusal {
      return .refused(refusal)
    }
    batches.append((target.log, records))
    counts[target.log, default: 0] += count
    return .placed(
      firstOffset: offset, timestamp: target.maxJobs > 0 ? builder.jobTime : builder.logTime)
  }

  /// Forgets idle producers for a new one. If it has to wait, forgets none and returns the limit that is reached.
  mutating func admit(_ subject: String) -> Int? {
    let window = Mutant.sequencesForgottenEarly.isOn ? 0 : limits.window
    if table.subjects[subject] >= limits.producersOfSubject {
      guard forgetIdlest(of: subject, idleFor: window) else {
        return limits.producersOfSubject
      }
    } else if table.count >= limits.producers || table.checkpointBytes >= limits.bytes {
      guard forgetIdlest(idleFor: window) else {
        return min(table.count, limits.producers)
      }
    }
    for _ in 0..<SequenceLimits.forgottenAtOnce {
      let time: UInt64 = table.count >= limits.idleProducers ? window : limits.lifetime
      guard forgetIdlest(idleFor: time) else { break }
    }
    return nil
  }

  /// A producer with an open transaction is not forgotten. It counts as active again, so that it does not hide the next ones.
  private mutating func forgetIdlest(of subject: String = "", idleFor time: UInt64) -> Bool {
    for _ in 0..<SequenceLimits.forgottenAtOnce {
      guard let producer = table.idlest(of: subject), now - min(now, producer.idleFrom) >= time
      else { break }
      var change: ProducerBatches = ProducerBatches(producer.key)
      change.renews = transactions.isOpen(producer.key.producer)
      if change.renews {
        (change.epoch, change.idleFrom) = (producer.epoch, limits.idleFrom(after: now))
      }
      add(change)
      bytes += producer.key.subject.utf8.count + Self.bytesOfBatch
      if !change.renews { return true }
    }
    return false
  }

  private mutating func add(_ change: ProducerBatches) {
    table.apply(change)
    changes.sequences.append(change)
  }
}
