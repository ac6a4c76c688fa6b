import CommitLog
import QueueCoordinator
import Raft
import Replication
import SimulatedDisk

/// One copy of a request of the queues' clients, and its answer.
final class QueueCall: AppendCaller {
  enum Request {
    case append(AppendBatch)
    case command(Command)
  }

  /// Where and when a call has reached a leader.
  struct Arrival {
    weak var server: Replica<SimulatedDisk>?
    let time: UInt64
    let clusterTime: UInt64?
    let term: UInt64
    let applied: UInt64
    /// Whether the disks had half of their margin left.
    var hadRoom: Bool = true
    /// Whether the server had only the checked changes of the queue.
    let wasCurrent: Bool
  }

  /// Nil once it has arrived.
  var request: Request?
  /// For a request to the queues' coordinator.
  let asked: QueueRequest?
  /// Counts the requests of a worker. Copies have the same number.
  var number: Int = 0
  /// For an append: the first label of each of its requests, and all labels.
  var firstLabels: [UInt64] = []
  var labels: [UInt64] = []
  var arrival: Arrival?
  /// Whether another request of its worker has arrived since, which ends its wait.
  var isReplaced: Bool = false
  /// When the call or its answer leaves the network.
  var due: UInt64 = 0

  private(set) var outcome: CommandOutcome?
  private(set) var offsets: [UInt64] = []
  private(set) var failure: LogFailure?

  let subject: String = ""
  let hasUnanswered: Bool = false
  var cut: LogFailure?

  init(_ command: Command? = nil) { (request, asked) = (command.map(Request.command), nil) }
  init(_ asked: QueueRequest) { (request, self.asked) = (.command(.queue(asked)), asked) }

  var isAnswered: Bool { outcome != nil || failure != nil || !offsets.isEmpty }
  var work: WorkerRequest? { if case .work(let request)? = asked?.action { request } else { nil } }
  var answer: QueueOutcome? { outcome?.answer(as: QueueOutcome.self) }
  var refusal: JobRefusal? { outcome?.answer(as: JobRefusal.self) }

  func resolved(_ outcome: CommandOutcome) { self.outcome = outcome }

  func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    offsets += requests.map(\.firstOffset)
  }

  func failed(_ request: AppendBatch.Request, _ failure: LogFailure) { self.failure = failure }
}
