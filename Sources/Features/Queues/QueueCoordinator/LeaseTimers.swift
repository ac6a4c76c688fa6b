import ClusterProtocol
import Raft

/// When the workers of one queue count as gone. Renewals stay in the leader's memory, and a new leader starts all timers anew.
struct LeaseTimers {
  private struct Timer {
    var deadline: Instant
    /// When the worker has got its jobs.
    var began: Instant
    /// The lease in nanoseconds; nil without jobs.
    let lease: UInt64?
  }

  /// How long a worker without jobs is remembered, so that late copies of its requests take none. Longer than any wait.
  private static let idleLength: UInt64 = 120_000_000_000
  private static let crowdedIdleLength: UInt64 = 2_000_000_000
  /// Least time between two searches of the timers.
  private static let checkInterval: UInt64 = 20_000_000

  /// By the id of the worker.
  private var timers: [UInt64: Timer] = [:]
  /// The workers that run a suspect, by their ids.
  private(set) var withSuspects: [UInt64: QueueWorker] = [:]
  /// No timer ends earlier. A renewal does not move this.
  private(set) var due: Instant = .never
  private var nextSweep: Instant = .zero

  var hasIdleWorkers: Bool { timers.values.contains { $0.lease == nil } }

  /// Starts the timer of a worker that has changed.
  mutating func follow(
    _ worker: QueueWorker, at now: Instant, limitMs: UInt32, continues: Bool = false
  ) {
    if worker.holdsSuspect || !withSuspects.isEmpty {
      withSuspects[worker.id] = worker.holdsSuspect && !worker.jobs.isEmpty ? worker : nil
    }
    guard worker.receipt != 0 else { return timers[worker.id] = nil }
    let lease: UInt64? = worker.jobs.isEmpty ? nil : UInt64(worker.leaseMs) * 1_000_000
    let began: Instant = continues ? timers[worker.id]?.began ?? now : now
    timers[worker.id] = Timer(deadline: now, began: began, lease: lease)
    // Otherwise an idle queue would wake up once more, when its last lease would have ended.
    if timers.count == 1, lease == nil { due = .never }
    renew(worker.id, at: now, limitMs: limitMs)
  }

  mutating func end(_ id: UInt64) {
    timers[id]?.deadline = .zero
    due = .zero
  }

  /// - Parameter limitMs: the processing limit; nil if the worker's handler has ended.
  mutating func renew(_ id: UInt64, at now: Instant, limitMs: UInt32?) {
    guard var timer = timers[id] else { return }
    if limitMs == nil { timer.began = now }
    timer.deadline = now + (timer.lease ?? Self.idleLength)
    if let limitMs, timer.lease != nil {
      timer.deadline = min(timer.deadline, timer.began + UInt64(limitMs) * 1_000_000)
    }
    (timers[id], due) = (timer, min(due, timer.deadline))
  }

  /// For a time in which workers could not reach this server, or store their results.
  mutating func renewAll(at now: Instant) {
    for id in Array(timers.keys) { renew(id, at: now, limitMs: nil) }
  }

  /// Ends the timers of workers that have been idle for a while, so that short-lived ones do not take all places.
  mutating func makeRoom(at now: Instant) {
    guard nextSweep <= now else { return }
    nextSweep = now + Self.crowdedIdleLength / 4
    let last: Instant = now + (Self.idleLength - Self.crowdedIdleLength)
    for (id, timer) in timers.filter({ $0.value.lease == nil }) where timer.deadline <= last {
      end(id)
    }
  }

  /// The workers whose time is over, and for how long each has had its jobs. The caller must `follow` or `end` them.
  mutating func expired(at now: Instant) -> [(id: UInt64, busy: UInt64)] {
    guard due <= now else { return [] }
    let found: [UInt64] = timers.filter { $0.value.deadline <= now }.keys.sorted()
    let next: Instant? = timers.values.lazy.map(\.deadline).filter { $0 > now }.min()
    due = max(next ?? .never, now + Self.checkInterval)
    return found.map { ($0, now.since(timers[$0]?.began ?? now)) }
  }
}
