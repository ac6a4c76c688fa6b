import ClusterProtocol
import CommitLog
import DiskPlanner
import LogState
import Mutants
import Raft

/// Schedules the leader's steps of compaction, and turns their findings into entries. A step begins when the entry of the
/// one before is committed.
struct CompactionSchedule {
  /// The longest pause between two steps, in nanoseconds.
  private static let maxPause: UInt64 = 250_000_000

  private(set) var status: CompactionStatus = CompactionStatus()
  private let settings: CompactionSettings
  private let budget: KeyIndexBudget
  private var round: CompactionRound?
  private var delays: CompactionDelays = CompactionDelays()
  private var rejected: Set<UInt64> = []
  private(set) var timer = JobTimer()
  /// The entry of the last step that had one.
  private var awaited: UInt64 = 0
  /// The log's last entry after the last step.
  private var lastIndex: UInt64 = 0

  init(_ settings: MaintenanceSettings, _ budget: KeyIndexBudget) {
    (self.settings, self.budget) = (settings.compaction, budget)
  }

  func due(applied: UInt64) -> Instant { applied >= awaited ? timer.due : .never }

  /// Begins a round with the input of a retention run, or lets the current one go on.
  mutating func offer(_ run: RetentionRun, _ facts: ReplicaFacts) {
    guard run.logs.awaitsCompaction else { return stop() }
    guard run.mayPropose, timer.isIdle else { return }
    let pressure: CleaningPressure = facts.admitsNextWrite ? facts.pressure : .full
    round = round ?? CompactionRound(run, facts.applied.groups, pressure, settings, budget, delays)
    timer.next = run.began
  }

  /// Gives up the round. Call whenever one of its entries may be lost: a later one would declare the pass complete.
  mutating func stop() {
    (round, timer.next, awaited) = (nil, .never, 0)
    (delays, status.limitedLogs, status.holds) = (CompactionDelays(), [], [])
  }

  /// Begins a step, or waits for the next `offer`.
  mutating func begin(_ facts: ReplicaFacts) -> [MaintenanceStep] {
    timer.next = .never
    if Mutant.compactionStopsWhenFull.isOn, !facts.admitsNextWrite { return [] }
    guard let round, facts.recordsToCompact > 0, facts.mayAppend else { return [] }
    timer.begin(at: facts.now)
    let run = CompactionRun(
      round: round, logs: facts.applied.logs, rejected: rejected,
      maxRecords: facts.recordsToCompact, began: facts.now)
    return [.run(.compaction(run))]
  }

  mutating func end(_ result: CompactionResult, _ facts: ReplicaFacts) -> [MaintenanceStep] {
    if !facts.mayAppend || round?.retention.defaults ?? facts.retention != facts.retention {
      stop()
    }
    let reports: [MaintenanceStep] = report(result)
    let changes: [LogChange] = end(
      result, in: facts.latest, time: max(facts.time ?? 0, facts.latest.tail.lastLogTime),
      isUrgent: !facts.admitsNextWrite || facts.pressure >= .high, at: facts.now)
    return changes.isEmpty ? reports : reports + [.compact(changes)]
  }

  /// Returns the changes that must be the next entry.
  /// - Parameter time: the log time of that entry.
  private mutating func end(
    _ result: CompactionResult, in latest: ReplicatedState, time: UInt64, isUrgent: Bool,
    at now: Instant
  ) -> [LogChange] {
    let took: UInt64 = timer.end(at: now)
    guard let basis = round?.retention.basis else { return [] }
    rejected = outdated(result.findings, basis, latest)
    var changes: [LogChange] = []
    for finding in result.findings where !rejected.contains(finding.log) {
      var change: LogChange = LogChange(of: finding.log)
      let start: UInt64 = latest.logs[id: finding.log]?.offsets.lowerBound ?? 0
      let removed: DeletionVector = finding.removals(from: start)
      (change.removed, change.compaction) = (removed.encoded, finding.state)
      change.compaction?.time = time
      if let state = finding.state, !state.spared.isEmpty, state.sparedSince == 0 {
        change.compaction?.sparedSince = time
      }
      if finding.tombstoneEnd > 0, let log = latest.logs[id: finding.log] {
        let mark: TombstoneMark = TombstoneMark(
          end: finding.tombstoneEnd, index: latest.tail.nextIndex, time: time)
        change.compaction?.add(mark, retention: log.tombstoneRetention)
      }
      status.removedRecords += removed.count
      status.passes += finding.state == nil ? 0 : 1
      changes.append(change)
    }
    // Beside other writes, compaction takes a quarter of the time.
    timer.next =
      now + (isUrgent || latest.position.index == lastIndex ? 0 : min(3 * took, Self.maxPause))
    lastIndex = latest.position.index + (changes.isEmpty ? 0 : 1)
    if !changes.isEmpty { awaited = lastIndex }
    if let last = result.delays {
      (round, timer.next, delays, status.limitedLogs) = (nil, .never, last, last.limitedLogs)
      status.holds = result.holds
    }
    return changes
  }

  /// Reports a step's failures. One damaged file may fail many logs, so only the first is reported.
  private mutating func report(_ result: CompactionResult) -> [MaintenanceStep] {
    var steps: [MaintenanceStep] = []
    for (log, error) in result.failures {
      switch error {
      // Retention has overtaken the pass, or the records are being fetched.
      case .offsetTruncated, .incomplete, .closed: continue
      default: status.failures += 1
      }
      guard steps.isEmpty else { continue }
      steps.append(.report(.compactionFailed(log: log, error)))
      if error.damagedSegment != nil { steps.append(.repair(error)) }
    }
    return steps
  }

  /// The logs that clients have deleted, configured or protected meanwhile.
  private func outdated(
    _ findings: [CompactionResult.Finding], _ basis: RetentionBasis, _ latest: ReplicatedState
  ) -> Set<UInt64> {
    var (ids, trims): (Set<UInt64>, [LogTrim]) = ([], [])
    for finding in findings {
      if latest.logs[id: finding.log]?.settings != finding.settings {
        ids.insert(finding.log)
      } else if finding.removedEnd > 0,
        finding.settings.retainsForCursors(orElse: basis.defaults.retainsForCursors)
      {
        // What would stop retention from deleting these records also stops their removal.
        var change: LogChange = LogChange(of: finding.log)
        change.start = NamedLogStart(roughly: finding.removedEnd)
        trims.append(LogTrim(change: change, settings: finding.settings, lastUse: nil))
      }
    }
    guard !trims.isEmpty else { return ids }
    let valid: [LogChange] = basis.confirm(nil, trims, in: latest).changes
    return ids.union(trims.map(\.change.log)).subtracting(valid.map(\.log))
  }
}

extension CompactionState {
  private static let maxMarks: Int = 6

  /// A mark may replace the last one, whose tombstones then stay longer: by half the retention at most, unless they are held.
  mutating func add(_ mark: TombstoneMark, retention: UInt64) {
    if let earlier = tombstones.dropLast().last?.time,
      tombstones.count >= Self.maxMarks || mark.time - min(mark.time, earlier) < retention / 2
    {
      tombstones.removeLast()
    }
    tombstones.append(mark)
  }
}
