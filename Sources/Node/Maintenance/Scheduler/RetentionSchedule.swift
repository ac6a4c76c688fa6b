import CommitLog
import LogState
import Raft

/// Schedules retention runs, and answers the commands that wait for them.
final class RetentionSchedule {
  /// How long clients get to report their reads to a leader that takes writes again, in nanoseconds.
  private static let reportTime: UInt64 = 5_000_000_000

  private let interval: UInt64
  var timer: JobTimer
  /// The applied entry when the last run began, if it has found nothing to do.
  private(set) var settledIndex: UInt64?
  private var runIndex: UInt64?
  private(set) var ages: EntryAges
  /// The applied state when the last run began, if there are named logs.
  private(set) var lastState: ReplicatedState?
  /// Since when this server leads and takes writes; nil if it does not.
  private var writableSince: (term: UInt64, time: Instant)?
  /// The failure of the last retention run; nil if it succeeded.
  private var failure: CommitLogError?
  /// Ids of commands that wait for the removal of old segments: `now` for the current run, `next` for the next one.
  private var waiting: (now: [UInt64], next: [UInt64]) = ([], [])

  init(every interval: UInt64, from now: Instant, lastIndex: UInt64) {
    self.interval = interval
    ages = EntryAges(lastAtStart: lastIndex)
    timer = JobTimer(next: interval == 0 ? .never : now + interval)
  }

  func mayExpireIdleLogs(at now: Instant) -> Bool {
    writableSince.map { now.since($0.time) >= Self.reportTime } ?? false
  }

  func recheck(at now: Instant) { (timer.next, runIndex, settledIndex) = (now, nil, nil) }

  /// Resolves the command `id` when a run that begins from now on has nothing left to remove.
  func wait(_ id: UInt64, at now: Instant) {
    waiting.next.append(id)
    timer.next = now
  }

  /// - Parameter writableTerm: nil unless this server leads and takes writes.
  func begin(_ applied: ReplicatedState, writableTerm: UInt64?, at now: Instant) {
    timer.begin(at: now)
    (runIndex, settledIndex) = (applied.position.index, nil)
    waiting = (waiting.now + waiting.next, [])
    if writableSince?.term != writableTerm { writableSince = writableTerm.map { ($0, now) } }
    if applied.logs.wasUsed { ages.note(applied: applied.position.index, at: now) }
  }

  /// Keeps the state of the current run for the next one.
  func remember(_ applied: ReplicatedState) {
    if applied.logs.wasUsed { lastState = applied }
  }

  /// Ends a run and schedules the next one. Returns its report, and the answers to the commands that have waited.
  func end(_ result: Result<RetentionResult, CommitLogError>, at now: Instant)
    -> [MaintenanceStep]
  {
    timer.end(at: now)
    if case .success(.nothing) = result { settledIndex = runIndex }
    if case .success = result { failure = nil }
    switch result {
    case .success(.removed(let step, _)):
      // A run removes only one segment, so that other work is not delayed.
      timer.next = now
      return [.report(.removed(step))]
    // After `incomplete`, retention goes on when the missing packs are here.
    case .success, .failure(.incomplete): return finish(at: now)
    case .failure(.poisoned(let why)): return finish(.poisoned(why: why), at: now)
    case .failure(let error) where error.damagedSegment != nil:
      // Retention continues with a later run.
      return [.repair(error)] + finish(at: now)
    case .failure(let error):
      defer { failure = error }
      // A full disk does not count as a failure of retention.
      guard error != failure, !error.isRetryable else {
        return finish(error, at: now)
      }
      // If this error made the log refuse all writes, the next run reports that, so run again at once.
      timer.next = now
      return [.report(.retentionFailed(error))]
    }
  }

  private func finish(_ failure: CommitLogError? = nil, at now: Instant) -> [MaintenanceStep] {
    if interval > 0 { timer.run(by: now + interval) }
    defer { waiting.now = [] }
    return waiting.now.map { .answer(id: $0, failure: failure) }
  }
}
