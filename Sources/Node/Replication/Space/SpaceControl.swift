import ClusterProtocol
import CommitLog
import LogState
import Maintenance
import Raft

/// Decisions about disk space (rule 39): what the leader sends, and who leads.
final class SpaceControl {
  enum HandOver: Equatable {
    /// The others cannot get the entries that wait for this disk, so none of them can catch up.
    case stepDown
    case transfer(to: NodeID)
  }

  /// In nanoseconds.
  private static let releasePause: UInt64 = 3_000_000_000

  let ledger: SpaceLedger = SpaceLedger()
  /// The entry of the `StateAhead` for which the reserve is planned.
  var plannedAhead: UInt64?
  var cluster: ClusterSpace {
    _read { yield ledger.cluster }
    _modify { yield &ledger.cluster }
  }
  /// Until then, this leader does not try again to hand over because its disk is full.
  private var nextHandOver = Instant.zero
  /// Until then, no further holds end, unless cleaning has found work since the last ones did.
  private var nextRelease: Instant = .zero
  /// Whether the current retention run may end holds.
  private var isReleasing: Bool = false
  /// When the last packing run ended.
  private var lastCleaning: Instant = .zero
  /// Whether free space was near its limit at the end of the last turn.
  var wasScarce: Bool = false
  /// As in `SpaceReport`.
  private let retention: [RetentionDefaults]
  /// The longest election timeout, in nanoseconds.
  private let timeout: UInt64
  private let segmentBytes: UInt64

  init(_ settings: ReplicaSettings) {
    retention = settings.retention == settings.standardRetention ? [] : [settings.retention]
    timeout = settings.raft.electionTimeout.upperBound
    segmentBytes = UInt64(settings.log.segmentBytes)
  }

  func report(isBlocked: Bool, isExhausted: Bool) -> SpaceReport {
    SpaceReport(
      room: isBlocked ? .nothing : ledger.room, window: ledger.ownWindow, isExhausted: isExhausted,
      isBlocked: isBlocked, retention: retention)
  }

  // MARK: The other servers

  /// - Parameter uncommitted: bytes of entries that the report may not include yet.
  func heard(_ report: SpaceReport, from node: NodeID, uncommitted: UInt64, at now: Instant) {
    cluster.heard(
      report, from: node, appended: ledger.appended - min(ledger.appended, uncommitted), at: now)
  }

  /// Returns whether a majority has just become exhausted.
  @discardableResult
  func update(_ membership: Membership, isExhausted: Bool, at now: Instant) -> Bool {
    let before: Bool = cluster.isExhausted
    cluster.update(membership, isExhausted: isExhausted, timeout: timeout, at: now)
    ledger.notePause(at: now)
    if !cluster.isExhausted { nextRelease = .zero }
    return cluster.isExhausted && !before
  }

  /// Whether this disk or that of a follower is low on space, by this server's thresholds.
  var isLowAnywhere: Bool { min(ledger.room.records, cluster.leastRoom) <= ledger.lowRoom }

  func roleChanged(at now: Instant) { cluster.roleChanged(at: now) }

  // MARK: A full disk

  /// How this full leader lets another server lead; nil unless a majority has room without it.
  /// - Parameter isExhausted: as in `SpaceReport`. Then any room will do, since writes would stop for good.
  func handOver(
    nextBytes: UInt64, isBlocked: Bool, isExhausted: Bool = false, at now: Instant,
    hasCaughtUp: (NodeID) -> Bool
  ) -> HandOver? {
    guard now >= nextHandOver else { return nil }
    if isBlocked, cluster.othersCanDelete { return .stepDown }
    let able: [NodeID] =
      isExhausted
      ? cluster.successors(withRoomFor: 0, appended: ledger.appended)
      : successors(nextBytes: nextBytes)
    guard let successor = able.first(where: hasCaughtUp) else { return nil }
    // A transfer that fails must leave time for deletions.
    nextHandOver = now + 3 * timeout
    return .transfer(to: successor)
  }

  /// The voters with enough room to lead; none unless they are a majority.
  func successors(nextBytes: UInt64) -> [NodeID] {
    // With less, the successor would be full at once, too.
    let least = max(nextBytes, ledger.last?.plan.margin ?? 0)
    return cluster.successors(withRoomFor: least, appended: ledger.appended)
  }

  /// How many bytes retention should free although cursors hold them; 0 unless a majority is exhausted. That begins with a
  /// quarter of `storage.full` still left for records. The less is left of it, the more is freed at once.
  func bytesToRelease(at now: Instant) -> UInt64 {
    guard cluster.isExhausted, now >= nextRelease else { return 0 }
    let margin: UInt64 = ledger.last.map { $0.plan.full / 4 } ?? segmentBytes
    let left: UInt64 = min(margin, ledger.room.records, cluster.leastRoom)
    return max(min(margin, segmentBytes), margin - left)
  }

  /// The servers get time to learn what this run deletes, before more holds end.
  func retentionBegan(at now: Instant) {
    isReleasing = bytesToRelease(at: now) > 0
    if isReleasing { nextRelease = now + Self.releasePause }
  }

  func jobEnded(_ result: MaintenanceResult, at now: Instant) {
    if case .packing = result { lastCleaning = now }
    // The run itself may have taken that time.
    if isReleasing, case .retention(.success(.moveStarts)) = result {
      nextRelease = now + Self.releasePause
    }
  }

  /// Whether cleaning is too slow to tell, within `releasePause`, if the holds that have ended free enough.
  func cleaningLags(at now: Instant) -> Bool {
    ledger.hasHolds && now.since(lastCleaning) > Self.releasePause / 3 * 2
  }
}
