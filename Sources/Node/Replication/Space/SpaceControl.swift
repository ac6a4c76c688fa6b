import ClusterProtocol
import CommitLog
import LogState
import Maintenance
import Mutants
import Protobuf
import Raft

/// Decisions about disk space (rule 39): what the leader admits and sends, and who leads.
final class SpaceControl {
  enum HandOver: Equatable {
    /// The others cannot get the entries that wait for this disk, so none of them can catch up.
    case stepDown
    case transfer(to: NodeID)
  }

  var budget = SpaceBudget()
  /// The entry of the `StateAhead` for which the reserve is planned.
  var plannedAhead: UInt64?
  var cluster = ClusterSpace()
  /// What the commands that are admitted, but not yet in the log, may add to the state.
  private var queuedState: UInt64 = 0
  /// What compaction has taken of the space for deletions, less what has become free since.
  private var compactionDebt: UInt64 = 0
  /// Until then, this leader does not try again to hand over because its disk is full.
  private var nextHandOver = Instant.zero
  private let defaults: UInt32
  /// As in `SpaceReport`.
  private let retention: [RetentionDefaults]
  /// The longest election timeout, in nanoseconds.
  private let timeout: UInt64
  private let holdsEndAfter: UInt64?
  private let segmentBytes: UInt64

  init(_ settings: ReplicaSettings) {
    defaults = settings.retentionDigest
    retention = settings.retention == settings.standardRetention ? [] : [settings.retention]
    timeout = settings.raft.electionTimeout.upperBound
    holdsEndAfter = settings.holdsEndAfter
    segmentBytes = UInt64(settings.log.segmentBytes)
  }

  // MARK: This server's disk

  func measured(_ measurement: SpaceMeasurement?) {
    if let new = measurement?.free, let old = budget.last?.free, new > old {
      compactionDebt -= min(compactionDebt, new - old)
    }
    budget.measured(measurement)
    // Commands that have changed nothing are still counted.
    queuedState /= 2
  }

  /// Returns whether to measure again.
  func add(_ entry: PendingEntry, logs: Int) -> Bool {
    queuedState -= min(queuedState, StateGrowth.most(by: entry))
    return budget.add(entry, logs: logs)
  }

  func report(isBlocked: Bool, isExhausted: Bool) -> SpaceReport {
    SpaceReport(
      room: isBlocked ? .nothing : budget.room, window: budget.window, isExhausted: isExhausted,
      defaults: defaults, isBlocked: isBlocked, retention: retention)
  }

  // MARK: The other servers

  /// - Parameter uncommitted: bytes of entries that the report may not include yet.
  func heard(
    _ report: SpaceReport?, from node: NodeID, uncommitted: UInt64, at now: Instant
  ) {
    let ofOldVersion = SpaceReport(
      room: .unlimited, window: .max, isExhausted: false, defaults: defaults)
    cluster.heard(
      report ?? ofOldVersion, from: node,
      appended: budget.appended - min(budget.appended, uncommitted), at: now)
  }

  func update(_ membership: Membership, isExhausted: Bool, at now: Instant) {
    cluster.update(membership, isExhausted: isExhausted, timeout: timeout, at: now)
  }

  /// Whether this disk or that of a follower is low on space, by this server's thresholds.
  var isLowAnywhere: Bool { min(budget.room.records, cluster.leastRoom) <= budget.lowRoom }

  func roleChanged(at now: Instant) { cluster.roleChanged(at: now) }

  /// Whether an entry that may use the reserve of a full follower has waited long for a commit.
  func isCommitSlow(pending: @autoclosure () -> [PendingEntry], waited: UInt64) -> Bool {
    waited > timeout
      && pending().contains {
        ![.data, .parts, .cursors, .groups, .producers].contains($0.header.kind)
          || $0.endedLogs != nil
      }
  }

  // MARK: Admission

  /// The most bytes of records that may wait for their commit.
  var window: UInt64 { min(budget.window, cluster.window) }

  func admits(records bytes: UInt64, own: Room) -> Bool { admits(own) { $0.takes(records: bytes) } }

  /// Whether there is room for a command that frees nothing.
  func admitsCommand(own: Room, _ core: RaftCore) -> Bool {
    admits(own) { $0.commands > 0 }
      && (!core.hasCommittedInTerm
        || !needsLaggingVoter({ core.hasCommitted($0) }, { $0.commands > 0 }))
  }

  /// Admits a command if the reserves can grow by what it may add to the state.
  /// - Parameter expires: whether only a timer removes that state. Timers need room, so some is left for them.
  func admit(state bytes: UInt64, expires: Bool, own: Room) -> Bool {
    let margin: UInt64 = expires ? (budget.last?.plan.allowance ?? 0) / 2 : 0
    // Of `unmeasuredState`, entries that only add have added about half.
    let cost: UInt64 = (bytes + queuedState + budget.unmeasuredState / 2) * SpacePlan.costOfState
    guard admits(own, { $0.commands > cost + bytes + margin }) else { return false }
    queuedState += bytes
    return true
  }

  func queuesEmptied() { queuedState = 0 }

  /// Whether a write has to wait: for the commit of earlier ones, or until a majority with room has caught up.
  func delays(records bytes: UInt64, uncommitted: UInt64, isCurrent: (NodeID) -> Bool) -> Bool {
    uncommitted > 0 && uncommitted + bytes > window
      || needsLaggingVoter(isCurrent) { $0.takes(records: bytes) }
  }

  /// Whether `fits` is true for this leader's disk, and for those of a majority.
  private func admits(_ own: Room, _ fits: (Room) -> Bool) -> Bool {
    fits(own)
      && (cluster.hasMajority(appended: budget.appended, where: fits)
        || Mutant.admitsByOwnDisk.isOn)
  }

  private func needsLaggingVoter(_ isCurrent: (NodeID) -> Bool, _ fits: (Room) -> Bool) -> Bool {
    !Mutant.admitsByOwnDisk.isOn
      && cluster.needsLaggingVoter(appended: budget.appended, isCurrent: isCurrent, where: fits)
  }

  // MARK: Compaction

  /// How many records the next step may read, so that there is room for its entry. After the room for commands, compaction
  /// may use half of that for deletions.
  func recordsToCompact(atMost records: Int, own: Room) -> Int {
    // A run takes about four bytes, and at most each second record begins one.
    let (ofEntry, ofRecord): (UInt64, UInt64) = (192, 2 * (1 + SpacePlan.costOfState))
    let share: UInt64 = min(budget.last?.plan.allowance ?? 0, window) / 2
    let spare: UInt64 = share - min(share, compactionDebt)
    var count: UInt64 = min(UInt64(records), max(1, window / ofRecord))
    while count > 0 {
      let cost: UInt64 = ofEntry + count * ofRecord
      if cost <= spare || admits(own, { $0.commands > cost }) { break }
      count /= 2
    }
    return Int(count)
  }

  /// Call before each entry of compaction. Holds do not end while it frees space.
  func compacted(_ changes: [LogChange], own: Room) {
    cluster.restartExhaustion()
    guard !admits(records: 0, own: own) else { return compactionDebt = 0 }
    var cost: UInt64 = UInt64(FrameHeader.size)
    for change in changes {
      cost +=
        UInt64(change.serialized().count) + UInt64(change.removed.count) * SpacePlan.costOfState
    }
    if !admits(own, { $0.commands > cost }) { compactionDebt += cost }
  }

  // MARK: A full disk

  /// How this full leader lets another server lead; nil unless a majority has room without it.
  /// - Parameter isExhausted: as in `SpaceReport`. Then any room will do: writes would stop, but no majority would be full, and
  ///   so no hold would end.
  func handOver(
    nextBytes: UInt64, isBlocked: Bool, isExhausted: Bool = false, at now: Instant,
    hasCaughtUp: (NodeID) -> Bool
  ) -> HandOver? {
    guard now >= nextHandOver else { return nil }
    if isBlocked, cluster.othersCanDelete { return .stepDown }
    let able: [NodeID] =
      isExhausted
      ? cluster.successors(withRoomFor: 0, appended: budget.appended)
      : successors(nextBytes: nextBytes)
    guard let successor = able.first(where: hasCaughtUp) else { return nil }
    // A transfer that fails must leave time for deletions.
    nextHandOver = now + 3 * timeout
    return .transfer(to: successor)
  }

  /// The voters with enough room to lead; none unless they are a majority.
  func successors(nextBytes: UInt64) -> [NodeID] {
    // With less, the successor would be full at once, too.
    let least = max(nextBytes, budget.last?.plan.allowance ?? 0)
    return cluster.successors(withRoomFor: least, appended: budget.appended)
  }

  /// How many bytes retention should free although cursors hold them; 0 while they are kept.
  func bytesToRelease(at now: Instant) -> UInt64 {
    guard let delay = holdsEndAfter, let since = cluster.exhaustedSince,
      now.since(since) >= delay
    else { return 0 }
    return budget.last.map { $0.plan.resume - $0.plan.full } ?? segmentBytes
  }

  /// Cleaning gets time to free what this run deletes, before more holds end.
  func retentionBegan(at now: Instant) {
    if bytesToRelease(at: now) > 0 { cluster.restartExhaustion() }
  }
}
