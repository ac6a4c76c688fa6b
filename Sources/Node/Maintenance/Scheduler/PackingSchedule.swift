import CommitLog
import DiskPlanner
import Raft

/// Schedules packing runs, one at a time, and keeps what they have found out about this server's disk.
package final class PackingSchedule {
  /// Pause after a failed request, or a failed run, in nanoseconds.
  static let retryDelay: UInt64 = 200_000_000

  var timer = JobTimer()
  /// The end of the pause after the last run.
  private var pauseEnd = Instant.zero
  /// The failure of the last run.
  private(set) var failure: CommitLogError? {
    didSet { awaitsSpace = failure?.isRetryable == true }
  }
  /// What a missing pack has, if no server has sent it.
  package private(set) var gapContent: GapContent?
  /// The planner's last answer, and the applied entry as of which it holds.
  private(set) var planned: (plan: DiskPlan, index: UInt64)?
  /// Whether the last run has found nothing to free on a disk that is full, or nearly so.
  var isExhausted = false
  /// The last entry of a damaged segment that the other servers have packed.
  private(set) var damaged: UInt64 = 0
  /// Whether a pack is missing or damaged.
  private var hasFaults: Bool
  /// Whether a log without packs may lack live records before its first entry: version 1.0 dropped some on a full disk, and its
  /// snapshots pass that on. Once that is certain, these entries become a gap, which is fetched like a missing pack.
  package internal(set) var mayLackRecords = false

  init(hasFaults: Bool) { self.hasFaults = hasFaults }

  /// How much more space it would take to copy a file that is worth it.
  var lackingBytes: UInt64? {
    if case .wait(.space(let bytes)) = planned?.plan { bytes } else { nil }
  }
  /// Whether the last run has failed for lack of space.
  package private(set) var awaitsSpace: Bool = false

  /// Whether a pack, or a segment of a log that starts at `firstIndex`, has to be fetched.
  package func needsRepair(firstIndex: @autoclosure () -> UInt64) -> Bool {
    hasFaults || damaged > 0 && damaged >= firstIndex()
  }

  // MARK: Requests for a run

  func runAfterPause(at now: Instant) { timer.run(by: max(now, pauseEnd)) }

  func retry(after now: Instant) { timer.run(by: now + Self.retryDelay) }

  func replaceSegment(endingAt index: UInt64, at now: Instant) {
    (damaged, timer.next) = (max(damaged, index), now)
  }

  // MARK: A run

  /// Records how the run has ended, and reports a failure, except a poisoned log.
  func note(failure new: CommitLogError?) -> [MaintenanceStep] {
    defer { failure = new }
    switch new {
    case nil, .incomplete, .poisoned: return []
    case let error? where error.damagedSegment != nil: return [.repair(error)]
    case let error?: return error == failure ? [] : [.report(.packingFailed(error))]
    }
  }

  /// Ends a run, and schedules the next one. Packing takes at most half of the time, unless it `isUrgent`.
  func end(_ result: PackingResult, isUrgent: Bool, firstIndex: UInt64, at now: Instant) {
    let took = timer.end(at: now)
    gapContent = result.gapContent
    planned = result.planned ?? planned
    pauseEnd = now + (isUrgent ? 0 : took - min(took, 2 * result.rested))
    if result.goesOn { timer.run(by: pauseEnd) }
    if result.failure != nil, result.wanted != nil || damaged >= firstIndex { retry(after: now) }
  }

  /// Takes the entries of the first pack that is missing or damaged. Reports when such faults begin and end.
  func note(firstFault: ClosedRange<UInt64>?) -> [MaintenanceStep] {
    guard hasFaults != (firstFault != nil) else { return [] }
    hasFaults.toggle()
    return [.report(.packFaults(firstFault))]
  }
}
