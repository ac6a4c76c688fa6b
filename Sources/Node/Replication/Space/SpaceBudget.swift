import CommitLog
import DiskPlanner
import LogState
package import Maintenance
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
package struct SpaceBudget: Sendable {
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
  private(set) var window = Room.unlimited.records

  /// How much it is worth to copy for more space.
  var pressure: CleaningPressure {
    if level == .full { return .full }
    return room.records < scarceRoom ? .high : level == .low ? .low : .none
  }

  mutating func measured(_ new: SpaceMeasurement?) {
    guard let new else { return }
    (last, written, window) = (new, new.written, new.plan.window)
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
}
