import ClusterProtocol
package import CommitLog
import DiskPlanner
import LogState
import Mutants
package import Raft

/// Routes the events about packing (rule 48) to `PackingSchedule` and `PackFetcher`.
extension Replica {
  /// Whether this server lacks records that the cluster has.
  package var isIncomplete: Bool {
    packing.needsRepair(firstIndex: core.log.firstIndex) || awaitsPacks
  }

  /// Whether this server counts as down in decisions about members.
  package var mayBeIncomplete: Bool { isIncomplete || packing.mayLackRecords }

  /// Whether a snapshot waits for packed records. No entries arrive meanwhile.
  package var awaitsPacks: Bool { snapshotReceiver.postponedPosition != nil }

  /// Whether no other server has sent what this one lacks when it last asked.
  package var isFetchStalled: Bool { fetcher.isStalled }

  /// Missing records that no server has sent.
  package var lostRecords: LostRecords? {
    if case .lost(let records) = packing.gapContent { records } else { nil }
  }

  /// Why this server cannot tell yet which records are missing.
  package var lossDoubt: String? {
    guard case .unknown(let error) = packing.gapContent else { return nil }
    return error == .needsStore ? "it is searching the bucket" : error.description
  }

  /// Whether this server needs more free space to store what it lacks.
  package var fetchAwaitsSpace: Bool { packing.awaitsSpace }

  /// How much more free space cleaning needs, because the reserve is incomplete or cannot be written. Fetching has `fetchAwaitsSpace`.
  package var spaceForPacking: UInt64? {
    guard case .diskFull = packing.failure, !isIncomplete else { return packing.lackingBytes }
    return max(engine.segmentBytes.oldest, UInt64(engine.options.segmentBytes))
  }

  /// What cleaning does or waits for, as of an applied entry; nil before the first run.
  package var cleaning: (text: String, index: UInt64)? {
    guard let (plan, index) = packing.planned else { return nil }
    let awaitsUpload: Bool = plan == .wait(.nothing) && bucket?.awaitedIndex ?? 0 > 0
    return ((awaitsUpload ? .wait(.upload) : plan).description, index)
  }

  private var pressure: CleaningPressure {
    if case .diskFull = packing.failure ?? diskFullError { return .full }
    return snapshotAwaitsSpace ? .full : budget.pressure
  }

  /// What is live as of the last committed state that this server knows.
  package func liveness(at now: Instant) -> Liveness {
    liveness(of: ahead.state ?? applied, ahead: ahead.index, at: now)
  }

  private func liveness(of state: ReplicatedState, ahead: UInt64?, at now: Instant) -> Liveness {
    Liveness(
      of: state, applied: committedIndex, ahead: ahead,
      now: time(at: now).map { max($0, wallClock) },
      sorts: state.featureLevel >= FeatureLevel.sortedPacks)
  }

  private var mayCompress: Bool {
    settings.packs && applied.featureLevel >= FeatureLevel.sortedPacks
  }

  var mayPack: Bool {
    guard settings.packs, applied.featureLevel >= FeatureLevel.packs else { return false }
    // The default log alone dies segment by segment. Only its open segment and the entries of commands are left to free.
    return applied.logs.wasUsed || engine.lastPacked > 0
      || applied.featureLevel >= FeatureLevel.segmentPacks && pressure == .full
  }

  /// Whether nothing can be stored until a restart.
  private var hasFailedLog: Bool { diskFailure?.isOfLaterVersion == false }

  /// Lets a run follow, if packing concerns this server. Called after each retention run.
  package func packSoon() {
    guard
      mayPack || mayCompress && settings.packAfter != nil || engine.lastPacked > 0
        || packing.mayLackRecords || evicts
    else { return }
    packing.runAfterPause(at: now)
  }

  /// Replaces the segment with the damaged entry `index` by a pack from another server, which has packed its copy.
  package func replaceByPack(_ index: UInt64) {
    packing.replaceSegment(endingAt: engine.segmentEnds.first { $0 >= index } ?? 0, at: now)
  }

  /// Whether a follower lacks the room for its snapshot, or the entry after that has been removed. No segments are kept for it then:
  /// they would stay at their limit, so that one new segment would make its next snapshot too old as well.
  private func needsAnotherSnapshot(_ node: NodeID) -> Bool {
    snapshotInProgress(to: node).map {
      $0.position.index + 1 < engine.firstIndex || $0.cost > room(of: node)
    } ?? false
  }

  /// The last entry for which a snapshot needs packs; 0 if none does. Those fetched for a refused one are kept for the next.
  private var snapshotGoal: UInt64 {
    if let position = snapshotReceiver.postponedPosition { return position.index }
    guard snapshotAwaitsSpace, let index = snapshotReceiver.refusedPosition?.index else { return 0 }
    return engine.lastPacked >= index ? index : 0
  }

  func diskTerms(at now: Instant) -> DiskTerms {
    let served: [FollowerStatus] = core.followers.filter {
      now.since($0.lastHeard) < settings.raft.electionTimeout.lowerBound
        && !needsAnotherSnapshot($0.node)
    }
    var terms = DiskTerms(segmentBytes: UInt64(settings.log.segmentBytes))
    (terms.mayPack, terms.mayCompress) = (mayPack, mayCompress)
    terms.mayLink = applied.featureLevel >= FeatureLevel.segmentPacks
    (terms.pressure, terms.lastEvictable) = (pressure, lastEvictable)
    (terms.applied, terms.ahead) = (committedIndex, ahead.index)
    (terms.goal, terms.damaged) = (max(packing.damaged, snapshotGoal), packing.damaged)
    terms.needed = served.map { $0.match + 1 }.min() ?? .max
    terms.leastGainOfRoll = min(terms.segmentBytes / 2, (budget.last?.plan.allowance ?? .max) / 4)
    return terms
  }

  /// The input of a packing run that starts now.
  package func packingRun(at now: Instant, fetched: Pieces? = nil) -> PackingRun {
    let isRash: Bool =
      Mutant.packsByUncommitted.isOn
      || Mutant.packsByUncommittedRemovals.isOn
        && latest.logs.vectorBytes != applied.logs.vectorBytes
    let clock: UInt64 = wallClock
    return PackingRun(
      liveness: liveness(
        of: isRash ? latest : ahead.state ?? applied, ahead: ahead.index, at: now),
      began: now, terms: diskTerms(at: now),
      compressBefore: mayCompress ? clock - min(clock, settings.packAfter ?? .max) : 0,
      knowsDeletions: mayFetch && knowsDeletions,
      isAlone: latest.members.count == 1 && core.role == .leader && core.hasCommittedInTerm,
      isStalled: fetcher.hasAskedAllInVain(members: latest.members.count),
      fetched: fetched,
      applied: ahead.state?.featureLevel == applied.featureLevel
        ? liveness(of: applied, ahead: nil, at: now) : nil)
  }

  func startPacking() {
    guard now >= packing.due else { return }
    guard !hasFailedLog else { return packing.cancel() }
    if let position = snapshotReceiver.postponedPosition, !core.needsSnapshot(position) {
      snapshotReceiver.forget()
    }
    packing.begin(at: now)
    var run: PackingRun = packingRun(at: now, fetched: fetcher.takeForRun())
    run.change = bucket?.takeForRun()
    run.skip = dueSkip(isStalled: run.isStalled)
    effects.append(.pack(run))
  }

  /// Handles the result of the effect `pack`.
  package func packed(_ result: PackingResult, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      if let removed = result.removed {
        perform(core.handle(.compacted(through: removed.through), at: self.now))
        effects.append(.packed(through: removed.through, bytes: removed.bytes))
      }
      if case .poisoned(let why) = result.failure { fence(.poisoned(why: why)) }
      emit(packing.note(failure: result.failure))
      guard !hasFailedLog else { return packing.abandon() }
      checkMissingRecords()
      packing.end(
        result, isUrgent: pressure != .none || awaitsPacks, firstIndex: engine.firstIndex,
        at: self.now)
      // A run also notes the commit index, on which it depends whether fetched packs may be read.
      if (try? engine.checkPacksReadable()) == nil { packing.retry(after: self.now) }
      let faults = engine.packFaults
      emit(packing.note(firstFault: faults.first?.indexes))
      emit(fetcher.request(after: result, members: latest.members.map(\.id), leader: core.leader))
      if let isMade = result.hasMadeChange { bucket?.packed(hasChanged: isMade, at: self.now) }
      if let wanted = result.wanted { repairFromBucket(wanted.lowerBound) }
      if result.hasMadeChange == true { startBucketJobs() }
      continueSnapshot()
      if faults.contains(where: \.isGap) { yieldLeadership() }
    }
  }

  /// Handles the answer to the effect `fetch`; nil if there is none.
  package func fetched(_ pieces: Pieces?, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      fetcher.answered(pieces)
      if pieces == nil { packing.retry(after: self.now) } else { packing.runNow(self.now) }
    }
  }

  /// Lets a complete voter lead in place of this one.
  private func yieldLeadership() {
    guard core.role == .leader,
      let successor = core.membership.voters.first(where: mayTakeOver)
    else { return }
    perform(core.handle(.transfer(to: successor), at: now))
  }
}
