import ClusterProtocol
import CommitLog
package import LogState
package import Raft

/// A state that the leader has committed, and that a follower has no room to reach by entries. The follower frees what is
/// deleted in it, and then catches up.
struct StateAhead {
  private(set) var state: ReplicatedState?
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
    if let new, new.position.index > state?.position.index ?? 0 { state = new }
  }

  mutating func applied(through index: UInt64) {
    if state?.position.index ?? .max <= index { state = nil }
  }
}

/// Decisions about disk space (rule 39): what the leader admits and sends, and who leads.
extension Replica {
  /// Fills the reserve and measures the disk. Call before the first event.
  package func prepareSpace() {
    disk.refillReserve()
    measured(disk.measureSpace())
  }

  /// Takes the result of `ReplicaDisk.measureSpace`, which follows each run of retention and of packing.
  package func measured(_ space: SpaceMeasurement?) { budget.measured(space) }

  /// What this server may still store.
  package var room: Room { diskQueue.isBlocked ? .nothing : budget.room }

  /// Whether the leader may be holding back entries from this server.
  package var isHeldBack: Bool { core.role != .leader && room.commands == 0 }

  var spaceReport: SpaceReport {
    SpaceReport(
      room: room, window: budget.window, isExhausted: isExhausted, defaults: retentionDefaults,
      isBlocked: diskQueue.isBlocked)
  }

  private var isExhausted: Bool { room.records == 0 && (packing.isExhausted || !mayPack) }

  func note(_ report: SpaceReport?, from node: NodeID) {
    let ofOldVersion = SpaceReport(
      room: .unlimited, window: .max, isExhausted: false, defaults: retentionDefaults)
    let unconfirmed = min(budget.appended, appends.bytes(after: committedIndex))
    clusterSpace.heard(
      report ?? ofOldVersion, from: node, appended: budget.appended - unconfirmed, at: now)
    updateClusterSpace()
    if report?.defaults ?? retentionDefaults != retentionDefaults || !otherDefaults.isEmpty {
      compareDefaults()
    }
  }

  func updateClusterSpace() {
    clusterSpace.update(
      core.membership, isExhausted: isExhausted, timeout: settings.raft.electionTimeout.upperBound,
      at: now)
  }

  func compareDefaults() {
    otherDefaults = latest.members.filter {
      clusterSpace.hasOtherDefaults(than: retentionDefaults, $0.id)
    }.map(\.name)
  }

  // MARK: Admission

  /// Whether `fits` is true for this leader's disk, and for those of a majority.
  private func admits(_ fits: (Room) -> Bool) -> Bool {
    fits(room)
      && (clusterSpace.hasMajority(appended: budget.appended, where: fits)
        || core.mutant == .admitsByOwnDisk)
  }

  var admitsNextWrite: Bool {
    let bytes = appends.nextBytes
    return admits { $0.takes(records: bytes) }
  }

  /// Throws unless there is room for a command that frees nothing.
  func requireRoom() throws(CommandRefusal) {
    guard admits({ $0.commands > 0 }),
      !core.hasCommittedInTerm || !needsLaggingVoter({ $0.commands > 0 })
    else { throw .diskFull }
  }

  private func needsLaggingVoter(_ fits: (Room) -> Bool) -> Bool {
    core.mutant != .admitsByOwnDisk
      && clusterSpace.needsLaggingVoter(
        appended: budget.appended, isCurrent: { core.hasCommitted($0) }, where: fits)
  }

  var window: UInt64 { min(budget.window, clusterSpace.window) }

  /// Whether the next write has to wait: for the commit of earlier ones, or until a majority with room has caught up.
  var nextWriteWaits: Bool {
    let (waiting, bytes) = (appends.bytes(after: committedIndex), appends.nextBytes)
    return waiting > 0 && waiting + bytes > window || needsLaggingVoter { $0.takes(records: bytes) }
  }

  func maySend(to node: NodeID) -> Bool {
    clusterSpace.maySend(to: node, isCommitSlow: isDeletionSlow)
  }

  /// Whether an entry that may use the reserve has been waiting for its commit for long.
  private var isDeletionSlow: Bool {
    commitWait.map { now.since($0.since) } ?? 0 > settings.raft.electionTimeout.upperBound
      && pending.contains { ![.data, .parts, .cursors, .producers].contains($0.header.kind) }
  }

  // MARK: A full disk

  /// Called at the end of each turn.
  func checkSpace() {
    if core.role == .leader {
      if !room.takes(records: appends.nextBytes) { handOver() }
    } else if room.commands == 0 || packing.failure?.isRetryable == true {
      askForDeletions()
    }
  }

  /// Lets another server lead, if a majority has room without this one.
  private func handOver() {
    guard core.canPropose, now >= nextHandOver else { return }
    // With less, the successor would be full at once, too.
    let least = max(appends.nextBytes, budget.last?.plan.allowance ?? 0)
    let able = clusterSpace.successors(withRoomFor: least, appended: budget.appended)
    if diskQueue.isBlocked, clusterSpace.othersCanDelete {
      // The others cannot get the entries that wait for this disk, so none of them can catch up.
      for isStalled in [true, diskQueue.isStalled] {
        perform(core.handle(.diskStalled(isStalled), at: now))
      }
    } else if let successor = able.first(where: { hasCaughtUp($0, at: now) }) {
      // A transfer that fails must leave time for deletions.
      nextHandOver = now + 3 * settings.raft.electionTimeout.upperBound
      perform(core.handle(.transfer(to: successor), at: now))
    }
  }

  private func askForDeletions() {
    guard let leader = core.leader, core.mutant != .fullFollowerWaits, ahead.ask(at: now) else {
      return
    }
    let known = max(committedIndex, ahead.state?.position.index ?? 0)
    effects.append(
      .askForState(
        StateRequest(engine.identity, firstIndex: known + 1, lastIndex: .max), from: leader))
  }

  /// Handles the answer to the effect `askForState`; nil if there is none.
  package func learned(_ state: ReplicatedState?, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      ahead.answered(state, pause: settings.raft.electionTimeout.lowerBound, at: self.now)
      ahead.applied(through: committedIndex)
      if state != nil { retention.due = self.now }
    }
  }

  /// How many bytes retention should free although cursors hold them; 0 while they are kept.
  func bytesToRelease(at now: Instant) -> UInt64 {
    guard let delay = settings.holdsEndAfter, let since = clusterSpace.exhaustedSince,
      now.since(since) >= delay
    else { return 0 }
    return budget.last.map { $0.plan.resume - $0.plan.full } ?? UInt64(settings.log.segmentBytes)
  }
}

extension Replica.Settings {
  /// As in `SpaceReport`. The leader's defaults apply to all servers.
  var retentionDefaults: UInt32 {
    var numbers = LittleEndianWriter()
    for number in [
      log.retention.bytes, log.retention.age, retainsForCursors ? 1 : 0, maxBytesForCursors,
      holdsEndAfter ?? 0,
    ] {
      numbers.add(number)
    }
    return CRC32C.checksum(numbers.bytes)
  }
}

extension Message {
  var hasSpaceReport: Bool {
    switch self {
    case .heartbeatResponse, .voteResponse: true
    default: false
    }
  }
}
