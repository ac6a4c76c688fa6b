import ClusterProtocol
import CommitLog
import LogState
import Mutants

extension MaintenanceScheduler {
  /// The input of a retention run that starts now.
  package func retentionRun(_ facts: ReplicaFacts) -> RetentionRun {
    let applied: ReplicatedState = facts.applied
    let basis = RetentionBasis(
      settings: applied.settings, firstNeeded: applied.firstNeeded,
      groups: GroupHolds(applied.groups), members: MemberHolds(applied), defaults: facts.retention)
    var start = applied.start
    if !facts.isLeader, let later = facts.ahead?.start {
      (start.offset, start.index, start.cause) = (
        min(later.offset, applied.tail.nextOffset), later.index, later.cause
      )
    }
    if Mutant.dropsWhenFull.isOn, !facts.hasRoomForRecords { start.index = facts.appliedIndex }
    let grantsGraces: Bool =
      facts.has(FeatureLevel.retentionGraces) && facts.admitsNextWrite
      && !Mutant.retentionPassesOpen.isOn
    return RetentionRun(
      start: start, applied: facts.appliedIndex,
      mayPropose: facts.isLeader && facts.hasCommittedInTerm && !facts.isBlocked
        && !facts.awaitsRetention,
      // With eviction, only a bucket that fails keeps the disks full.
      bytesToRelease: evicts(at: applied.featureLevel) ? 0 : facts.bytesToRelease,
      now: facts.time, end: applied.tail.nextOffset, settings: applied.settings, logs: applied.logs,
      firstNeeded: basis.firstNeeded, basis: basis, ages: retention.ages,
      earlier: retention.lastState,
      mayExpireIdleLogs: retention.mayExpireIdleLogs(at: facts.now),
      mayLackRecords: packing.mayLackRecords, began: facts.now, wallClock: facts.wallClock,
      deletions: facts.has(FeatureLevel.lateDeletedEnds) ? applied.deletions : nil,
      defaultGrace: grantsGraces ? settings.heldBackGrace : nil,
      doubtedUntil: facts.doubtedUntil)
  }

  func startRetention(_ facts: ReplicaFacts) -> MaintenanceStep {
    let isWritable: Bool = facts.canPropose && facts.admitsNextWrite
    retention.begin(facts.applied, writableTerm: isWritable ? facts.term : nil, at: facts.now)
    let run: RetentionRun = retentionRun(facts)
    compaction.offer(run, facts)
    retention.remember(facts.applied)
    return .run(.retention(run))
  }

  /// Appends what a run has found, as far as it still applies.
  func entries(for result: RetentionResult, _ facts: ReplicaFacts) -> [MaintenanceStep] {
    guard case .moveStarts(let start, let trims, let basis) = result, facts.mayAppend,
      basis.defaults == facts.retention
    else {
      return []
    }
    let valid: (start: LogStart?, changes: [LogChange]) = basis.confirm(
      start, trims, in: facts.latest)
    var steps: [MaintenanceStep] = []
    if let start = valid.start { steps.append(.moveStart(start)) }
    if !valid.changes.isEmpty { steps.append(.trim(valid.changes)) }
    return steps
  }
}
