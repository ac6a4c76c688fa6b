import CommitLog
import DiskPlanner
import LogState
package import Maintenance
import Mutants
import Raft

/// Decides who may use the last free space of the disks (rule 39). It does no I/O and reads no clock.
///
/// Every request appends an entry, even one that deletes. Only cleaning frees space, after a deletion is committed, and it
/// needs space to do so. A disk that was filled to its last byte could never be emptied. So the space below `storage.full`
/// is handed out in this order, as it shrinks:
///
/// 1. At `storage.full`, the class `add` gets *no*. Its last write may take half of the first margin. If consumers hold records
///    that may be deleted for space, it first gets *later*, for at most `patience`: a writer can be faster than cleaning.
/// 2. The first margin is for the class `advance`. Commits and results only append, but they let retention and cleaning free
///    more than they take. When the margin is used up, they get *later*, and wait for cleaning. After `patience` they get *no*.
///    What stays on disk must not take the margin for good: the replicated state grows only into its first half, and a
///    queue's notes into a quarter of what is left. The last request may take a quarter of the second margin.
/// 3. The class `free` goes on into the second margin, of which at most a window counts. Steps of long deletions get *later*
///    at its half, and revocations and settings get *no* at three quarters. Rooms end at zero, so the ledger adds up the
///    entries beyond the first margin in `spent`, until the free space grows again.
/// 4. The rest is the `Reserve`, in files that no other program can take. It holds a window of uncommitted records, then
///    elections, changes of members and `SpaceRequest.deletion`, and besides those a pack and a checkpoint for cleaning.
///
/// Invariant: after any sequence of requests that got *now*, the reserve is whole, unless another program has taken space.
/// Then the first entry that needs the reserve stops the first two classes, and what is left holds a deletion.
///
/// The ledger knows the free space only from measurements, about one a second. From the last one it subtracts the entries
/// since, and the requests that are admitted but have no entry yet. A byte of replicated state counts `costOfState` times,
/// since checkpoints and their reserve grow with it; `StateGrowth` bounds it between measurements.
///
/// A request needs room on the leader and on a majority of the voters, whose reports are in `cluster`. It gets *later* while
/// that majority includes a voter that lags, or the commit would use the reserve of a full one.
package final class SpaceLedger {
  /// How long a request waits for cleaning, in nanoseconds.
  package static let patience: UInt64 = 10_000_000_000
  /// A queue's new notes leave so many times their size to others.
  private static let leftForEachNoteByte: UInt64 = 3

  /// Nil if the disk reports no size. Then only a failed write stops records.
  package private(set) var last: SpaceMeasurement?
  var cluster: ClusterSpace = ClusterSpace()
  /// The bytes of all entries that this process has added to its log, written or not.
  private(set) var appended: UInt64 = 0
  /// Stored, because each turn reads it several times.
  package private(set) var room: Room = .unlimited

  /// The room when `last` was taken, and the bytes of entries that it includes.
  private var measuredRoom = Room.unlimited
  private var written: UInt64 = 0
  private var measuredLevel = FreeSpace.Level.enough
  private var growth: StateGrowth = StateGrowth()
  /// The cost of the requests that are admitted, but not yet in the log.
  private var queued: UInt64 = 0
  /// The cost of the entries beyond the first margin, less what has become free since.
  private var spent: UInt64 = 0
  /// What the state of the last entries costs the followers, whose reports do not show it yet.
  private var unreported: UInt64 = 0
  /// Since when the class `advance` waits, and whether that is longer than `patience`.
  private var shortage: (since: Instant, isLasting: Bool)?
  /// The same for the class `add`.
  private var pause: (since: Instant, isLasting: Bool)?
  /// Whether consumers may have holds that end near `storage.full`.
  var hasHolds: Bool = false

  // Parts of `last`, which is slow to copy.
  private var covered: (state: StateSize, headroom: UInt64)?
  private var margin: UInt64 = 0
  /// With less room for records, the pressure is high.
  private var scarceRoom: UInt64 = 0
  private(set) var lowRoom: UInt64 = 0
  private(set) var ownWindow = Room.unlimited.records

  /// The most bytes of records that may wait for their commit.
  var window: UInt64 { min(ownWindow, cluster.window) }
  private var secondMargin: UInt64 { covered == nil ? window : min(margin, window) }
  package var level: FreeSpace.Level { room.records == 0 ? .full : measuredLevel }

  /// Whether `pressure` is at least high.
  var isScarce: Bool { room.records < max(1, scarceRoom) }

  /// How much it is worth to copy for more space.
  var pressure: CleaningPressure {
    if level == .full { return .full }
    return isScarce ? .high : level == .low ? .low : .none
  }

  // MARK: Requests

  /// - Parameters:
  ///   - earlier: the cost of the requests before it in the same write.
  ///   - uncommitted: the bytes of records that wait for their commit.
  ///   - isCurrent: whether a voter has all committed entries.
  func answer(
    to request: SpaceRequest, besides earlier: UInt64 = 0, uncommitted: @autoclosure () -> UInt64,
    isCurrent: (NodeID) -> Bool
  ) -> SpaceAnswer {
    let cost: UInt64 = queued + earlier + request.cost
    // Of `unmeasuredState`, entries that only add have added about half.
    let lasting: UInt64 =
      request.state == 0 ? 0 : cost + unmeasuredState / 2 * SpacePlan.costOfState
    switch request.use {
    case .add:
      guard fits({ $0.takes(records: queued + earlier + request.bytes) && $0.records > lasting })
      else {
        return awaitsRelease ? .later : .no
      }
      let waits: Bool = delays(
        records: request.bytes, uncommitted: uncommitted(), isCurrent: isCurrent)
      return waits ? .later : .now
    case .advance:
      // The usual case, in which every server has room.
      let least: UInt64 = min(room.commands, cluster.leastCommands(appended: appended))
      if lasting == 0, request.notes == 0, cost < least { return .now }
      let notes: UInt64 = Mutant.notesTakeAllRoom.isOn ? 0 : request.notes
      let kept: UInt64 = notes * Self.leftForEachNoteByte + (lasting > 0 ? lasting + margin / 2 : 0)
      guard kept == 0 || fits({ $0.commands > kept }) else { return .no }
      let overdraft: UInt64 = secondMargin / 4
      func hasRoom(_ room: Room) -> Bool { room.commands > 0 && cost <= room.commands + overdraft }
      if fits(hasRoom), !needsLaggingVoter(isCurrent, hasRoom) { return .now }
      return earlier == 0 && shortage?.isLasting == true ? .no : .later
    case .free:
      let share: UInt64 = secondMargin / 4 * (request.isStep ? 2 : 3)
      let left: UInt64 = share - min(share, spent)
      if request.bytes == 0 || fits({ cost <= $0.commands + left }) { return .now }
      return request.isStep ? .later : .no
    }
  }

  /// The part of `answer` that says *no* to records.
  func admits(records bytes: UInt64) -> Bool { fits { $0.takes(records: queued + bytes) } }

  /// Whether records that `admits` refuses wait instead, for the space that the end of holds may free.
  var awaitsRelease: Bool { hasHolds && pause?.isLasting != true && !admits(records: 0) }

  /// The part of `answer` that says *later* to them.
  func delays(records bytes: UInt64, uncommitted: UInt64, isCurrent: (NodeID) -> Bool) -> Bool {
    uncommitted > 0 && uncommitted + bytes > window || awaitsRelease
      || needsLaggingVoter(isCurrent) { $0.takes(records: bytes) }
  }

  /// Counts a request that has got *now*, until its entry is in the log.
  func admit(_ request: SpaceRequest) { queued += request.cost }

  /// Call when no admitted request is left without its entry.
  func queuesEmptied() { (queued, unreported) = (0, 0) }

  /// Call regularly on the leader.
  /// - Parameter isShort: whether the class `advance` gets another answer than *now*.
  func noteShortage(_ isShort: Bool, at now: Instant) {
    let since: Instant = shortage?.since ?? now
    shortage = isShort ? (since, now.since(since) >= Self.patience) : nil
  }

  /// Call regularly. It limits how long `awaitsRelease` is true.
  func notePause(at now: Instant) {
    let since: Instant = pause?.since ?? now
    pause = admits(records: 0) ? nil : (since, now.since(since) >= Self.patience)
  }

  /// Whether `hasRoom` is true for this leader's disk, and for those of a majority.
  private func fits(_ hasRoom: (Room) -> Bool) -> Bool {
    hasRoom(room)
      && (cluster.hasMajority(appended: appended, where: hasRoom) || Mutant.admitsByOwnDisk.isOn)
  }

  private func needsLaggingVoter(_ isCurrent: (NodeID) -> Bool, _ hasRoom: (Room) -> Bool) -> Bool {
    !Mutant.admitsByOwnDisk.isOn
      && cluster.needsLaggingVoter(appended: appended, isCurrent: isCurrent, where: hasRoom)
  }

  // MARK: Entries and measurements

  func measured(_ new: SpaceMeasurement?) {
    // Commands that have changed nothing are still counted.
    (queued, unreported) = (queued / 2, 0)
    guard let new else { return }
    let freed: UInt64 = new.free - min(new.free, last?.free ?? .max)
    (last, written, ownWindow) = (new, new.written, new.plan.window)
    (covered, lowRoom) = ((new.state, new.plan.headroom), new.plan.lowRoom)
    (margin, scarceRoom) = (new.plan.margin, new.plan.full / 4)
    measuredLevel = new.plan.level(free: new.free, before: measuredLevel)
    measuredRoom = Room(
      records: measuredLevel == .full ? 0 : new.free - new.plan.full,
      commands: new.free - min(new.free, new.plan.full - margin))
    updateRoom()
    spent = fits { $0.commands > 0 } ? 0 : spent - min(spent, freed)
  }

  /// Returns whether to measure again: the reserve has to grow, or half of the room is gone, in which indexes and checkpoints are not counted.
  /// - Parameter logs: the number of named logs after the entry.
  func add(_ entry: PendingEntry, logs: Int) -> Bool {
    let (before, half, wasCovered) = (room.commands, measuredRoom.commands / 2, debt == 0)
    let bytes: UInt64 = UInt64(entry.header.frameBytes)
    if entry.body.isEmpty { pause = nil } else { charge(bytes, state: UInt64(entry.body.count)) }
    appended += bytes
    growth.add(entry, logs: logs)
    updateRoom()
    return before > half && room.commands <= half || wasCovered && debt > 0
  }

  /// Counts the entry of a command. Plain records never pass the first margin.
  private func charge(_ bytes: UInt64, state: UInt64) {
    let cost: UInt64 = bytes + state * SpacePlan.costOfState
    queued -= min(queued, cost)
    // Finds the part of the cost for which the leader and a majority have room.
    var (low, high): (UInt64, UInt64) = (0, cost)
    while low < high {
      let part: UInt64 = high == cost ? cost : high - (high - low) / 2
      if fits({ $0.commands >= unreported + part }) { low = part } else { high = part - 1 }
    }
    spent = min(secondMargin, spent + cost - low)
    unreported += cost - bytes
  }

  /// Counts an entry that was on disk, but not applied, when this process started.
  func add(stored entry: PendingEntry, logs: Int) {
    growth.add(entry, logs: logs)
    updateRoom()
  }

  func withdraw(_ entry: PendingEntry) {
    appended -= UInt64(entry.header.frameBytes)
    updateRoom()
  }

  /// Any use of the reserve stops records until the next measurement. Commands stop only if an entry has needed it: on a full
  /// disk, cleaning uses it all the time. Returns whether to measure again.
  func note(reserveUses uses: ReserveUses) -> Bool {
    guard measuredRoom.commands > 0, let known = last?.reserveUses else { return false }
    if uses.forEntries > known.forEntries {
      measuredRoom = .nothing
    } else {
      guard uses.all > known.all, measuredRoom.records > 0 else { return false }
      measuredRoom = Room(records: 0, commands: measuredRoom.commands - room.records)
    }
    updateRoom()
    return true
  }

  private func updateRoom() {
    room = measuredRoom.less(appended - min(appended, written) + debt)
  }

  // MARK: The replicated state

  /// The most that the state at the log's end takes when it is serialized; nil if the disk reports no size.
  package var mostStateBytes: UInt64? { covered.map { $0.state.withAllowance + unmeasuredState } }
  private var unmeasuredState: UInt64 { covered.map { growth.unmeasured(since: $0.state) } ?? 0 }

  /// The free space that is kept for state which the reserve may not cover yet.
  package var debt: UInt64 {
    let bytes: UInt64 = unmeasuredState
    return (bytes - min(bytes, covered?.headroom ?? 0)) * SpacePlan.costOfState
  }

  func stateReplaced(bytes: UInt64, logs: Int) {
    growth.replaced(bytes: bytes, logs: logs)
    updateRoom()
  }

  /// As `StateGrowth.ask`. The measurement `isUrgent` if requests may be refused until it is done.
  @inline(__always)
  func askForStateSize(
    applied index: UInt64, pending: () -> [PendingEntry], at now: Instant
  ) -> (growth: UInt64, isUrgent: Bool)? {
    guard let covered, growth.total > covered.state.growth else { return nil }
    let asked: UInt64? = growth.ask(
      after: covered.state, headroom: covered.headroom, lacksSpace: isScarce,
      applied: index, pending: pending, at: now)
    return asked.map { ($0, debt > 0) }
  }
}
