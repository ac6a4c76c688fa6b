import ClusterProtocol
import Jobs
import LogState
import Raft

/// All that the leader knows of one queue beyond the replicated state.
final class ServedQueue {
  /// A request of an operator that waits for a scan.
  struct Command {
    let id: UInt64
    var action: QueueRequest.Action
    let mark: QueueMark
    /// The end of the jobs at that time, with those that an open transaction holds back.
    let jobsEnd: UInt64
    let deadline: Instant
  }

  let id: UInt64
  /// With the defaults, as of the last write.
  private(set) var settings: QueueSettings
  private(set) var index: QueueIndex
  /// Scans for `index` begin when this entry is applied.
  private(set) var indexedEntry: UInt64 = 0
  var leases = LeaseTimers()
  var waiters = WaitingWorkers()
  var commands: [Command] = []
  var timetable: Timetable
  /// The requests of the current write.
  var arrivals: [(id: UInt64, action: QueueRequest.Action)] = []
  /// When it needs a write even without requests.
  var due: Instant
  var nextWarning: Instant = .zero
  /// The end of the last job whose id was forgotten early, and of its window. Until then, a repeated id may be missed.
  var shrunk: (from: UInt64, until: UInt64) = (0, 0)
  /// The least size of its notes since the disks last had room for records.
  private(set) var noteBytesBeforeFull: UInt64 = .max
  /// The ids of the full queues for which outputs wait, by the id of their worker.
  var awaitedQueues: [UInt64: Set<UInt64>] = [:]

  /// Takes the state at the log's end.
  /// - Parameter history: leases from earlier ones end at once.
  init(
    _ log: NamedLog, _ state: QueueState, _ limits: QueueLimits, history: UInt64,
    zones: ZoneCache, at now: Instant
  ) {
    timetable = Timetable(state.schedules, zones: zones)
    (id, due) = (log.id, now)
    settings = (log.settings.queue ?? QueueSettings()).effective
    index = QueueIndex(log, state, scanRecords: limits.scanRecords)
    for worker in state.workers {
      leases.follow(worker, at: now, limitMs: settings.processingLimitMs)
      if worker.isVoid(in: history) { leases.end(worker.id) }
    }
  }

  /// Call at the start of each write.
  func update(_ stored: QueueSettings, noteBytes: UInt64, isDiskFull: Bool) {
    settings = stored.effective
    index.judge()
    index.ids.shortenWindows(to: settings.idWindow)
    noteBytesBeforeFull = isDiskFull ? min(noteBytesBeforeFull, noteBytes) : noteBytes
  }

  /// Whether it has neither unfinished jobs nor cause for an alarm.
  func isQuiet(in logs: LogTable, at time: UInt64) -> Bool {
    index.scanner.failure == nil && timetable.missingZone == nil && shrunk.until <= time
      && !logs.hasRecords(id)
  }

  /// Forgets what the scans have found. Takes the state at the log's end, which is the entry `last`.
  func scanAgain(_ log: NamedLog, _ state: QueueState, _ limits: QueueLimits, last: UInt64) {
    index = QueueIndex(log, state, scanRecords: limits.scanRecords)
    indexedEntry = last
    timetable.inheritedNotes = nil
  }

  /// Removes all requests that wait, and returns their ids.
  func takeWaiting() -> [UInt64] {
    defer { (arrivals, commands, waiters) = ([], [], WaitingWorkers()) }
    return arrivals.map(\.id) + commands.map(\.id) + waiters.all.map(\.id)
  }

  /// Only the same subject can act as a worker again.
  func workerID(of request: WorkerRequest) -> UInt64 {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(9 + request.name.utf8.count + request.subject.utf8.count)
    withUnsafeBytes(of: request.instance.littleEndian) { bytes += $0 }
    bytes += request.name.utf8
    // No text has this byte.
    bytes.append(0xFF)
    bytes += request.subject.utf8
    return bytes.withUnsafeBytes { settings.id($0).low }
  }
}
