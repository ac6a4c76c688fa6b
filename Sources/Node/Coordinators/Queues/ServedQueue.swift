import ClusterProtocol
import Jobs
import LogState
import Raft

/// All that the leader knows of one queue beyond the replicated state.
final class ServedQueue {
  /// A request of an operator that waits for a scan.
  struct Command {
    let id: UInt64
    let action: QueueRequest.Action
    let mark: QueueIndex.Mark
    let deadline: Instant
  }

  let id: UInt64
  /// With the defaults, as of the last write.
  var settings: QueueSettings
  let index: QueueIndex
  var leases = LeaseTimers()
  var waiters = WaitingWorkers()
  var commands: [Command] = []
  /// The requests of the current write.
  var arrivals: [(id: UInt64, action: QueueRequest.Action)] = []
  /// When it needs a write even without requests.
  var due: Instant
  /// After a failed scan, the next one waits until then.
  var nextScan: Instant = .zero
  var nextWarning: Instant = .zero
  /// All jobs that were written before this cluster time are in the index, so earlier windows can end.
  var judgedTime: UInt64 = 0
  /// What `judgedTime` becomes when the index has reached this offset.
  var nextJudged: (end: UInt64, time: UInt64) = (0, 0)
  /// Until this cluster time, a repeated id may be missed.
  var shrunkUntil: UInt64 = 0

  /// Takes the state at the log's end.
  /// - Parameter history: leases from earlier ones end at once.
  init(
    _ log: NamedLog, _ state: QueueState, _ limits: QueueLimits, history: UInt64, at now: Instant
  ) {
    (id, due) = (log.id, now)
    settings = (log.settings.queue ?? QueueSettings()).effective
    index = QueueIndex(log, state, scanRecords: limits.scanRecords)
    for worker in state.workers {
      leases.follow(worker, at: now, limitMs: settings.processingLimitMs)
      if worker.isVoid(in: history) { leases.end(worker.id) }
    }
  }

  /// Removes all requests that wait, and returns their ids.
  func takeWaiting() -> [UInt64] {
    defer { (arrivals, commands, waiters) = ([], [], WaitingWorkers()) }
    return arrivals.map(\.id) + commands.map(\.id) + waiters.all.map(\.id)
  }

  /// Only the same subject can act as a worker again.
  func workerID(of turn: QueueTurn) -> UInt64 {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(9 + turn.name.utf8.count + turn.subject.utf8.count)
    withUnsafeBytes(of: turn.instance.littleEndian) { bytes += $0 }
    bytes += turn.name.utf8
    // No text has this byte.
    bytes.append(0xFF)
    bytes += turn.subject.utf8
    return bytes.withUnsafeBytes { settings.id($0).low }
  }
}
