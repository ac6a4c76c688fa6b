import ClusterProtocol
import CommitLog
import ErasureCoordinator
import GroupCoordinator
import LogState
import Raft
import Replication
import Terms
import TransactionCoordinator

/// Makes up the requests of `GuardClients`: writes with guards and ids, Kafka's batches and transactions, and an operator's commands.
struct GuardWriters {
  private static let producer: String = "guards"
  private static let transaction: String = "guarded"

  var random: SeededRandom
  /// By number.
  private(set) var writes: [GuardedWrite] = []
  /// Each epoch of the idempotent producer has one write, in all histories.
  private var usedStamps: Set<ProducerStamp> = []
  /// The operator's commands are so many times rarer. In some runs, records live long enough to be packed and evicted.
  private let calm: Int
  /// Without erasures, the checks are stricter about guards that an abort must not affect.
  private let erases: Bool
  private var transactionStep: Int = 0

  init(_ draws: Draws) {
    random = SeededRandom(seed: draws.seed ^ 0x67_7561_7264)
    calm = draws.has(.bucket) ? 12 : 1 + random.below(3)
    erases = !random.oneIn(3)
  }

  /// A write by a client that has read `log` a moment ago. Some repeat an earlier one, or reuse its ids or its guards.
  mutating func nextWrite(to log: NamedLog, in state: ReplicatedState, _ model: GuardModel)
    -> GuardedWrite
  {
    let earlier: GuardedWrite? = writes.suffix([4, 200, .max][random.below(3)])
      .randomElement(using: &random)
    if let earlier, earlier.stamp != nil || !earlier.ids.isEmpty && random.oneIn(4) {
      return earlier
    }
    var write: GuardedWrite = newWrite(records: random.oneIn(4) ? 2 : 1)
    if random.oneIn(8), let ids = (random.oneIn(8) ? write : earlier)?.ids, let old = ids.first {
      let last: Int = write.terms.count - 1
      write.terms[last] = [write.terms[last][0], old.id]
    }
    for own in write.terms where !random.oneIn(4) {
      let terms: [RecordTerm] = random.oneIn(4) ? [own[0], term(.tag)] : [own[0]]
      let origin: GuardOrigin =
        random.oneIn(2) ? origin(in: log, state) : history(of: terms, in: log, state, model)
      write.guards.append(.init(terms: terms, origin: origin))
    }
    if random.oneIn(8) { write.guards = earlier?.guards ?? [] }
    for (id, producer) in state.producers.producers where producer.name == Self.producer {
      let stamp: ProducerStamp = ProducerStamp(id: id, epoch: producer.epoch, sequence: 0)
      if usedStamps.insert(stamp).inserted { write.stamp = stamp }
    }
    writes.append(write)
    return write
  }

  /// The other requests, for a leader of this term whose log ends with `state`.
  mutating func step(_ state: ReplicatedState, term: UInt64, _ model: GuardModel)
    -> [TopicClients.Request]
  {
    var settings: LogSettings = LogSettings(retentionBytes: -1, retentionMs: -1)
    settings.index = 1
    func request(_ action: LogRequest.Action) -> [TopicClients.Request] {
      [.command(.changeLog(LogRequest(GuardClients.log, action)))]
    }
    guard let log = state.logs[GuardClients.log] else {
      return random.oneIn(4) ? request(.create(settings, ifNotExists: true)) : []
    }
    if !log.isIndexed, random.oneIn(8) { return request(.update(settings)) }
    settings.index = -1
    switch random.below(300 * calm) {
    case 0: return request(.delete)
    case 1: return request(.update(settings))
    case 2..<10:
      let kept: UInt64 = random.below(random.oneIn(2) ? 3 : UInt64(log.offsets.count) + 1)
      return request(.truncate(before: log.offsets.upperBound - min(log.offsets.upperBound, kept)))
    default: break
    }
    if erases, random.oneIn(10) { return erasure(in: log, model) }
    switch random.below(16) {
    case 0: return [.append(kafkaBatch())]
    case 1: return [.command(.initProducer(subject: "", name: Self.producer))]
    case 2..<7: return [transact(state, term: term)]
    default: return []
    }
  }

  /// Keys and tags have the same bytes, and must not be confused. A few are busy, and the others rare.
  mutating func term(_ kind: RecordTerm.Kind) -> RecordTerm {
    RecordTerm(kind, Array("t\(random.below(random.oneIn(4) ? 200 : 5))".utf8))
  }

  private mutating func origin(in log: NamedLog, _ state: ReplicatedState) -> GuardOrigin {
    let end: UInt64 = log.offsets.upperBound + (random.oneIn(30) ? 2 : 0)
    var origin: GuardOrigin = GuardOrigin(
      offset: random.oneIn(8) ? 0 : end - min(end, random.below(4)))
    if random.oneIn(2) { (origin.log, origin.history) = (log.id, state.histories.current) }
    // A real guard of a deleted log seldom has an offset that the new one has reached.
    if random.oneIn(50) { origin.log = log.id + 1 }
    return origin
  }

  /// The guard of a read of these terms from the log's start. Some clients pass on no count.
  private mutating func history(
    of terms: [RecordTerm], in log: NamedLog, _ state: ReplicatedState, _ model: GuardModel
  ) -> GuardOrigin {
    var origin: GuardOrigin = GuardOrigin(
      offset: log.stableEnd, log: log.id, history: state.histories.current,
      erasures: log.erasures + 1)
    let records: Int = model[log.id, 0..<log.stableEnd].count {
      $0.goneBy > state.position.index && $0.has(terms)
    }
    if !random.oneIn(4) { origin.records = UInt64(records) + 1 }
    return origin
  }

  /// Erases the committed records with a term of a recent guard. Sometimes the leader is not told their terms.
  private mutating func erasure(in log: NamedLog, _ model: GuardModel) -> [TopicClients.Request] {
    guard let term = writes.suffix(20).flatMap(\.guards).randomElement(using: &random)?.terms.last
    else { return [] }
    var (runs, terms): ([DeletionVector.Run], ErasedTerms) = (
      [], ErasedTerms(isKnown: !random.oneIn(3))
    )
    for (offset, stored) in zip(UInt64(0)..., model[log.id, 0..<UInt64.max])
    where stored.isKept && stored.endedBy != .max && stored.has([term]) {
      runs.append(DeletionVector.Run(offset..<offset + 1, bytes: stored.bytes))
      for own in stored.terms { own.bytes.withUnsafeBytes { terms.add(own.kind, $0) } }
    }
    guard !runs.isEmpty else { return [] }
    var step: ErasureStep = ErasureStep(of: log.name, by: "", isUrgent: true)
    step.marks = [ErasureStep.Marks(log: log.id, DeletionVector(runs))]
    step.marks[0].terms = terms
    return [.command(.coordinated(ErasureRequest.erase(step)))]
  }

  private mutating func newWrite(records: Int) -> GuardedWrite {
    var write: GuardedWrite = GuardedWrite(number: writes.count, terms: [])
    for place in 0..<records {
      var terms: [RecordTerm] = [term(.key)]
      if random.oneIn(3) { terms.append(term(.tag)) }
      if random.oneIn(2) { terms.append(RecordTerm(.id, Array("\(write.number).\(place)".utf8))) }
      write.terms.append(terms)
    }
    return write
  }

  /// The leader does not see the terms of its record. Its epoch is the number of the write.
  private mutating func kafkaBatch() -> AppendBatch {
    let write: GuardedWrite = GuardedWrite(number: writes.count, terms: [[term(.key)]])
    writes.append(write)
    let batch: AppendBatch = AppendBatch()
    batch.isSequenced = true
    batch.begin()
    batch.keep(
      bytes: LineBatch.add(write.records, to: batch), log: GuardClients.log,
      wantsInlineFailure: true,
      condition: .init(
        producer: ProducerStamp(id: 1 << 62, epoch: UInt32(write.number), sequence: 0)),
      for: GuardedWrite.Attempt(write, on: 0))
    return batch
  }

  /// The next request of a producer that ignores its answers. Each of its epochs has one transaction with one batch.
  private mutating func transact(_ state: ReplicatedState, term: UInt64) -> TopicClients.Request {
    let stamp: ProducerStamp? = state.transactions[Self.transaction]?.head.stamp
    func request(_ action: TransactionRequest.Action, as stamp: ProducerStamp?)
      -> TopicClients.Request
    {
      let own: TransactionRequest = TransactionRequest(
        Self.transaction, subject: "", as: stamp.map { ProducerClaim(id: $0.id, epoch: $0.epoch) },
        on: ConnectionStamp(term: term, number: 1), action)
      return .command(.coordinated(own))
    }
    transactionStep = stamp == nil ? 0 : (transactionStep + 1) % 4
    switch transactionStep {
    case 0: return request(.initialize(timeoutMs: TransactionClient.timeoutMs), as: nil)
    case 1: return request(.addLogs([GuardClients.log]), as: stamp)
    case 2:
      let (batch, write): (AppendBatch, GuardedWrite) = (AppendBatch(), newWrite(records: 2))
      writes.append(write)
      batch.isSequenced = true
      var condition: AppendBatch.Condition = .init(producer: stamp)
      condition.transaction = batch.place(ofTransactionalID: Self.transaction)
      batch.add(
        write.records, log: GuardClients.log, wantsInlineFailure: true, condition: condition,
        for: GuardedWrite.Attempt(write, on: 0))
      return .append(batch)
    default: return request(.end(commits: !random.oneIn(3)), as: stamp)
    }
  }
}
