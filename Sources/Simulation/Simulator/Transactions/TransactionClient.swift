import ClusterProtocol
import GroupCoordinator
import LogState
import Raft
import TransactionCoordinator

/// One instance of a transactional producer. It sends one request at a time, and repeats it on a new connection until it is
/// answered. After an error it asks for a new epoch, and ends if that is refused.
final class TransactionClient {
  static let timeoutMs: Int32 = 1_200

  let id: String
  let number: UInt64
  var connection: TransactionCall.Connection = TransactionCall.Connection()
  var awaited: TransactionCall?
  /// When it sends its next request, or stops waiting for the answer.
  var due: UInt64 = 0
  private(set) var producer: ProducerStamp?
  private(set) var job: TransactionJob?
  private(set) var hasEnded: Bool = false
  /// The unanswered requests.
  private(set) var steps: [TransactionCall.Step] = []
  /// By the name of the log.
  private var sequences: [String: UInt64] = [:]

  init(_ id: String, number: UInt64) {
    (self.id, self.number) = (id, number)
    initialize()
  }

  private func initialize() {
    (job, steps) = (nil, [.coordinate(.initialize(timeoutMs: Self.timeoutMs))])
  }

  /// Plans a transaction.
  /// - Parameter logs: not empty.
  func begin(_ job: TransactionJob, in logs: [NamedLog], _ random: inout SeededRandom) {
    guard var stamp = producer else { return }
    self.job = job
    for _ in 0...random.below(4 as Int) {
      let log: String = logs[random.below(logs.count)].name
      if !job.batches.contains(where: { $0.log == log }) {
        steps.append(.coordinate(.addLogs([log])))
      }
      stamp.sequence = sequences[log] ?? 0
      let batch: TransactionJob.Batch = .init(
        log: log, stamp: stamp, count: 1 + random.below(5 as UInt64))
      sequences[log] = stamp.sequence + batch.count
      job.batches.insert(batch)
      steps.append(.produce(batch))
    }
    let source: NamedLog = logs[random.below(logs.count)]
    // An offset would add to the hold.
    if source.name != KeyedClients.Log.held.rawValue {
      job.source = source.name
      let offset: KafkaOffset = KafkaOffset(
        source.name, next: source.stableEnd, metadata: "\(job.number)")
      let commit: [TransactionCall.Step] = [
        .coordinate(.addGroup(id)),
        .coordinate(.commitOffsets([offset], group: id, KafkaMemberClaim())),
      ]
      steps.insert(contentsOf: commit, at: random.below(steps.count + 1))
    }
    let commits: Bool = !random.oneIn(3)
    steps.append(.coordinate(.end(commits: commits)))
    // Flink may commit twice. The opposite must change nothing.
    if random.oneIn(6) { steps.append(.coordinate(.end(commits: random.oneIn(2)))) }
    job.stepCount = steps.count
  }

  /// The next request; nil between transactions.
  func call() -> TransactionCall? {
    guard let step = steps.first else { return nil }
    if case .coordinate(.end(let commits)) = step, let job, job.commits == nil {
      job.commits = commits
    }
    awaited = TransactionCall(step, of: self)
    return awaited
  }

  /// Aborts in place of repeating a transaction's first request, which may or may not arrive.
  func giveUpOpening() {
    guard let job, steps.count == job.stepCount, awaited == nil else { return }
    for batch in job.batches {
      sequences[batch.log] = min(sequences[batch.log] ?? 0, batch.stamp.sequence)
    }
    steps = [.coordinate(.end(commits: false))]
  }

  func answered(_ answer: TransactionCall.Answer) {
    guard let call = awaited.take() else { return }
    switch answer {
    case .done: steps.removeFirst()
    case .initialized(let new): (producer, steps, sequences) = (new, [], [:])
    case .retriable, .diskFull:
      (call.isAbandoned, connection) = (true, TransactionCall.Connection())
    case .fenced, .invalidState, .refused:
      hasEnded = job == nil
      initialize()
    }
  }
}
