import CommitLog
import Raft

/// Schedules the jobs that read the bucket. It has no timer: retention runs offer the jobs.
final class BucketSchedule {
  /// Jobs of one kind.
  private struct Lane {
    /// The longest pause, in intervals.
    let maxPause: UInt64
    var pause: UInt64 = 0
    var timer = JobTimer(next: .zero)

    mutating func begin(at now: Instant) -> Bool {
      guard now >= timer.due else { return false }
      timer.begin(at: now)
      return true
    }

    /// Each job in a row that was in vain doubles the pause.
    mutating func end(wasInVain: Bool, interval: UInt64, at now: Instant) {
      pause = wasInVain ? min(maxPause, max(1, 2 * pause)) : 0
      timer = JobTimer(next: now + pause * interval)
    }
  }

  /// The failure of the last job for packs.
  private(set) var failure: CommitLogError?
  /// As in the result of that job.
  private(set) var awaitedIndex: UInt64 = 0
  /// For the next one.
  var referral: Referral?
  private let interval: UInt64
  /// Busy until a packing run has made the job's change.
  private var packs: Lane = Lane(maxPause: 4)
  private var retention: Lane = Lane(maxPause: 64)
  private var checks: EvictionChecks
  private var manifest: String = ""
  private var change: BucketChange?
  /// What the last retention job was for.
  private var deferred: (logs: Set<UInt64>?, revision: Int) = (nil, 0)

  init(_ settings: MaintenanceSettings) {
    interval = settings.retentionInterval
    checks = EvictionChecks(bytesPerDay: settings.checkedBytesPerDay)
  }

  /// A change that waits for a packing run does not count.
  var isRunningJob: Bool { retention.timer.isRunning || packs.timer.isRunning && change == nil }

  // MARK: Packs

  /// Whether the applied state names another manifest than at the last call. That ends a pause.
  func isNew(_ name: String) -> Bool {
    guard name != manifest else { return false }
    (manifest, packs.timer.next) = (name, .zero)
    return true
  }

  func begin(at now: Instant) -> Bool { packs.begin(at: now) }

  /// For the job that begins.
  func checks(avoiding damaged: [String], at now: Instant) -> EvictionChecks {
    checks.budget.refill(at: now)
    checks.damaged = damaged
    return checks
  }

  /// Ends a job of either kind. Reports the first of a row of failures for packs.
  func end(_ result: BucketJobResult, at now: Instant) -> [MaintenanceStep] {
    guard !result.isRetention else {
      // A job that moves a start changes the revision, which ends the pause.
      retention.end(wasInVain: true, interval: interval, at: now)
      return []
    }
    (change, awaitedIndex, checks) = (result.change, result.awaitedIndex, result.checks)
    if change == nil { packs.end(wasInVain: result.failure != nil, interval: interval, at: now) }
    defer { failure = result.failure }
    guard failure == nil, let error = result.failure else { return [] }
    return [.report(.bucketFailed(error))]
  }

  /// The change that the packing run which begins now has to make.
  func takeForRun() -> BucketChange? { change.take() }

  /// Ends that run.
  func packed(hasChanged: Bool, at now: Instant) {
    packs.end(wasInVain: !hasChanged, interval: interval, at: now)
  }

  // MARK: Retention

  /// - Parameter revision: as in `ReplicaFacts`. New settings end the pause, and so do other logs.
  func begin(_ run: RetentionRun, revision: Int, at now: Instant) -> Bool {
    if run.deferred != deferred.logs || revision != deferred.revision || run.bytesToRelease > 0 {
      (retention.pause, retention.timer.next) = (0, now)
    }
    guard retention.begin(at: now) else { return false }
    deferred = (run.deferred, revision)
    return true
  }
}
