package import ClusterProtocol
import LogState
import Mutants
package import Raft
package import CommitLog

/// Routes the events about retention to `RetentionSchedule`, and appends what its runs find.
extension Replica {
  /// The input of a retention run that starts now.
  package func retentionRun(at now: Instant) -> RetentionRun {
    let basis = RetentionBasis(
      settings: applied.settings, firstNeeded: applied.firstNeeded,
      groups: GroupHolds(applied.groups), members: MemberHolds(applied))
    var start = applied.start
    if core.role != .leader, let later = ahead.state?.start {
      (start.offset, start.index, start.cause) = (
        min(later.offset, committedEnd), later.index, later.cause
      )
    }
    if Mutant.dropsWhenFull.isOn, room.records == 0 { start.index = committedIndex }
    let grantsGraces: Bool =
      applied.featureLevel >= FeatureLevel.retentionGraces && admitsNextWrite
      && !Mutant.retentionPassesOpen.isOn
    return RetentionRun(
      start: start, applied: applied.tail.nextIndex - 1,
      mayPropose: core.role == .leader && core.hasCommittedInTerm && !diskQueue.isBlocked,
      // With eviction, only a bucket that fails keeps the disks full.
      bytesToRelease: evicts ? 0 : space.bytesToRelease(at: now),
      now: time(at: now), end: committedEnd, settings: applied.settings, logs: applied.logs,
      firstNeeded: basis.firstNeeded, retainsForCursors: settings.retainsForCursors,
      maxBytesForCursors: settings.maxBytesForCursors, basis: basis, ages: retention.ages,
      earlier: retention.lastState,
      mayExpireIdleLogs: retention.mayExpireIdleLogs(at: now),
      packs: mayPack && packing.failure?.isRetryable != false,
      mayLackRecords: packing.mayLackRecords,
      began: now, wallClock: wallClock,
      deletions: applied.featureLevel >= FeatureLevel.lateDeletedEnds ? applied.deletions : nil,
      defaultGrace: grantsGraces ? settings.heldBackGrace : nil)
  }

  /// Whether retention keeps records that a cursor has not passed yet. Any thread.
  package func retainsForCursors(_ log: LogSettings) -> Bool {
    log.retainsForCursors(orElse: settings.retainsForCursors)
  }

  func startRetention() {
    guard now >= retention.due else { return }
    retention.begin(
      applied, writableTerm: core.canPropose && admitsNextWrite ? core.hard.term : nil, at: now)
    let run: RetentionRun = retentionRun(at: now)
    effects.append(.applyRetention(run))
    offerCompaction(run)
    space.retentionBegan(at: now)
    retention.remember(applied)
  }

  /// Handles the result of a retention run.
  package func retentionDone(
    _ result: Result<RetentionResult, CommitLogError>, at now: Instant
  ) -> [ReplicaEffect] {
    within(now) {
      switch result {
      case .success(.removed(_, let last)):
        perform(core.handle(.compacted(through: last), at: self.now))
      case .success(let found): proposeStarts(of: found)
      case .failure(.poisoned(let why)): fence(.poisoned(why: why))
      case .failure: break
      }
      checkMissingRecords()
      packSoon()
      startBucketJobs()
      effects += retention.end(result, at: self.now)
    }
  }

  /// Appends what a run has found, as far as it still applies.
  func proposeStarts(of result: RetentionResult) {
    guard case .moveStarts(let start, let trims, let basis) = result, core.canPropose,
      !diskQueue.isBlocked
    else { return }
    let valid: (start: LogStart?, changes: [LogChange]) = basis.confirm(
      start, trims, in: latest, retainsForCursors: settings.retainsForCursors)
    if let start = valid.start { proposeStart(start) }
    if !valid.changes.isEmpty { propose(.logs, LogChanges(valid.changes)) }
  }

  /// Appends an entry that moves the default log's start, unless it would change nothing. Entries that a named log needs
  /// stay, as judged by committed starts only.
  func proposeStart(_ start: LogStart) {
    var start = start
    if !Mutant.removesWhatOtherLogsNeed.isOn {
      start.index = min(start.index, applied.logs.lastUnneeded)
    }
    if latest.isChanged(by: start) || Mutant.logStartMovesBack.isOn {
      propose(.logStart, start)
    }
  }
}
