import ClusterProtocol
import CommitLog
import LogState
package import Maintenance
import Mutants
package import Raft

/// Passes events and facts to `MaintenanceScheduler`, and carries out its steps.
extension Replica {
  package var catchUp: CatchUp {
    var fetch: FetchState {
      maintenance.fetchState(uploaded: ahead.state?.bucket.index ?? applied.bucket.index)
    }
    if snapshotReceiver.postponedPosition != nil { return .snapshot(fetch) }
    if maintenance.packing.needsRepair(firstIndex: core.log.firstIndex) { return .repair(fetch) }
    return maintenance.packing.mayLackRecords ? .unverified : .complete
  }

  /// Too slow for every turn.
  package func facts(at now: Instant) -> ReplicaFacts {
    var facts = ReplicaFacts(applied: applied, latest: latest, ahead: ahead.state, at: now)
    (facts.revision, facts.time, facts.wallClock) = (states.revision, time(at: now), wallClock)
    (facts.term, facts.leader, facts.isLeader) = (core.hard.term, core.leader, core.role == .leader)
    (facts.hasCommittedInTerm, facts.canPropose) = (core.hasCommittedInTerm, core.canPropose)
    facts.firstLeaderCommit = core.firstLeaderCommit
    facts.doubtedUntil = doubtedUntil(at: now)
    facts.neededByFollowers = firstNeededByFollowers(at: now)
    facts.isInstallingSnapshot = core.isInstalling
    facts.snapshotAwaitingPacks = snapshotReceiver.postponedPosition
    facts.snapshotAwaitingSpace = snapshotAwaitsSpace ? snapshotReceiver.refusedPosition : nil
    (facts.diskFailure, facts.diskFullError) = (diskFailure, diskFullError)
    (facts.isBlocked, facts.hasRoomForRecords) = (diskQueue.isBlocked, room.records > 0)
    facts.admitsNextWrite = admitsNextWrite
    (facts.pressure, facts.allowance) = (ledger.pressure, ledger.last?.plan.margin)
    facts.retention = retention
    facts.awaitsRetention = sharedRetention.awaitsReport(among: latest.members)
    facts.bytesToRelease = facts.retention.retainsWhenFull ? 0 : space.bytesToRelease(at: now)
    if Mutant.holdsEndEarly.isOn { facts.bytesToRelease = 1 }
    if Mutant.holdsNeverEnd.isOn { facts.bytesToRelease = 0 }
    // At most each second record begins a run.
    facts.recordsToCompact = most(upTo: settings.maintenance.compaction.stepRecords) {
      .removal(runs: ($0 + 1) / 2)
    }
    return facts
  }

  /// Handles the result of the effect `maintain`.
  package func finish(_ result: MaintenanceResult, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      space.jobEnded(result, at: self.now)
      maintain(.returned(result))
      maintain(.ended(result))
    }
  }

  /// Lets a packing run follow, if packing concerns this server.
  package func packSoon() { maintain(.packingWanted) }

  @inline(__always)
  func startMaintenance() {
    while let task = maintenance.dueTask(applied: committedIndex, at: now) {
      if task == .packing { forgetNeedlessSnapshot() }
      if task == .retention { watchStamps() }
      maintain(.due(task))
      if task == .retention {
        space.ledger.hasHolds = hasHolds
        space.ledger.notePause(at: now)
        space.retentionBegan(at: now)
      }
    }
  }

  @inline(never)
  func maintain(_ event: MaintenanceEvent) {
    let steps: [MaintenanceStep] = maintenance.handle(event, facts(at: now))
    for step in steps { perform(step) }
  }

  private func perform(_ step: MaintenanceStep) {
    switch step {
    case .run(let job): effects.append(.maintain(job))
    case .report(let notice): effects.append(.maintained(notice))
    case .repair(let error): effects.append(.damaged(error))
    case .answer(let id, let failure):
      effects.append(.resolved(id: id, failure.map { .refused(.disk($0)) } ?? .done))
    case .forgetEntries(let last): perform(core.handle(.compacted(through: last), at: now))
    case .fence(let error): fence(error)
    case .moveStart(let start): proposeStart(start)
    case .trim(let changes): propose(.logs, LogChanges(changes))
    case .compact(let changes):
      for change in changes { recentTerms.removals.add(compacted: change.removed, of: change.log) }
      propose(.logs, LogChanges(changes))
    case .resumeSnapshot: continueSnapshot()
    case .handOver: yieldLeadership()
    }
  }
}
