import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogState
import Raft
import Replication
import SimulatedDisk
import TransactionCoordinator

/// Adds jobs: alone, atomically with other logs, and in Kafka's transactions. No request is repeated.
struct JobProducers {
  private static let transactionalID: String = "jobs"
  private static let timeout: UInt64 = 300_000_000

  private enum Step {
    case coordinate(TransactionRequest.Action)
    case produce(String)
  }

  private let book: JobBook
  private let usesTransactions: Bool
  private var random: SeededRandom
  /// What is left of the current transaction, which has an epoch of its own.
  private var steps: [Step] = []
  private var claim: ProducerClaim?
  private var awaited: (call: QueueCall, until: UInt64)?

  init(_ book: JobBook, random: SeededRandom) {
    var random: SeededRandom = random
    usesTransactions = random.oneIn(3)
    (self.book, self.random) = (book, random)
  }

  mutating func step(_ leader: Replica<SimulatedDisk>, at now: UInt64, time: UInt64) -> [QueueCall]
  {
    let transactional: QueueCall? = usesTransactions ? transact(leader, at: now, time: time) : nil
    return [random.oneIn(6) ? produce(at: time) : nil, transactional].compactMap { $0 }
  }

  private mutating func produce(at time: UInt64) -> QueueCall {
    let (call, batch): (QueueCall, AppendBatch) = (QueueCall(), AppendBatch())
    let logs: [String] =
      random.oneIn(5) ? JobBook.queues + [JobBook.results] : [JobBook.queues[random.below(3) / 2]]
    for log in logs {
      batch.add(
        records(for: log, in: call, at: time), log: log, isAtomic: logs.count > 1, for: call)
    }
    call.request = .append(batch)
    return call
  }

  private mutating func records(for log: String, in call: QueueCall, at time: UInt64) -> [Record] {
    let sent: [JobBook.Sent] = (0...random.below(random.oneIn(20) ? 20 : 2)).map { _ in
      log == JobBook.results ? book.newRecord(for: log) : book.newJob(for: log, at: time, &random)
    }
    call.firstLabels.append(sent[0].label)
    call.labels += sent.map(\.label)
    return sent.map(\.record)
  }

  /// After an error, the transaction is left to its timeout or to the next epoch.
  private mutating func transact(_ leader: Replica<SimulatedDisk>, at now: UInt64, time: UInt64)
    -> QueueCall?
  {
    if let (call, until) = awaited {
      guard call.isAnswered || now >= until else { return nil }
      awaited = nil
      switch call.outcome?.answer(as: TransactionOutcome.self) {
      case .initialized(let new)?: claim = new
      case .done?, .each?: break
      default: if call.offsets.isEmpty { steps = [] }
      }
    }
    if steps.isEmpty, random.oneIn(60) {
      let log: String = JobBook.queues[random.below(2)]
      claim = nil
      steps = [
        .coordinate(.initialize(timeoutMs: 600)), .coordinate(.addLogs([log])), .produce(log),
      ]
      if !random.oneIn(6) { steps.append(.coordinate(.end(commits: !random.oneIn(3)))) }
    }
    guard !steps.isEmpty, random.oneIn(4) else { return nil }
    let call = QueueCall()
    switch steps.removeFirst() {
    case .coordinate(let action):
      let connection = ConnectionStamp(term: leader.core.hard.term, number: now)
      call.request = .command(
        .coordinated(
          TransactionRequest(Self.transactionalID, subject: "", as: claim, on: connection, action)))
    case .produce(let log):
      let batch = AppendBatch()
      var condition = AppendBatch.Condition(
        producer: claim.map { ProducerStamp(id: $0.id, epoch: $0.epoch, sequence: 0) })
      (batch.isSequenced, condition.isOldest) = (true, true)
      condition.transaction = batch.place(ofTransactionalID: Self.transactionalID)
      batch.add(
        records(for: log, in: call, at: time), log: log, wantsInlineFailure: true,
        condition: condition, for: call)
      call.request = .append(batch)
    }
    awaited = (call, now + Self.timeout)
    return call
  }
}
