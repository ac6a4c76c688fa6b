import ClusterProtocol
import CommitLog
import DiskPlanner
import LogState
package import Maintenance
import Mutants
import Protobuf
import Raft

/// How many more bytes of entries a disk takes. Deletions, elections and changes of members are not limited by this.
package struct Room: Sendable, Equatable {
  package static let unlimited = Room(records: 1 << 60, commands: 1 << 60)
  static let nothing = Room(records: 0, commands: 0)

  package var records: UInt64
  /// For cursor commits, new producers and new logs, which stop later.
  package var commands: UInt64

  package init(records: UInt64, commands: UInt64) {
    (self.records, self.commands) = (min(records, 1 << 60), min(commands, 1 << 60))
  }

  func less(_ bytes: UInt64) -> Room {
    Room(records: records - min(records, bytes), commands: commands - min(commands, bytes))
  }

  /// The last write may pass the threshold, so that a disk that refuses records is full. It leaves commands half of their share.
  func takes(records bytes: UInt64) -> Bool { records > 0 && bytes <= (records + commands) / 2 }
}

/// Turns the last measurement, and the entries added since, into what a server may still store (rule 39).
package struct SpaceLedger: Sendable {
  /// Nil if the disk reports no size. Then only a failed write stops records.
  package private(set) var last: SpaceMeasurement?
  /// The bytes of all entries that this process has added to its log, written or not.
  private(set) var appended: UInt64 = 0
  private var measuredLevel = FreeSpace.Level.enough
  /// The room when `last` was taken.
  private var measuredRoom = Room.unlimited
  private var written: UInt64 = 0
  private var growth: StateGrowth = StateGrowth()
  /// Parts of `last`, which is slow to copy.
  private var covered: (state: StateSize, headroom: UInt64)?
  /// With less room for records, the pressure is high.
  private var scarceRoom: UInt64 = 0
  /// Stored, because each turn reads it several times.
  package private(set) var room: Room = .unlimited

  /// The most that the state at the log's end takes when it is serialized; nil if the disk reports no size.
  package var mostStateBytes: UInt64? { covered.map { $0.state.withAllowance + unmeasuredState } }
  var unmeasuredState: UInt64 { covered.map { growth.unmeasured(since: $0.state) } ?? 0 }
  /// The free space that is kept for state which the reserve may not cover yet.
  package var debt: UInt64 {
    let bytes: UInt64 = unmeasuredState
    return (bytes - min(bytes, covered?.headroom ?? 0)) * SpacePlan.costOfState
  }
  package var level: FreeSpace.Level { room.records == 0 ? .full : measuredLevel }
  private(set) var lowRoom: UInt64 = 0
  private(set) var allowance: UInt64 = 0
  private(set) var ownWindow = Room.unlimited.records
  var cluster: ClusterSpace = ClusterSpace()
  /// What the commands that are admitted, but not yet in the log, may add to the state.
  private var queuedState: UInt64 = 0
  /// What compaction has taken of the space for deletions, less what has become free since.
  private var compactionDebt: UInt64 = 0

  /// How much it is worth to copy for more space.
  var pressure: CleaningPressure {
    if level == .full { return .full }
    return room.records < scarceRoom ? .high : level == .low ? .low : .none
  }

  mutating func measured(_ new: SpaceMeasurement?) {
    // Commands that have changed nothing are still counted.
    queuedState /= 2
    guard let new else { return }
    if let old = last?.free, new.free > old {
      compactionDebt -= min(compactionDebt, new.free - old)
    }
    (last, written, ownWindow) = (new, new.written, new.plan.window)
    (covered, lowRoom) = ((new.state, new.plan.headroom), new.plan.lowRoom)
    allowance = new.plan.allowance
    measuredLevel = new.plan.level(free: new.free, before: measuredLevel)
    measuredRoom = Room(
      records: measuredLevel == .full ? 0 : new.free - new.plan.full,
      commands: new.free - min(new.free, new.plan.full - new.plan.allowance))
    scarceRoom = new.plan.full / 4
    updateRoom()
  }

  private mutating func updateRoom() {
    room = measuredRoom.less(appended - min(appended, written) + debt)
  }

  /// Returns whether to measure again: the reserve has to grow, or half of the room is gone, in which indexes and checkpoints are not counted.
  /// - Parameter logs: the number of named logs after the entry.
  mutating func add(_ entry: PendingEntry, logs: Int) -> Bool {
    let (before, half, wasCovered) = (room.commands, measuredRoom.commands / 2, debt == 0)
    queuedState -= min(queuedState, StateGrowth.most(by: entry))
    appended += UInt64(entry.header.frameBytes)
    growth.add(entry, logs: logs)
    updateRoom()
    return before > half && room.commands <= half || wasCovered && debt > 0
  }

  /// Counts an entry that was on disk, but not applied, when this process started.
  mutating func add(stored entry: PendingEntry, logs: Int) {
    growth.add(entry, logs: logs)
    updateRoom()
  }

  mutating func stateReplaced(logs: Int) {
    growth.replaced(logs: logs)
    updateRoom()
  }

  /// As `StateGrowth.ask`. The measurement `isUrgent` if requests may be refused until it is done.
  @inline(__always)
  mutating func askForStateSize(
    applied index: UInt64, pending: () -> [PendingEntry], at now: Instant
  ) -> (growth: UInt64, isUrgent: Bool)? {
    guard let covered, growth.total > covered.state.growth else { return nil }
    // The pressure is at least high.
    let lacksSpace: Bool = room.records < max(1, scarceRoom)
    let asked: UInt64? = growth.ask(
      after: covered.state, headroom: covered.headroom, lacksSpace: lacksSpace,
      applied: index, pending: pending, at: now)
    return asked.map { ($0, debt > 0) }
  }

  mutating func withdraw(_ entry: PendingEntry) {
    appended -= UInt64(entry.header.frameBytes)
    updateRoom()
  }

  /// Any use of the reserve stops records until the next measurement. Commands stop only if an entry has needed it: on a full
  /// disk, cleaning uses it all the time. Returns whether to measure again.
  mutating func note(reserveUses uses: ReserveUses) -> Bool {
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

  // MARK: Admission

  /// The most bytes of records that may wait for their commit.
  package var window: UInt64 { min(ownWindow, cluster.window) }

  func admits(records bytes: UInt64, own: Room) -> Bool { admits(own) { $0.takes(records: bytes) } }

  /// Whether there is room for a command that frees nothing.
  func admitsCommand(own: Room, _ core: RaftCore) -> Bool {
    admits(own) { $0.commands > 0 }
      && (!core.hasCommittedInTerm
        || !needsLaggingVoter({ core.hasCommitted($0) }, { $0.commands > 0 }))
  }

  /// Admits a command if the reserves can grow by what it may add to the state.
  /// - Parameter expires: whether only a timer removes that state. Timers need room, so some is left for them.
  mutating func admit(state bytes: UInt64, expires: Bool, own: Room) -> Bool {
    let margin: UInt64 = expires ? (last?.plan.allowance ?? 0) / 2 : 0
    // Of `unmeasuredState`, entries that only add have added about half.
    let cost: UInt64 = (bytes + queuedState + unmeasuredState / 2) * SpacePlan.costOfState
    guard admits(own, { $0.commands > cost + bytes + margin }) else { return false }
    queuedState += bytes
    return true
  }

  mutating func queuesEmptied() { queuedState = 0 }

  /// Whether a write has to wait: for the commit of earlier ones, or until a majority with room has caught up.
  func delays(records bytes: UInt64, uncommitted: UInt64, isCurrent: (NodeID) -> Bool) -> Bool {
    uncommitted > 0 && uncommitted + bytes > window
      || needsLaggingVoter(isCurrent) { $0.takes(records: bytes) }
  }

  /// Whether `fits` is true for this leader's disk, and for those of a majority.
  private func admits(_ own: Room, _ fits: (Room) -> Bool) -> Bool {
    fits(own)
      && (cluster.hasMajority(appended: appended, where: fits)
        || Mutant.admitsByOwnDisk.isOn)
  }

  private func needsLaggingVoter(_ isCurrent: (NodeID) -> Bool, _ fits: (Room) -> Bool) -> Bool {
    !Mutant.admitsByOwnDisk.isOn
      && cluster.needsLaggingVoter(appended: appended, isCurrent: isCurrent, where: fits)
  }

  // MARK: Compaction

  /// How many records the next step may read, so that there is room for its entry. After the room for commands, compaction
  /// may use half of that for deletions.
  func recordsToCompact(atMost records: Int, own: Room) -> Int {
    // A run takes about four bytes, and at most each second record begins one.
    let (ofEntry, ofRecord): (UInt64, UInt64) = (192, 2 * (1 + SpacePlan.costOfState))
    let share: UInt64 = min(last?.plan.allowance ?? 0, window) / 2
    let spare: UInt64 = share - min(share, compactionDebt)
    var count: UInt64 = min(UInt64(records), max(1, window / ofRecord))
    while count > 0 {
      let cost: UInt64 = ofEntry + count * ofRecord
      if cost <= spare || admits(own, { $0.commands > cost }) { break }
      count /= 2
    }
    return Int(count)
  }

  /// Call before each entry of compaction.
  mutating func compacted(_ changes: [LogChange], own: Room) {
    guard !admits(records: 0, own: own) else { return compactionDebt = 0 }
    var cost: UInt64 = UInt64(FrameHeader.size)
    for change in changes {
      cost +=
        UInt64(change.serialized().count) + UInt64(change.removed.count) * SpacePlan.costOfState
    }
    if !admits(own, { $0.commands > cost }) { compactionDebt += cost }
  }
}
