import ClusterProtocol
import CommitLog
import GroupCoordinator
import Replication
import LogState
import Raft
import SimulatedDisk
import TransactionCoordinator

/// One attempt of a transactional producer's request.
final class TransactionCall: AppendCaller {
  enum Step {
    case coordinate(TransactionRequest.Action)
    case produce(TransactionJob.Batch)
  }

  enum Answer {
    /// With the offset of a batch.
    case done(offset: UInt64?)
    case initialized(ProducerStamp)
    /// The producer id or the epoch is not the current one.
    case fenced
    case invalidState
    case diskFull
    /// Another error that a repeat would get, too.
    case refused
    case retriable
  }

  /// It ends with the server's process.
  struct Connection {
    weak var server: Replica<SimulatedDisk>?
    var stamp: ConnectionStamp = ConnectionStamp()
  }

  let id: String
  /// The number of the client.
  let client: UInt64
  /// Its sequence is 0.
  let producer: ProducerStamp?
  let job: TransactionJob?
  let step: Step
  let connection: Connection
  var arrival: UInt64 = 0
  /// Whether the client has closed the connection. The request may still arrive.
  var isAbandoned: Bool = false
  /// Whether it has found its transaction open, no fault has taken the space that is kept for ending it, and the servers that
  /// have space are a majority.
  var hasAllowance: Bool = false
  var answer: Answer?

  let subject: String = "transactions"
  let hasUnanswered: Bool = false
  var cut: LogFailure?

  init(_ step: Step, of client: TransactionClient) {
    (id, self.client, producer, job) = (client.id, client.number, client.producer, client.job)
    (self.step, connection) = (step, client.connection)
  }

  func request(_ model: KeyedModel) -> TopicClients.Request {
    switch step {
    case .coordinate(let action):
      let claim: ProducerClaim? = producer.map { ProducerClaim(id: $0.id, epoch: $0.epoch) }
      return .command(
        .coordinated(
          TransactionRequest(id, subject: subject, as: claim, on: connection.stamp, action)))
    case .produce(let batch):
      let records: [Record] = (0..<batch.count).map {
        model.record($0, of: batch.log, batch: KeyedModel.label(of: batch.stamp))
      }
      let request: AppendBatch = AppendBatch()
      request.isSequenced = true
      var condition: AppendBatch.Condition = .init(producer: batch.stamp)
      condition.isOldest = !isAbandoned
      condition.transaction = request.place(ofTransactionalID: id)
      if batch.stamp.sequence % 2 == 0 {
        request.begin()
        request.keep(
          bytes: LineBatch.add(records, to: request), log: batch.log, wantsInlineFailure: true,
          condition: condition, for: self)
      } else {
        request.add(
          records, log: batch.log, wantsInlineFailure: true, condition: condition, for: self)
      }
      return .append(request)
    }
  }

  func resolved(_ outcome: CommandOutcome) {
    guard let result = outcome.answer(as: TransactionOutcome.self) else {
      answer = outcome == .refused(.diskFull) ? .diskFull : .retriable
      return
    }
    switch result {
    case .done: answer = .done(offset: nil)
    case .each(let refusals):
      answer = refusals.allSatisfy { $0 == nil } ? .done(offset: nil) : .refused
    case .initialized(let claim):
      answer = .initialized(ProducerStamp(id: claim.id, epoch: claim.epoch, sequence: 0))
    case .failed(.fenced), .failed(.unknownProducer): answer = .fenced
    case .failed(.invalidState): answer = .invalidState
    case .failed(.staleConnection), .failed(.tooMany): answer = .retriable
    case .failed: answer = .refused
    }
  }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    answer = .done(offset: requests[0].firstOffset)
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    switch failure {
    case .producer(.fenced), .producer(.transaction(.unknownID)): answer = .fenced
    case .producer, .log: answer = .refused
    case .diskFull, .majorityLacksSpace: answer = .diskFull
    default: answer = .retriable
    }
  }
}
