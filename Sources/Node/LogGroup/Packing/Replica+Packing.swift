import ClusterProtocol
package import CommitLog
import LogState
package import Raft

/// Schedules packing runs, and the requests for what they want from other servers. One of each at a time.
struct PackingSchedule {
  /// Pause after a failed request, or a failed run, in nanoseconds.
  static let retryDelay: UInt64 = 200_000_000

  /// When the next run is due, if none is running.
  var next = Instant.never
  /// The end of the pause after the last run.
  var pauseEnd = Instant.zero
  /// When the current run began; nil if none is running.
  var began: Instant?
  var isFetching = false
  var fetched: Pieces?
  /// Whether the current run has got an answer to store.
  var isStoring = false
  /// Number of requests that have failed; selects the server to ask.
  var failures = 0
  /// Number of those since the last that has succeeded.
  var failuresInARow = 0
  /// As in the result of the last run.
  var lost: LostRecords?
  /// The failure of the last run.
  var failure: CommitLogError?
  /// The leader's snapshot, which is installed when the live records before it are here.
  var snapshot: StateSnapshot?
  /// The last entry of a damaged segment that the other servers have packed.
  var damaged: UInt64 = 0
  /// Whether a pack is missing or damaged.
  var hasFaults = false
  /// As in `ReplicaDisk.lacksRecords`. The server counts as down, but raises no alarm.
  var mayLackRecords = false
  /// Whether the last run has found nothing to free on a full disk.
  var isExhausted = false
  /// As in the result of the last run.
  var lackingBytes: UInt64?
  /// On the leader: the followers that have reported themselves as incomplete.
  var incomplete: Set<NodeID> = []

  var due: Instant { began == nil ? next : .never }
}

/// Packing, and fetching packed records from other servers (rule 48).
extension Replica {
  /// Whether this server lacks records that the cluster has.
  package var isIncomplete: Bool {
    packing.hasFaults || packing.snapshot != nil || packing.damaged >= core.log.firstIndex
  }

  /// Whether this server counts as down in decisions about members.
  package var mayBeIncomplete: Bool { isIncomplete || packing.mayLackRecords }

  /// Whether a snapshot waits for packed records. No entries arrive meanwhile.
  package var awaitsPacks: Bool { packing.snapshot != nil }

  /// Whether no other server has sent what this one lacks when it last asked.
  package var isFetchStalled: Bool { packing.failuresInARow > 0 }

  /// Missing records that no server has sent.
  package var lostRecords: LostRecords? { packing.lost }

  /// Whether this server needs more free space to store what it lacks.
  package var fetchAwaitsSpace: Bool {
    packing.failure?.isRetryable == true
  }

  /// How much more free space cleaning needs, because the reserve is incomplete or cannot be written. Fetching has `fetchAwaitsSpace`.
  package var spaceForPacking: UInt64? {
    guard case .diskFull = packing.failure, !isIncomplete else { return packing.lackingBytes }
    return max(engine.segmentBytes.oldest, UInt64(engine.options.segmentBytes))
  }

  private var pressure: CleaningPressure {
    if case .diskFull = packing.failure ?? diskFullError { .full } else { budget.pressure }
  }

  func isIncomplete(_ node: NodeID) -> Bool {
    guard core.mutant != .incompleteCountsAsUp else { return false }
    return node == id
      ? mayBeIncomplete : packing.incomplete.contains(node) || core.snapshotSession(of: node) != nil
  }

  /// What is live as of the last committed state that this server knows.
  package func liveness(at now: Instant) -> Liveness {
    liveness(of: ahead.state ?? applied, at: now)
  }

  private func liveness(of state: ReplicatedState, at now: Instant) -> Liveness {
    Liveness(
      index: committedIndex, asOfIndex: ahead.state?.position.index ?? committedIndex,
      lastRemovable: state.start.index, logs: state.logs,
      offsets: min(state.start.offset, state.tail.nextOffset)..<state.tail.nextOffset,
      now: time(at: now).map { max($0, wallClock) })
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
    guard mayPack || engine.lastPacked > 0 || packing.mayLackRecords else { return }
    packing.next = min(packing.next, max(now, packing.pauseEnd))
  }

  /// Replaces the segment with the damaged entry `index` by a pack from another server, which has packed its copy.
  package func replaceByPack(_ index: UInt64) {
    packing.damaged = max(packing.damaged, engine.segmentEnds.first { $0 >= index } ?? 0)
    packing.next = now
  }

  /// The input of a packing run that starts now.
  package func packingRun(at now: Instant, fetched: Pieces? = nil) -> PackingRun {
    let heard = core.followers.filter {
      now.since($0.lastHeard) < settings.raft.electionTimeout.lowerBound
    }
    return PackingRun(
      liveness: liveness(
        of: core.mutant == .packsByUncommitted ? latest : ahead.state ?? applied, at: now),
      began: now, mayPack: mayPack,
      mayKeepSegments: applied.featureLevel >= FeatureLevel.segmentPacks,
      knowsDeletions: mayFetch && knowsDeletions,
      isAlone: latest.members.count == 1 && core.role == .leader && core.hasCommittedInTerm,
      goal: max(packing.damaged, packing.snapshot?.position.index ?? 0),
      damaged: packing.damaged, pressure: pressure,
      leastGainOfRoll: min(
        UInt64(settings.log.segmentBytes) / 2, (budget.last?.plan.allowance ?? .max) / 4),
      needed: heard.map { $0.match + 1 }.min() ?? .max,
      isStalled: packing.failuresInARow >= max(1, latest.members.count - 1),
      fetched: fetched)
  }

  func startPacking() {
    guard now >= packing.due else { return }
    guard !hasFailedLog else { return packing.next = .never }
    if let snapshot = packing.snapshot, !core.needsSnapshot(snapshot.position) {
      packing.snapshot = nil
    }
    (packing.began, packing.next, packing.isStoring) = (now, .never, packing.fetched != nil)
    effects.append(.pack(packingRun(at: now, fetched: packing.fetched.take())))
  }

  /// Handles the result of the effect `pack`.
  package func packed(_ result: PackingResult, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      let took = self.now.since(packing.began.take() ?? self.now)
      let hasStored = packing.isStoring
      if let removed = result.removed {
        perform(core.handle(.compacted(through: removed.through), at: self.now))
        effects.append(.packed(through: removed.through, bytes: removed.bytes))
      }
      report(result.failure)
      guard !hasFailedLog else { return }
      if result.failure == .invalidPieces {
        (packing.failures, packing.failuresInARow) = (packing.failures + 1, 1)
      }
      packing.lost = result.lost
      packing.lackingBytes = result.goesOn ? nil : result.lackingBytes
      packing.isExhausted = !result.goesOn && result.failure == nil
      checkMissingRecords()
      // Packing takes at most half of the time, unless the space is needed or a snapshot waits.
      packing.pauseEnd = self.now + (pressure == .none && packing.snapshot == nil ? took : 0)
      if result.goesOn { packing.next = min(packing.next, packing.pauseEnd) }
      // A run also notes the commit index, on which it depends whether fetched packs may be read.
      if (try? engine.checkPacksReadable()) == nil
        || result.failure != nil && (result.wanted != nil || packing.damaged >= engine.firstIndex)
      {
        packing.next = min(packing.next, self.now + PackingSchedule.retryDelay)
      }
      let packs = engine.packs
      let before = packing.hasFaults
      packing.hasFaults = packs.contains { !$0.isSound }
      if packing.hasFaults != before {
        effects.append(.packFaults(packs.first { !$0.isSound }?.indexes))
      }
      if result.wanted == nil { packing.failuresInARow = 0 }
      // After a failure, the next request waits for the next run.
      if let wanted = result.wanted, result.failure == nil || !hasStored { fetch(wanted) }
      continueSnapshot()
      if packs.contains(where: \.isGap) { yieldLeadership() }
    }
  }

  private func report(_ failure: CommitLogError?) {
    defer { packing.failure = failure }
    switch failure {
    case nil, .incomplete: break
    case .poisoned(let why): fence(.poisoned(why: why))
    case let error? where error.damagedSegment != nil: effects.append(.damaged(error))
    case let error?: if error != packing.failure { effects.append(.packingFailed(error)) }
    }
  }

  private func fetch(_ indexes: ClosedRange<UInt64>) {
    guard !packing.isFetching, packing.fetched == nil else { return }
    // The leader may be unknown to this server's log, which is old. Followers are asked first: they have more time.
    var others = latest.members.map(\.id).filter { $0 != id && $0 != core.leader }
    if let leader = core.leader, leader != id { others.append(leader) }
    guard !others.isEmpty else { return packing.failuresInARow = 1 }
    packing.isFetching = true
    effects.append(.fetch(indexes, from: others[packing.failures % others.count]))
  }

  /// Handles the answer to the effect `fetch`; nil if there is none.
  package func fetched(_ pieces: Pieces?, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      (packing.isFetching, packing.fetched) = (false, pieces)
      packing.failuresInARow = pieces == nil ? packing.failuresInARow + 1 : 0
      if pieces == nil { packing.failures += 1 }
      packing.next = min(packing.next, self.now + (pieces == nil ? PackingSchedule.retryDelay : 0))
    }
  }

  /// Keeps a snapshot until the live records of the entries that it replaces are here.
  func postpone(_ snapshot: StateSnapshot) {
    packing.snapshot = snapshot
    packing.next = now
  }

  private func continueSnapshot() {
    guard let snapshot = packing.snapshot, core.needsSnapshot(snapshot.position) else { return }
    guard disk.hasPacks(through: snapshot.position.index), core.mayInstallSnapshot else {
      // Tells the leader that it need not send the snapshot again.
      let received = UInt64(snapshot.bytes.count)
      perform(
        core.handle(.snapshotChunkStored(session: snapshot.session, received: received), at: now))
      return packing.next = min(packing.next, now + PackingSchedule.retryDelay)
    }
    packing.snapshot = nil
    install(snapshot)
  }

  /// Lets a complete voter lead in place of this one.
  private func yieldLeadership() {
    guard core.role == .leader,
      let successor = core.membership.voters.first(where: { hasCaughtUp($0, at: now) })
    else { return }
    perform(core.handle(.transfer(to: successor), at: now))
  }
}
