import ClusterProtocol
import CommitLog
import DiskPlanner
package import LogState
import Maintenance
import Mutants
package import Raft

/// What a cluster does about a server without space (rule 39).
///
/// 1. A full leader hands over, if a majority has room without it.
/// 2. A follower gets entries until its room is used up. Then it is held back: it stays ready, serves what it has, and keeps its
///    reserve for cleaning. It learns of deletions, erasures and revocations from the leader's state (`StateAhead`), frees what is deleted
///    there, and catches up once it has room.
/// 3. If commits need a follower that is held back, its reserve pays for the few entries that it lacks.
/// 4. A follower that lacks more, or whose reserve is used up, cannot catch up, and nothing relies on it. If no majority is left
///    without such followers, the leader refuses all changes, and says what helps.
///
/// The servers that have stored the last committed entry lack nothing. So while all servers run, only a used-up reserve stops a
/// deletion.
extension Replica {
  // MARK: The leader

  /// Whether a follower is sent entries.
  func maySend(to node: NodeID) -> Bool {
    if space.cluster.hasRoomLeft(node) { return true }
    return (space.cluster.lacksRoomToCommit || isCommitSlow) && core.membership.isVoter(node)
      && !core.isProbing(node) && !isTooFarBehind(node)
  }

  /// Whether an entry that may use the reserve of a full follower has waited long for a commit.
  private var isCommitSlow: Bool {
    commitWatch.waited(at: now) > settings.raft.electionTimeout.upperBound
      && states.pending.contains {
        ![.data, .parts, .cursors, .groups, .producers].contains($0.header.kind)
          || $0.endedLogs != nil
      }
  }

  /// Whether a follower lacks more committed entries than its reserve may take. False while that is unknown.
  private func isTooFarBehind(_ node: NodeID) -> Bool {
    guard let report = space.cluster.report(of: node), !core.isProbing(node),
      let match = core.followers.first(where: { $0.node == node })?.match, match < core.commit
    else { return false }
    guard let lacking = engine.bytes(after: match) else { return true }
    let uncommitted: UInt64 = min(lacking, engine.bytes(after: core.commit) ?? 0)
    return lacking - uncommitted > report.room.commands + report.window / 2
  }

  func cannotCatchUp(_ node: NodeID) -> Bool {
    guard core.role == .leader, let report = space.cluster.report(of: node) else { return false }
    if Mutant.reliesOnFullFollower.isOn { return false }
    return report.isBlocked || report.room.records == 0 && isTooFarBehind(node)
  }

  /// Whether this leader cannot commit an entry without a follower that cannot catch up.
  var lacksMajorityWithSpace: Bool {
    space.cluster.needsFullVoter && spaceShortage != nil && !Mutant.deletionAwaitsFullFollower.isOn
  }

  /// The causes of `lacksMajorityWithSpace`, and the steps that help; nil if it is false.
  package var spaceShortage: String? {
    space.cluster.needsFullVoter ? spaceShortage(among: latest.members) : nil
  }

  func spaceShortage(among members: [Member]) -> String? {
    let voters: [Member] = members.filter { !$0.isLearner }
    let others: [Member] = voters.filter { $0.id != id }
    let silent: [String] = others.filter { space.cluster.isSilent($0.id) }.map(\.name)
    let full: [String] = others.filter { !space.cluster.isSilent($0.id) && cannotCatchUp($0.id) }
      .map(\.name)
    guard !full.isEmpty, 2 * (silent.count + full.count) >= voters.count else { return nil }
    let cause: String = "\(full.joined(separator: " and ")) cannot catch up for lack of disk space"
    let enlarge: String =
      "enlarge the disk of \(full.joined(separator: " or ")), or free space there outside the data folder"
    guard !silent.isEmpty else { return "\(cause), so no majority can store a change: \(enlarge)" }
    return
      "\(cause), and \(silent.joined(separator: " and ")) \(silent.count == 1 ? "does" : "do") not answer, so no majority "
      + "can store a change: start \(silent.joined(separator: " or ")); or \(enlarge); or else use \"distlogd recover\", "
      + "as for a lost majority"
  }

  // MARK: This server

  /// Whether this follower may be unable to get entries, or its snapshot, for lack of space.
  package var isHeldBack: Bool {
    core.role != .leader
      && (room.commands == 0 || snapshotAwaitsSpace
        || snapshotReceiver.postponedPosition != nil && maintenance.packing.awaitsSpace)
  }

  /// Whether this server needs a snapshot for which its disk was too full.
  package var snapshotAwaitsSpace: Bool {
    snapshotReceiver.refusedPosition.map { core.needsSnapshot($0) } ?? false
  }

  /// The newest committed users and rules that this server knows. So a revocation reaches a follower that has no room for it.
  package var access: AccessTable { ahead.state?.access ?? states.applied.access }

  /// What readers may see, if this follower has no room for an erasure; otherwise nil, and they see `applied`.
  package var stateWithoutErased: ReplicatedState? {
    guard ahead.index != nil, let later = ahead.state, states.applied.lacksErasures(of: later)
    else { return nil }
    var state: ReplicatedState = states.applied
    state.hideErasures(of: later)
    return state
  }

  /// As in `access`, which is slow to copy.
  package var accessRevision: UInt64 {
    ahead.index == nil ? states.applied.access.revision : access.revision
  }

  var spaceReport: SpaceReport {
    var report: SpaceReport = space.report(isBlocked: diskQueue.isBlocked, isExhausted: isExhausted)
    if snapshotAwaitsSpace { report.isBlocked = true }
    // With named logs, a packing run follows each retention run. An old result must not cost another consumer its records.
    if report.isExhausted, applied.logs.wasUsed, space.cleaningLags(at: now) {
      report.isExhausted = false
    }
    return report
  }

  /// As in `SpaceLedger`. Too slow for every turn.
  var hasHolds: Bool {
    let (state, defaults): (ReplicatedState, RetentionDefaults) = (applied, retention)
    guard !defaults.retainsWhenFull, !maintenance.evicts(at: state.featureLevel) else {
      return false
    }
    if defaults.retainsForCursors || state.settings.retainForCursors > 0 { return true }
    // Many logs are searched only when the answer matters.
    if state.logs.count > 1_000, !space.isLowAnywhere { return true }
    func holds(_ log: NamedLog) -> Bool { !log.belongsToQueue && log.settings.retainForCursors > 0 }
    return defaults.bytes > 0 || defaults.age > 0
      ? state.logs.all.contains(where: holds) : state.logs.limited.contains(where: holds)
  }

  /// As in `SpaceReport`.
  var isExhausted: Bool {
    (diskQueue.isBlocked || space.ledger.isScarce)
      && maintenance.isExhausted(facts(at: now))
  }

  /// Called at the end of each turn.
  func checkFullDisk() {
    if diskQueue.isBlocked { dropNeedlessWrites() }
    if space.wasScarce != space.ledger.isScarce {
      space.wasScarce.toggle()
      // Cleaning has to do what it can before cursors lose their hold.
      if space.wasScarce { packSoon() }
    }
    // Cleaning comes first: it needs the reserve for this server's own state.
    if case let index = ahead.index, index != space.plannedAhead,
      index == nil || maintenance.packing.awaitsSpace || maintenance.isExhausted(facts(at: now))
    {
      space.plannedAhead = index
      if !Mutant.reserveKeepsDeletedState.isOn { disk.meter.planAhead(for: ahead.state) }
    }
    if core.role == .leader {
      if !room.takes(records: waitingBytes) { handOver() }
    } else if isHeldBack || maintenance.packing.awaitsSpace {
      askForDeletions()
    }
  }

  /// Drops entries that wait for space once the others have committed them. They would take all that cleaning frees, the
  /// reserve's share too, and keep a snapshot waiting.
  private func dropNeedlessWrites() {
    guard ahead.index ?? 0 >= core.log.lastIndex, core.canForgetUnwritten, diskQueue.mayDropEntries,
      let last = space.ledger.last, last.free < last.plan.full
    else { return }
    diskQueue.dropEntries()
    diskQueue.forgetError()
    perform(core.handle(.writesDropped, at: now))
    forgetEntries(from: core.durable + 1)
  }

  private func handOver() {
    guard core.canPropose else { return }
    guard !Mutant.fullLeaderStays.isOn || !diskQueue.isBlocked else { return }
    // It could not serve what it has acknowledged.
    let isStuck: Bool = diskQueue.isBlocked && hasUnwrittenAnswers
    let step: SpaceControl.HandOver? =
      isStuck
      ? .stepDown
      : space.handOver(
        nextBytes: waitingBytes, isBlocked: diskQueue.isBlocked, isExhausted: isExhausted, at: now,
        hasCaughtUp: mayTakeOver)
    switch step {
    case nil: break
    case .stepDown:
      for isStalled in [true, diskQueue.isStalled] {
        perform(core.handle(.diskStalled(isStalled), at: now))
      }
    case .transfer(let successor): perform(core.handle(.transfer(to: successor), at: now))
    }
  }

  private func askForDeletions() {
    guard let leader = core.leader, !Mutant.fullFollowerWaits.isOn, ahead.ask(at: now) else {
      return
    }
    let known = max(committedIndex, ahead.index ?? 0)
    effects.append(
      .askForState(
        StateRequest(engine.identity, firstIndex: known + 1, lastIndex: .max), from: leader))
  }

  /// Handles the answer to the effect `askForState`; nil if there is none.
  package func learned(_ state: ReplicatedState?, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      ahead.answered(state, pause: settings.raft.electionTimeout.lowerBound, at: self.now)
      ahead.applied(through: committedIndex)
      guard state != nil else { return }
      maintenance.retainNow(self.now)
      guard let later = ahead.state, applied.lacksErasures(of: later) else { return }
      states.reviseTables()
      effects.append(.committed(index: committedIndex, end: committedEnd))
    }
  }
}

/// A state that the leader has committed, and that a follower has no room to reach by entries. The follower frees what is
/// deleted in it, and then catches up.
struct StateAhead {
  private(set) var state: ReplicatedState? { didSet { index = state?.position.index } }
  /// The last entry of `state`, which is slow to copy.
  private(set) var index: UInt64?
  private var asked: Instant?
  private var next = Instant.zero

  /// Returns whether to ask the leader now.
  mutating func ask(at now: Instant) -> Bool {
    guard asked == nil, now >= next else { return false }
    asked = now
    return true
  }

  /// - Parameter pause: the least time until the next request. A large state takes at most a tenth of the leader's time.
  mutating func answered(_ new: ReplicatedState?, pause: UInt64, at now: Instant) {
    next = now + max(pause, new == nil ? 0 : min(30 * pause, 10 * now.since(asked ?? now)))
    asked = nil
    if let new, new.position.index > index ?? 0 { state = new }
  }

  mutating func applied(through index: UInt64) {
    if self.index ?? .max <= index { state = nil }
  }
}
