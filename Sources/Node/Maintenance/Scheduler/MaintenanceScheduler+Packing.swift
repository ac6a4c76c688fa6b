import ClusterProtocol
package import CommitLog
import DiskPlanner
import LogState
import Mutants
import Raft

/// Packing, and fetching packed records from other servers (rule 48).
extension MaintenanceScheduler {
  /// Whether packing can free no more space.
  package func isExhausted(_ facts: @autoclosure () -> ReplicaFacts) -> Bool {
    packing.isExhausted || !mayPack(facts())
  }

  /// How much more free space cleaning needs, because the reserve is incomplete or cannot be written.
  package func lackingBytes(isFetching: Bool) -> UInt64? {
    guard case .diskFull = packing.failure, !isFetching else { return packing.lackingBytes }
    return max(engine.segmentBytes.oldest, UInt64(engine.options.segmentBytes))
  }

  /// What cleaning does or waits for, as of an applied entry; nil before the first run.
  package var cleaning: (text: String, index: UInt64)? {
    guard let (plan, index) = packing.planned else { return nil }
    let awaitsUpload: Bool = plan == .wait(.nothing) && awaitedUpload > 0
    return ((awaitsUpload ? .wait(.upload) : plan).description, index)
  }

  private func pressure(_ facts: ReplicaFacts) -> CleaningPressure {
    if case .diskFull = packing.failure ?? facts.diskFullError { return .full }
    return facts.snapshotAwaitingSpace == nil ? facts.pressure : .full
  }

  private func mayCompress(_ facts: ReplicaFacts) -> Bool {
    settings.packs && facts.has(FeatureLevel.sortedPacks)
  }

  func mayPack(_ facts: ReplicaFacts) -> Bool {
    guard settings.packs, facts.has(FeatureLevel.packs) else { return false }
    // The default log alone dies segment by segment. Only its open segment and the entries of commands are left to free.
    return facts.applied.logs.wasUsed || engine.lastPacked > 0
      || facts.applied.erasures.lastSweep > 0 || engine.isMostlyCommands
      || facts.has(FeatureLevel.segmentPacks) && pressure(facts) == .full
  }

  /// Updates `PackingSchedule.mayLackRecords`. It is stored because this may visit all logs.
  func checkMissingRecords(_ facts: ReplicaFacts) {
    // The disk thread may have replaced the log already.
    guard !facts.isInstallingSnapshot else { return }
    packing.mayLackRecords = facts.mayFetch && executor.missing.lacksRecords(facts.liveness)
  }

  /// Lets a run follow, if packing concerns this server.
  func packSoon(_ facts: ReplicaFacts) {
    guard
      mayPack(facts) || mayCompress(facts) && settings.packAfter != nil || engine.lastPacked > 0
        || packing.mayLackRecords || evicts(at: facts.applied.featureLevel)
    else { return }
    packing.runAfterPause(at: facts.now)
  }

  /// The last entry for which a snapshot needs packs; 0 if none does. Those fetched for a refused one are kept for the next.
  private func snapshotGoal(_ facts: ReplicaFacts) -> UInt64 {
    if let position = facts.snapshotAwaitingPacks { return position.index }
    let index: UInt64 = facts.snapshotAwaitingSpace?.index ?? 0
    return engine.lastPacked >= index ? index : 0
  }

  func diskTerms(_ facts: ReplicaFacts) -> DiskTerms {
    var terms = DiskTerms(segmentBytes: UInt64(engine.options.segmentBytes))
    (terms.mayPack, terms.mayCompress) = (mayPack(facts), mayCompress(facts))
    terms.mayLink = facts.has(FeatureLevel.segmentPacks)
    (terms.pressure, terms.lastEvictable) = (pressure(facts), lastEvictable(facts))
    (terms.applied, terms.ahead) = (facts.appliedIndex, facts.ahead?.position.index)
    (terms.goal, terms.damaged) = (max(packing.damaged, snapshotGoal(facts)), packing.damaged)
    terms.needed = facts.neededByFollowers
    terms.sweep = executor.sweeper.target(in: facts.applied.erasures)
    terms.leastGainOfRoll = min(terms.segmentBytes / 2, (facts.allowance ?? .max) / 4)
    return terms
  }

  /// The input of a packing run that starts now.
  package func packingRun(_ facts: ReplicaFacts, fetched: Pieces? = nil) -> PackingRun {
    let isRash: Bool =
      Mutant.packsByUncommitted.isOn
      || Mutant.packsByUncommittedRemovals.isOn
        && facts.latest.logs.vectorBytes != facts.applied.logs.vectorBytes
    let (clock, members): (UInt64, Int) = (facts.wallClock, facts.latest.members.count)
    return PackingRun(
      liveness: isRash
        ? facts.liveness(of: facts.latest, ahead: facts.ahead?.position.index) : facts.liveness,
      began: facts.now, terms: diskTerms(facts),
      compressBefore: mayCompress(facts) ? clock - min(clock, settings.packAfter ?? .max) : 0,
      knowsDeletions: facts.mayFetch && facts.knowsDeletions,
      isAlone: members == 1 && facts.isLeader && facts.hasCommittedInTerm,
      isStalled: fetcher.hasAskedAllInVain(members: members), fetched: fetched,
      applied: facts.ahead?.featureLevel == facts.applied.featureLevel
        ? facts.liveness(of: facts.applied, ahead: nil) : nil,
      sweeps: facts.applied.erasures.sweeps.map(\.index), history: facts.applied.histories.current)
  }

  func startPacking(_ facts: ReplicaFacts) -> [MaintenanceStep] {
    packing.timer.next = .never
    guard !facts.hasFailedLog else { return [] }
    packing.timer.begin(at: facts.now)
    var run: PackingRun = packingRun(facts, fetched: fetcher.takeForRun())
    run.change = bucket?.takeForRun()
    run.skip = dueSkip(isStalled: run.isStalled, facts)
    return [.run(.packing(run))]
  }

  func endPacking(_ result: PackingResult, _ facts: ReplicaFacts) -> [MaintenanceStep] {
    var steps: [MaintenanceStep] = packing.note(failure: result.failure)
    guard !facts.hasFailedLog else {
      packing.timer.end(at: facts.now)
      return steps
    }
    checkMissingRecords(facts)
    packing.end(
      result, isUrgent: pressure(facts) != .none || facts.snapshotAwaitingPacks != nil,
      firstIndex: engine.firstIndex, at: facts.now)
    packing.isExhausted = !result.goesOn && result.failure == nil && pressure(facts) >= .high
    // A run also notes the commit index, on which it depends whether fetched packs may be read.
    if (try? engine.checkPacksReadable()) == nil { packing.retry(after: facts.now) }
    let faults = engine.packFaults
    steps += packing.note(firstFault: faults.first?.indexes)
    steps += fetcher.request(
      after: result, members: facts.latest.members.map(\.id), leader: facts.leader)
    if let isMade = result.hasMadeChange { bucket?.packed(hasChanged: isMade, at: facts.now) }
    if let wanted = result.wanted { repairFromBucket(wanted.lowerBound, facts) }
    if result.hasMadeChange == true { steps += startBucketJobs(facts) }
    return steps + [.resumeSnapshot] + (faults.contains(where: \.isGap) ? [.handOver] : [])
  }
}
